package reconcile

import (
	"iter"
	"maps"
	"slices"
	"time"
)

// Checkpoint is the state that a node stores as JSON in its local copy.
type Checkpoint struct {
	Seen    time.Time `json:"seen,omitzero"`
	Memory  *Memory   `json:"memory,omitempty"`
	Journal []Entry   `json:"journal,omitempty"`
	Losses  []Undone  `json:"losses,omitempty"`
	Applied []Entry   `json:"applied,omitempty"` // the unread history rows whose effect the local copy has

	Tables map[string]TableVersion `json:"tables,omitempty"`
}

// Checkpoint returns the state to store, or nil if the local copy is not yet a copy of this database.
func (t *Tracker) Checkpoint() *Checkpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.state
	if !s.Trusted {
		return nil
	}
	return &Checkpoint{t.seen, new(s.Memory), s.Journal(), s.Losses(t.node.Now()), s.unreadRows(), t.savedVersions()}
}

// Load takes ownership of the data of the local copy at startup.
func (t *Tracker) Load(served map[Key]Version, tables map[string][][]string) {
	t.locked(func() { t.state.Served, t.tables = served, tables })
}

// Resume follows Load if the local copy is a recent copy of this database. unsent has the key of each
// unsent record in its outbox.
func (t *Tracker) Resume(o *Checkpoint, unsent []Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range unsent {
		t.unsentCount[k]++
	}
	s := t.state
	s.Memory = *o.Memory
	s.Trusted = true
	t.seen, t.stoppedAt = o.Seen, o.Seen
	for _, e := range o.Journal {
		s.Remember(e.Key, e.Mark)
	}
	for _, e := range o.Applied {
		s.setLatest(e.Key, latestRow{Mark: e.Mark, part: Nothing, applied: t.node.Now()})
	}
	t.resumeVersions(o)
	s.AddLosses(o.Losses, t.node.Now())
	if s.IsHolding() {
		t.stoppedAt = s.HeldSince.Add(-time.Minute) // only a peer that ran before the hold can overrule it
		for k, v := range s.Served {
			if v.ID == t.node.ParkedID(k) { // the local copy marks a held config by its parked ID
				s.Hold(k, holding{}, s.HeldSince)
			}
		}
	}
}

// MarkFilled ends the first comparison with the whole database. end was the last history row before that
// comparison. Without a local copy, nothing is ever held or recorded.
func (t *Tracker) MarkFilled(end Mark, hasCopy bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state.Interrupted(t.seen)
	t.state.Advance(After(Mark{NID: end.NID, At: end.At}), nil, t.state.Unread())
	t.state.Trusted = hasCopy
	t.state.running = true
	t.seen = t.node.Now()
	t.filled.Store(true)
	t.node.Schedule(SaveCheckpoint)
}

// IsFilled reports whether MarkFilled has been called. It takes no lock.
func (t *Tracker) IsFilled() bool { return t.filled.Load() }

// Recopy stores the state again after the local copy was emptied. It passes the served configs to lacks.
func (t *Tracker) Recopy(lacks func(iter.Seq[Key])) {
	t.mu.Lock()
	defer t.mu.Unlock()
	lacks(maps.Keys(t.state.Served))
	clear(t.unsentCount)
	for _, name := range slices.Sorted(maps.Keys(t.tables)) {
		t.node.StoreTable(name, t.tables[name], nil)
	}
	t.node.Schedule(SaveCheckpoint)
}
