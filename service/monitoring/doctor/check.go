package doctor

import (
	"slices"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// Check defines a kind of finding. Text and Cure, the suggested fix, are templates in which names
// in braces are replaced by a finding's parameters.
type Check struct {
	ID       string
	Severity string
	Text     string
	Cure     string

	description string // Markdown for docs/reference/doctor.md
}

// Checks returns all checks, including the conditions of package alarm. Causes precede their
// effects.
func Checks() []Check {
	all := slices.Concat(connectionChecks[:], checks[:], databaseChecks[:])
	for i := range all {
		if all[i].Text == "" {
			c := alarm.ForCheck(all[i].ID)
			all[i] = newCheck(all[i].ID, &c)
		}
	}
	at := slices.IndexFunc(all, func(c Check) bool { return c.ID == "not_ready" })
	for i, c := range alarm.Table() {
		all = slices.Insert(all, at+i, newCheck(c.ID, &c))
	}
	return all
}

// conditionOf returns the ID of the alarm condition that a check reports or explains, or "" if
// there is no such condition or the condition is silent.
func conditionOf(check string) string {
	if c := alarm.ForCheck(check); !c.Silent {
		return c.ID
	}
	return ""
}

func newCheck(id string, c *alarm.Condition) Check {
	return Check{id, c.Severity, c.Text.English + ".", c.Cure.English, c.Meaning}
}

// isOptional reports whether a check's notes describe a setup that works, and so need no action.
// A note about security is never optional.
func isOptional(check string) bool {
	return slices.Contains([]string{
		"single_node", "no_backups", "backups_beside_data", "no_receiver", "even_voters", "cluster_closed",
		"old_clients", "names_ignore_case", "no_schema_lock", "no_read_only_transactions",
	}, check)
}
