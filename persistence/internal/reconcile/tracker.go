package reconcile

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxRequestedKeys limits the configs that wait for a look. Beyond it, all are compared.
	maxRequestedKeys = 10_000
	// maxUnrecorded limits the unsent records of a config while the history cannot be written. The
	// oldest stay, because they have the content from before the changes.
	maxUnrecorded = 100

	logHolding = "data vanished from the database without history; serving it from the local copy"
)

// Tracker owns what a node serves. It is safe for concurrent use.
type Tracker struct {
	db      Database
	node    Node
	log     *slog.Logger
	started time.Time
	filled  atomic.Bool

	eventLocks [64]sync.Mutex // see lockEvents

	mu          sync.Mutex // guards the following fields; never held during I/O
	state       *state
	looks       map[*look]struct{}       // the looks in progress
	requested   Hints                    // the configs that wait for a look
	deferred    map[Key]bool             // the configs whose unread history a requested look still needs
	tables      map[string][][]string    // the served rows of accounts and namespaces
	versions    map[string]*TableVersion // how recent each of the tables is
	editCount   uint64                   // counts the edits that have been applied and the reads that have begun
	clock       int64                    // the highest stamp of an edit so far
	unsentCount map[Key]int              // the number of each config's records that are not in the history yet
	samples     int64                    // counts the samples of the held configs
	seen        time.Time                // when the state was last known to be current
	stoppedAt   time.Time                // the value of seen when the previous process ended
	reviewed    time.Time                // when the history table was last observed
}

// NewTracker returns a tracker that serves nothing. holdTime limits a hold; 0 disables holds.
func NewTracker(db Database, node Node, log *slog.Logger, holdTime time.Duration) *Tracker {
	return &Tracker{
		db: db, node: node, log: log, started: node.Now(), state: newState(holdTime), looks: map[*look]struct{}{},
		requested: Hints{}, deferred: map[Key]bool{}, tables: map[string][][]string{}, unsentCount: map[Key]int{},
		versions: map[string]*TableVersion{},
	}
}

func (t *Tracker) locked(fn func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn()
}

// lockEvents makes the events of a config follow the order of its changes. The lock is taken after Node.Lock
// and before t.mu, and is never held during I/O.
func (t *Tracker) lockEvents(k Key) (unlock func()) {
	mu := &t.eventLocks[k.hash()%uint64(len(t.eventLocks))]
	mu.Lock()
	return mu.Unlock
}

// Served returns the served version of a config.
func (t *Tracker) Served(k Key) Version {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state.Served[k]
}

// EachServed calls fn for each served config. fn must not call the tracker.
func (t *Tracker) EachServed(fn func(k Key, v Version, held bool)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, v := range t.state.Served {
		_, held := t.state.Held[k]
		fn(k, v, held)
	}
}

// ServesRowsOf reports whether this node serves configs, accounts or namespaces from a table.
func (t *Tracker) ServesRowsOf(table string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.tables[table]) > 0 || (table == "config_info" && len(t.state.Served) > 0)
}

// IsHeld reports whether a config is held.
func (t *Tracker) IsHeld(k Key) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, held := t.state.Held[k]
	return held
}

// HoldsConfigs reports whether only the read cache has all served configs.
func (t *Tracker) HoldsConfigs() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.state.Held) > 0
}

// Missing describes the hold, if there is one, and the lost changes.
type Missing struct {
	Since, Until time.Time
	Configs      []Key    // sorted
	Tables       []string // sorted
	Restoring    bool     // the hold is about to end by itself
	Lost         []Key    // newest first
}

// Missing returns what the database has lost.
func (t *Tracker) Missing() (m Missing) {
	t.locked(func() {
		s := t.state
		if len(s.Held)+len(s.HeldTables) > 0 {
			m = Missing{Since: s.HeldSince, Until: s.HeldSince.Add(s.HoldTime), Tables: slices.Sorted(slices.Values(s.HeldTables)), Restoring: s.IsRestoring()}
		}
		for k := range s.Held {
			m.Configs = append(m.Configs, k)
		}
		for _, u := range s.Losses(t.node.Now()) {
			m.Lost = append(m.Lost, u.Key)
		}
	})
	slices.SortFunc(m.Configs, CompareKeys)
	return m
}

// Accept makes the next review end the hold.
func (t *Tracker) Accept() {
	t.locked(func() { // the hold may have begun by a clock that is ahead
		t.state.Merge(Decisions{Accepted: t.node.Now()})
		t.state.Merge(Decisions{Accepted: t.state.HeldSince})
	})
}

// Dismiss stops reporting the changes that have been lost so far.
func (t *Tracker) Dismiss() { t.Merge(Decisions{Dismissed: t.node.Now()}) }

// Reconnected notes an outage, a failover or the end of a dump's load.
func (t *Tracker) Reconnected() {
	t.locked(func() { t.state.Reconnected(t.node.Now()) })
	t.node.Schedule(CompareAll)
}

// Request schedules a look at a config.
func (t *Tracker) Request(k Key) { t.locked(func() { t.requestLook(k, 0) }) }

// requestLook needs t.mu to be held.
func (t *Tracker) requestLook(k Key, h Hint) {
	if len(t.requested) >= maxRequestedKeys && !t.deferred[k] {
		t.node.Schedule(CompareAll)
		return
	}
	t.requested[k] |= h
	t.node.Schedule(LookAtRequested)
}

// LookAtRequested does the scheduled looks. After a failure, the node must compare all configs.
func (t *Tracker) LookAtRequested(ctx context.Context) error {
	var hints Hints
	t.locked(func() {
		hints, t.requested = t.requested, Hints{}
		for k := range t.deferred {
			hints[k] |= 0 // adds k to the set, and keeps any flags that it has
		}
	})
	return t.Look(ctx, hints, false)
}

// overtake makes the looks in progress read a config again. t.mu must be held.
func (t *Tracker) overtake(k Key) {
	for l := range t.looks {
		l.overtaken[k] = true
	}
}

// store queues a change for the local copy. t.mu must be held.
func (t *Tracker) store(c Change) {
	t.overtake(c.Key)
	if t.unsentCount[c.Key] >= maxUnrecorded {
		c.Records = nil
	}
	if t.node.Store(c) {
		for i := range c.Records {
			t.unsentCount[c.Records[i].Key]++
			t.node.Schedule(SendRecords)
		}
	}
}
