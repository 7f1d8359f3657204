package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

const alarmPath = "/v3/admin/governance/alarm"

func alarmCommands() []*Command {
	return []*Command{
		{Name: "alarm list", Summary: "List firing alarms in all namespaces; -n and -g filter the list", Run: listAlarms, Flags: func(f *flag.FlagSet) {
			f.Bool("resolved", false, "list recently resolved alarms instead")
			f.Bool(allNamespacesFlagName, false, "list across all namespaces (the default without -n)")
		}},
		{Name: "alarm silence", Args: "[NAME]", Summary: "Stop notifications about a service, config or node for a period (* is a wildcard)", Run: addSilence, Flags: func(f *flag.FlagSet) {
			f.Duration("for", time.Hour, "length of the silence, from 1m to 90d")
			f.String("condition", "", "silence only alarms of this `type`, such as service_down")
			f.String("comment", "", "`text` that explains the silence")
			f.Bool(allNamespacesFlagName, false, "silence matching alarms in all namespaces, and alarms without a namespace, such as node alarms")
		}},
		{Name: "alarm silences", Summary: "List active silences", Run: listSilences},
		{Name: "alarm unsilence", Args: "ID", Summary: "End a silence early", Run: endSilence},
	}
}

func findAlarms(ctx context.Context, c *Call, resolved bool) (all []alarm.View, _ error) {
	type page struct {
		Pages int          `json:"pagesAvailable"`
		Items []alarm.View `json:"pageItems"`
	}
	for no := 1; ; no++ {
		params := url.Values{"ended": {strconv.FormatBool(resolved)}, "pageNo": {strconv.Itoa(no)}, "pageSize": {"500"}}
		p, err := client.Do[page](ctx, c.Client, http.MethodGet, alarmPath+"/list", params)
		all = append(all, p.Items...)
		if err != nil || no >= p.Pages {
			return all, err
		}
	}
}

// listAlarms prints the firing or resolved alarms. It filters by namespace only if --namespace is
// given, because filtering by the profile's namespace would hide node alarms.
func listAlarms(ctx context.Context, c *Call) error {
	rows, err := findAlarms(ctx, c, Flag[bool](c, "resolved"))
	oneNamespace := c.flagGiven("namespace") && !Flag[bool](c, allNamespacesFlagName)
	inNamespace := func(s service.Subject) bool {
		return !oneNamespace || s.Namespace == cmp.Or(c.Namespace, publicNamespace)
	}
	selects := func(s service.Subject) bool { return inNamespace(s) && (c.Group == "" || s.Group == c.Group) }
	if oneNamespace {
		rows = slices.DeleteFunc(rows, func(a alarm.View) bool { return !inNamespace(a.Subject) })
		rows, err = checkFilteredList(ctx, c, rows, err, configAccess, serviceAccess)
	}
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(a alarm.View) bool { return !selects(a.Subject) })
	if !Flag[bool](c, "resolved") {
		defer noteCurrentState(ctx, c, rows, selects)
	}
	defer printCauses(c, rows)
	return Table(c, rows, "NAME\tNAMESPACE\tCONDITION\tSEVERITY\tSTATE\tSINCE\tSUMMARY", func(a alarm.View) []any {
		state := a.State
		if a.Silenced && state == alarm.Firing {
			state = "silenced"
		}
		return []any{cmp.Or(a.Subject.Name, "-"), cmp.Or(a.Subject.Namespace, "-"), a.Condition, a.Severity, state, localTime(a.Since), a.Summary}
	})
}

// printCauses prints each possible cause of the firing alarms once, to standard error, with the names
// of all alarm subjects that share the cause.
func printCauses(c *Call, alarms []alarm.View) {
	var firsts []*alarm.View       // the first alarm of each distinct cause
	names := map[string][]string{} // subject names, by the key of their cause
	keyOf := func(x *alarm.PossibleCause) string {
		parts := []string{x.ID, x.UndoCommand} // an import can have one undo per service
		for i := range x.Others {
			parts = append(parts, x.Others[i].ID, x.Others[i].UndoCommand)
		}
		return strings.Join(parts, " ")
	}
	for i := range alarms {
		a := &alarms[i]
		if a.PossibleCause == nil || a.State != alarm.Firing {
			continue
		}
		key := keyOf(a.PossibleCause)
		if len(names[key]) == 0 {
			firsts = append(firsts, a)
		}
		if !slices.Contains(names[key], a.Subject.Name) {
			names[key] = append(names[key], a.Subject.Name)
		}
	}
	for _, a := range firsts {
		for _, line := range describeCause(c, "Possible cause for "+strings.Join(names[keyOf(a.PossibleCause)], ", "), a.PossibleCause, a.Advice) {
			c.Notef("%s", line)
		}
	}
}

