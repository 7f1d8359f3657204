package replication

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// Difference is a record or instance that differs between the sides.
type Difference struct {
	What string `json:"what"` // the key of the record or instance, in human-readable form
	Why  string `json:"why"`  // the reason why it differs
}

// Status is the result of the latest sync rounds.
type Status struct {
	Up          bool                  `json:"up"` // both sides responded; otherwise the other fields may be stale
	Error       string                `json:"error,omitempty"`
	Compared    time.Time             `json:"compared,omitzero"` // start of the last complete comparison
	Namespaces  int                   `json:"namespaces"`        // number of namespaces compared
	Equal       map[transfer.Kind]int `json:"equal"`             // the number of identical records or instances, by kind
	Differences []Difference          `json:"differences"`
	Kept        []Difference          `json:"kept"`                // differences that the rules preserve on the target
	Providers   map[string]int        `json:"providers,omitempty"` // number of ephemeral instances by side, excluding mirrors
	Writes      int                   `json:"writes"`              // writes since startup
	Conflicts   int                   `json:"conflicts"`           // conflicts resolved by overwriting since startup
}

// roundResult is the result of one sync round.
type roundResult struct {
	err               error
	start             time.Time
	namespaceCount    int
	equal             map[transfer.Kind]int
	differences, kept []Difference
	providers         map[string]int
	wrote             bool          // the round wrote records, so another round may find fewer differences
	minPause          time.Duration // minimum pause before the next round, to limit server load
}

// recordResult stores a round's result, and reports whether the status changed enough to log it.
// part is 0 for durable records and 1 for instances. A failed round stores only its error.
func (l *Link) recordResult(part int, out roundResult) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.results[part]
	if out.err != nil {
		l.results[part].err = out.err
		// Log only the start of a failure, and only once for both parts.
		return old.err == nil && l.results[1-part].err == nil
	}
	l.results[part] = out
	if l.results[1-part].err != nil {
		return false
	}
	// Log a recovery, the first round, and a change in the number of differences or providers.
	return old.err != nil || old.start.IsZero() || len(old.differences) != len(out.differences) || !maps.Equal(old.providers, out.providers)
}

func (l *Link) increment(counter *int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*counter++
}

// Status returns the current status.
func (l *Link) Status() Status {
	l.mu.Lock()
	s, records, instances := l.status, l.results[0], l.results[1]
	l.mu.Unlock()
	s.Compared = records.start
	if l.isMirroring() && instances.start.Before(s.Compared) {
		s.Compared = instances.start
	}
	if err := cmp.Or(records.err, instances.err); err != nil {
		s.Error = err.Error()
	}
	s.Up = s.Error == "" && !s.Compared.IsZero()
	s.Providers = instances.providers
	s.Equal = map[transfer.Kind]int{}
	s.Namespaces = records.namespaceCount
	maps.Copy(s.Equal, records.equal)
	maps.Copy(s.Equal, instances.equal)
	s.Differences, s.Kept = sortDifferences(records.differences, instances.differences), sortDifferences(records.kept)
	return s
}

func sortDifferences(lists ...[]Difference) []Difference {
	all := append([]Difference{}, slices.Concat(lists...)...)
	slices.SortFunc(all, func(a, b Difference) int { return cmp.Compare(a.What, b.What) })
	return all
}

func (l *Link) logStatus() {
	switch s := l.Status(); {
	case s.Error != "":
		l.log.Warn("sync failed; keeping existing mirrors and deleting nothing until it recovers", "error", s.Error)
	case len(s.Differences) > 0:
		l.log.Info("comparison finished", "differences", len(s.Differences), "first", s.Differences[0].What, "why", s.Differences[0].Why)
	case s.Up:
		l.log.Info("comparison finished", "differences", 0, "providers", fmt.Sprintf("%d on %s, %d on %s",
			s.Providers[l.sides[sourceSide].Name], l.sides[sourceSide].Name, s.Providers[l.sides[targetSide].Name], l.sides[targetSide].Name))
	}
}
