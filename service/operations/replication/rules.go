package replication

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// Replication directions.
const (
	Forward = "forward"
	Both    = "both"
)

// Conflict policies, for a record that has changed on both sides.
const (
	FromWins = "from"
	ToWins   = "to"
	Manual   = "manual" // keep both values and report a difference
)

// Selection selects the configs, services or records to replicate, and their direction.
type Selection struct {
	Direction string   `yaml:"direction"`
	Match     []string `yaml:"match"` // GROUP/NAME patterns; empty selects all
}

// Rules configures what a link replicates, and how.
type Rules struct {
	Namespaces   []string      `yaml:"namespaces"` // the namespace IDs to replicate; empty selects all
	Configs      *Selection    `yaml:"configs"`    // a nil Selection selects nothing
	Services     *Selection    `yaml:"services"`
	Records      *Selection    `yaml:"records"` // catalog entries, intentions and objectives; both sides must be Pharos
	Conflict     string        `yaml:"conflict"`
	MaxDeletions int           `yaml:"maxDeletions"` // the deletion limit per round; 0 means 20, or 2 if no synced records would remain
	Interval     time.Duration `yaml:"interval"`
	Grace        time.Duration `yaml:"grace"` // grace period before the last mirrors of a service are removed
	Hold         time.Duration `yaml:"hold"`  // how long mirrors survive while their origin is unreachable

	Accounts, History, Mirror bool `yaml:"-"` // whether to replicate accounts, config history and ephemeral instances
}

// Defaults returns Rules with the default durations.
func Defaults() Rules {
	return Rules{Interval: time.Second, Grace: 10 * time.Second, Hold: time.Hour}
}

// Settle normalizes and validates the rules. It sorts the namespaces, and converts "public" to ""
// as in transfer.Key.
func (r *Rules) Settle() error {
	for i, id := range r.Namespaces {
		if id == service.NamespaceID("") {
			r.Namespaces[i] = ""
		}
	}
	slices.Sort(r.Namespaces)
	r.Namespaces = slices.Compact(r.Namespaces)
	var all []error
	r.Check(func(cause string, _ ...string) { all = append(all, errors.New(cause)) })
	return errors.Join(all...)
}

// Check calls fail for each validation error, with the YAML path of the invalid key.
func (r *Rules) Check(fail func(cause string, path ...string)) {
	if r.Configs == nil && r.Services == nil && r.Records == nil {
		fail("nothing to replicate; specify configs, services or records, each with a direction")
	}
	if !slices.Contains([]string{FromWins, ToWins, Manual}, r.Conflict) {
		fail(`conflict must be "from" (the source wins), "to" (the target wins) or "manual"`, "conflict")
	}
	if r.Interval < 50*time.Millisecond || r.Interval > 10*time.Second {
		fail("interval must be between 50ms and 10s", "interval")
	}
	if r.Hold < time.Minute || r.Hold > 24*time.Hour {
		fail("hold must be between 1m and 24h", "hold")
	} else if r.Grace < 0 || r.Grace > r.Hold {
		fail("grace must not be negative or longer than the hold setting", "grace")
	}
	if r.MaxDeletions < 0 {
		fail("maximum number of deletions must not be negative", "maxDeletions")
	}
	r.Configs.check("configs", fail)
	r.Services.check("services", fail)
	r.Records.check("records", fail)
}

func (s *Selection) check(key string, fail func(string, ...string)) {
	if s == nil {
		return
	}
	if s.Direction != Forward && s.Direction != Both {
		fail("direction must be forward or both", key, "direction")
	}
	for i, pattern := range s.Match {
		if !strings.Contains(pattern, "/") {
			fail(fmt.Sprintf("pattern %q must have the form GROUP/NAME, where * is a wildcard", pattern), key, "match", strconv.Itoa(i))
		}
	}
}

func (s *Selection) matches(k transfer.Key) bool {
	return len(s.Match) == 0 || slices.ContainsFunc(s.Match, func(pattern string) bool {
		return service.NewPattern(pattern).Match(k.Group + "/" + k.Name)
	})
}

// selection returns the Selection for a kind, or nil if the kind is not replicated. Namespaces
// always have one.
func (r *Rules) selection(k transfer.Kind) *Selection {
	switch {
	case k.IsConfig():
		return r.Configs
	case k.IsNaming():
		return r.Services
	case k == transfer.Governing:
		return r.Records
	case k.IsAccount() && !r.Accounts:
		return nil
	case k == transfer.Namespace && r.Configs != nil:
		return &Selection{Direction: r.Configs.Direction}
	}
	return &Selection{Direction: Forward}
}

func (r *Rules) selects(k transfer.Key) bool {
	s := r.selection(k.Kind)
	return s != nil && s.matches(k) && (len(r.Namespaces) == 0 || slices.Contains(r.Namespaces, k.Namespace))
}

// tooManyDeletions reports whether the number of deletions in one round suggests that a server has
// lost its data.
func (r *Rules) tooManyDeletions(deletions int, emptied bool) bool {
	const defaultLimit, limitIfEmptied = 20, 2
	if r.MaxDeletions > 0 {
		return deletions > r.MaxDeletions
	}
	return deletions > defaultLimit || (emptied && deletions > limitIfEmptied)
}