// describeCause returns lines that name each candidate for a cause, and say how to undo it. The
// advice, if any, precedes an undo that may lose data.
func describeCause(c *Call, title string, x *alarm.PossibleCause, advice string) []string {
	lines := []string{fmt.Sprintf("%s: %s at %s", title, x.Summary, localTime(x.At))}
	switch {
	case x.Undone:
		lines = append(lines, "  This change was undone.")
	case strings.Contains(x.UndoCommand, " drain --undo "): // ending a drain loses no data
		lines = append(lines, "  To undo it: "+x.UndoCommand+serverFlags(c))
	case x.UndoCommand != "":
		if advice != "" {
			lines = append(lines, "  Fix: "+advice)
		}
		command := strings.TrimSuffix(x.UndoCommand, " --dry-run") // the flag goes last
		lines = append(lines, "  If the change is the cause, preview its undo: "+command+serverFlags(c)+" --dry-run")
	}
	for i := range x.Others {
		lines = append(lines, describeCause(c, "Also possible", &x.Others[i], "")...)
	}
	return lines
}

func addSilence(ctx context.Context, c *Call) error {
	name, condition := c.Arg(0), Flag[string](c, "condition")
	// An empty NAME argument is rejected even with --condition, because it may come from an unset script
	// variable, and would silence more alarms than intended.
	if name == "" && (condition == "" || len(c.Args) > 0) {
		return Usagef("specify NAME or --condition; use the name '*' to silence all alarms")
	}
	namespace, scope := "", "all namespaces"
	if !Flag[bool](c, allNamespacesFlagName) {
		if err := checkNamespaceInUse(ctx, c, c.Namespace); err != nil {
			return err
		}
		namespace = cmp.Or(c.Namespace, publicNamespace)
		scope = fmt.Sprintf("namespace %q", namespace)
	}
	var warnings []string
	x, err := client.Do[alarm.Silence](ctx, c.Client, http.MethodPost, alarmPath+"/silence", url.Values{
		"name": {name}, "condition": {condition}, "namespaceId": {namespace}, "groupName": {c.Group},
		"duration": {Flag[time.Duration](c, "for").String()}, "comment": {Flag[string](c, "comment")},
	}, client.Warnings(&warnings))
	printWarnings(c, warnings)
	if c.reportSuccess(err, "silence created in %s until %s", scope, localTime(x.Until)) != nil {
		return err
	}
	if namespace != "" {
		firing, _ := findAlarms(ctx, c, false) // best effort; only used for the warning
		if slices.ContainsFunc(firing, func(a alarm.View) bool {
			matches := (name == "" || name == a.Subject.Name) && (condition == "" || condition == a.Condition)
			return matches && !a.Silenced && a.Subject.Namespace == ""
		}) {
			c.Notef("Warning: a matching alarm has no namespace, so it is not silenced; add --all-namespaces.")
		}
	}
	return c.Print(x, func() error { return c.Printf("%s\n", Printable(x.ID)) })
}

func listSilences(ctx context.Context, c *Call) error {
	rows, err := client.Do[[]alarm.Silence](ctx, c.Client, http.MethodGet, alarmPath+"/silence/list", nil)
	if err != nil {
		return err
	}
	return Table(c, rows, "ID\tNAME\tNAMESPACE\tGROUP\tCONDITION\tUNTIL\tAUTHOR\tCOMMENT", func(x alarm.Silence) []any {
		return []any{
			x.ID, cmp.Or(x.Name, "*"), cmp.Or(x.Namespace, "*"), cmp.Or(x.Group, "*"), cmp.Or(x.Condition, "*"),
			localTime(x.Until), cmp.Or(x.Author, "-"), cmp.Or(x.Comment, "-"),
		}
	})
}

func endSilence(ctx context.Context, c *Call) error {
	_, err := client.Do[bool](ctx, c.Client, http.MethodDelete, alarmPath+"/silence", url.Values{"id": {c.Args[0]}})
	return c.reportSuccess(err, "silence %q ended", c.Args[0])
}
