package reconcile

import (
	"cmp"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
	"unique"
)

// Key identifies a config.
type Key struct{ Tenant, Group, DataID string }

// Retained returns a copy of k for long-term storage. The strings in k may point into a request's buffer,
// which they would keep from being garbage collected.
func (k Key) Retained() Key {
	return Key{Tenant: unique.Make(k.Tenant).Value(), Group: unique.Make(k.Group).Value(), DataID: strings.Clone(k.DataID)}
}

// Version summarizes a config. The zero value means that the config does not exist.
type Version struct {
	ID, Created, Modified int64
	MD5                   string
	Metadata              uint64   // a hash of the other columns
	Canaries              []Canary // sorted by name; never modified in place
	Since                 Mark     // the newest history row that is known to be older than the main version

	HasMain bool // the fields above, other than Canaries, are set
	Own     bool // this node wrote the main version
}

// Canary summarizes a canary version.
type Canary struct{ Name, Rule, MD5 string }

// Exists reports whether there is a main or a canary version.
func (v Version) Exists() bool { return v.HasMain || len(v.Canaries) > 0 }

// md5Of returns the MD5 of the named canary version, of the main version if the name is empty, or "".
func (v Version) md5Of(canary string) string {
	if canary == "" {
		return v.MD5
	}
	if i := slices.IndexFunc(v.Canaries, func(c Canary) bool { return c.Name == canary }); i >= 0 {
		return v.Canaries[i].MD5
	}
	return ""
}

// sameContent reports whether every client receives the same content from v and other.
func (v Version) sameContent(other Version) bool {
	return v.HasMain == other.HasMain && v.MD5 == other.MD5 && slices.Equal(v.Canaries, other.Canaries)
}

// SameRow reports whether the main versions are equal, including their metadata.
func (v Version) SameRow(other Version) bool {
	return v.HasMain == other.HasMain && v.ID == other.ID && v.Modified == other.Modified && v.MD5 == other.MD5 && v.Metadata == other.Metadata
}

// Mark identifies a history row. A restored table reuses IDs, so the ID alone does not.
type Mark struct {
	NID    int64  `json:"nid,omitempty"`
	At     int64  `json:"at,omitempty"`
	DataID string `json:"dataId,omitempty"` // set only for the first row of the table
}

// Position is how far a node has applied the history. Only the unread rows can explain a difference.
type Position struct {
	End    Mark       `json:"end"`
	Unread [][2]int64 `json:"unread"` // inclusive ranges of IDs
}

// After returns the position at which exactly the rows that follow end are unread.
func After(end Mark) Position { return Position{end, [][2]int64{{end.NID + 1, math.MaxInt64}}} }

// Memory is the part of a state that survives a restart, as JSON.
type Memory struct {
	Decisions

	Position   Position  `json:"position"`
	Floor      Mark      `json:"floor"` // the first history row, floorDelay ago
	HeldSince  time.Time `json:"heldSince,omitzero"`
	HeldTables []string  `json:"heldTables,omitempty"`
	Rewind     Rewind    `json:"rewind,omitzero"`
}

// Decisions holds the times of the latest decisions that apply to the whole cluster.
type Decisions struct {
	Accepted  time.Time `json:"accepted,omitzero"`  // ends each hold that began earlier
	Ended     time.Time `json:"ended,omitzero"`     // when the last hold began that has ended by itself
	Dismissed time.Time `json:"dismissed,omitzero"` // hides each loss that happened earlier
}

// Merge adopts the later decisions of other, and reports whether there were any.
func (d *Decisions) Merge(other Decisions) (changed bool) {
	if other.Accepted.After(d.Accepted) {
		d.Accepted, changed = other.Accepted, true
	}
	if other.Ended.After(d.Ended) {
		d.Ended, changed = other.Ended, true
	}
	if other.Dismissed.After(d.Dismissed) {
		d.Dismissed, changed = other.Dismissed, true
	}
	return changed
}

// cutoff returns the time up to which a hold must have begun to be over.
func (d *Decisions) cutoff() time.Time {
	if d.Ended.After(d.Accepted) {
		return d.Ended
	}
	return d.Accepted
}

// state is what a node serves, and what it knows about the database's past.
type state struct {
	Memory

	HoldTime time.Duration // the limit of a hold; 0 disables holds
	Trusted  bool          // Served is a recent state of this database, so differences are changes

	Served map[Key]Version
	Held   map[Key]holding // the served configs that the database lacks

	waiting      map[Key]bool      // configs with verdictWait
	journal      map[Key]Mark      // the last change of recently changed configs; NID 0 until it is read
	latest       map[Key]latestRow // of the recently changed configs
	undone       map[Key]Undone    // the changes in the journal that something other than a server reverted
	progress     time.Time         // when a restore last showed progress
	running      bool              // the first comparison after startup has ended
	reconnected  time.Time         // when the database last came back or failed over
	floorChanged time.Time         // since when Floor is outdated
	refilled     bool              // a dump has loaded during the hold
	releasing    bool              // the hold is over, but some configs have yet to be deleted
}

// holding qualifies a held config.
type holding struct {
	Outdated bool // a server replaced this version before the row vanished
	Doubted  bool // the row vanished while this node was stopped, and no peer has confirmed the hold
}

// newState returns the state of a node that serves nothing.
func newState(holdTime time.Duration) *state {
	return &state{
		HoldTime: holdTime, Served: map[Key]Version{}, Held: map[Key]holding{},
		waiting: map[Key]bool{}, journal: map[Key]Mark{}, undone: map[Key]Undone{}, latest: map[Key]latestRow{},
	}
}

// Set stores the version that is served from now on, and stops holding the config.
func (s *state) Set(k Key, v Version) {
	s.Served[k] = v
	if !v.Exists() {
		delete(s.Served, k)
	}
	delete(s.waiting, k)
	if _, held := s.Held[k]; held {
		delete(s.Held, k)
		s.closeEmptyHold()
	}
}

// Reconnected notes an outage or a failover, after which missing history is evidence of a loss.
func (s *state) Reconnected(now time.Time) { s.reconnected = now }

// IsSettled reports whether no decision depends on the passing of time. Until then, Step needs a
// regular observation of the history.
func (s *state) IsSettled() bool { return !s.IsHolding() && !s.Rewind.isOpen() && len(s.waiting) == 0 }

// CompareKeys orders configs by namespace, group and data ID.
func CompareKeys(a, b Key) int {
	return cmp.Or(strings.Compare(a.Tenant, b.Tenant), strings.Compare(a.Group, b.Group), strings.Compare(a.DataID, b.DataID))
}

func sortedKeys[V any](m map[Key]V) []Key { return slices.SortedFunc(maps.Keys(m), CompareKeys) }

// WithCanary returns a copy of all in which c replaces the version of that name. If c has only a
// name, that version is removed.
func WithCanary(all []Canary, c Canary) []Canary {
	all = slices.DeleteFunc(slices.Clone(all), func(old Canary) bool { return old.Name == c.Name })
	if c != (Canary{Name: c.Name}) {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b Canary) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Hash returns the same hash on every node.
func Hash(all ...string) uint64 {
	h := fnv.New64a()
	for _, s := range all {
		_, _ = h.Write([]byte(s))
		_, _ = h.Write([]byte{0})
	}
	return h.Sum64()
}
