package reconcile

import (
	"context"
	"slices"
	"time"
)

const (
	// reviewInterval is how often the history table is observed while nothing depends on time.
	reviewInterval = 30 * time.Second
	// heldSampleSize is the approximate number of held configs that each poll checks for their return.
	heldSampleSize = 20
)

// FollowHistory applies the configs of new history rows, makes the decisions that are due, and advances
// to the given position. rewound means that the previous last row is gone. Without rows, it usually
// reads nothing.
func (t *Tracker) FollowHistory(ctx context.Context, to Position, rows []Entry, rewound bool) error {
	var unread []Entry
	t.locked(func() { unread = t.state.Unread() })
	if err := t.lookAtLogged(ctx, slices.Concat(rows, unread)); err != nil {
		return err
	}
	var due bool
	t.locked(func() {
		needsFloor := t.state.Floor.NID == 0 && len(rows) > 0 // an empty history has received its first rows
		due = rewound || !t.state.IsSettled() || t.node.Now().Sub(t.reviewed) >= reviewInterval || needsFloor
	})
	if due {
		if err := t.Review(ctx); err != nil {
			return err
		}
	}
	t.locked(func() {
		if len(t.deferred) > 0 && !rewound { // a requested look still needs the unread rows, so do not advance
			to = t.state.Position
		}
		t.state.Advance(to, rows, unread)
		for _, k := range t.state.settleLatest(rows, t.node.Now()) {
			t.requestLook(k, 0)
		}
		t.seen = t.node.Now()
	})
	if due || len(rows)+len(unread) > 0 {
		t.node.Schedule(SaveCheckpoint)
	}
	return nil
}

func (t *Tracker) lookAtLogged(ctx context.Context, entries []Entry) error {
	keys := make([]Key, len(entries))
	for i := range entries {
		keys[i] = entries[i].Key
	}
	slices.SortFunc(keys, CompareKeys)
	keys = slices.Compact(keys)
	hints, err := t.differing(ctx, keys)
	if err != nil {
		return err
	}
	for _, k := range keys {
		if t.IsHeld(k) {
			hints[k] = 0
		}
	}
	return t.Look(ctx, hints, false)
}

// Review observes the history table, and carries out the decisions that depend on time. The held
// tables must be read again afterward.
func (t *Tracker) Review(ctx context.Context) error {
	if err := t.lookForReturns(ctx); err != nil {
		return err
	}
	h, err := t.readHistoryState(ctx)
	if err != nil {
		return err
	}
	t.mu.Lock()
	plan := t.step(&observation{History: h})
	t.reviewed = t.node.Now()
	if plan.Restored {
		t.node.Schedule(ReopenRecords)
	}
	owesRecords := plan.Restored || len(t.unsentCount) > 0
	t.mu.Unlock()
	if owesRecords {
		t.node.Schedule(SendRecords)
	}
	for _, u := range plan.Lost {
		t.log.Error("database lost a config change", "data_id", u.Key.DataID, "group", u.Key.Group, "namespace", u.Key.Tenant, "changed", time.UnixMilli(u.Change.At))
	}
	if plan.Released {
		t.log.Warn("stopped serving vanished data; following the database", "deleted_configs", len(plan.Recheck))
	}
	hints := Hints{}
	for _, k := range plan.Recheck {
		hints[k] = 0
	}
	return t.Look(ctx, hints, false)
}

// lookForReturns scans early if a sample of the held configs shows that rows are coming back.
func (t *Tracker) lookForReturns(ctx context.Context) error {
	var sample []Key
	t.locked(func() {
		t.samples++
		// Sample the IDs that are stride apart, at an offset that changes with each call.
		stride := int64(len(t.state.Held)/heldSampleSize + 1)
		for k := range t.state.Held {
			if (t.state.Served[k].ID+t.samples)%stride == 0 {
				sample = append(sample, k)
			}
		}
	})
	slices.SortFunc(sample, CompareKeys)
	returned, err := t.differing(ctx, sample)
	if err != nil || len(returned) == 0 {
		return err
	}
	if err := t.db.CompareNames(ctx, returned); err != nil {
		return err
	}
	return t.Look(ctx, returned, false)
}

// differing returns the given configs whose content is not the served content. A held config differs
// if its row is back.
func (t *Tracker) differing(ctx context.Context, keys []Key) (Hints, error) {
	digests, err := t.db.Digests(ctx, keys)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	found := Hints{}
	for _, k := range keys {
		stored := digests[k]
		if _, held := t.state.Held[k]; (held && stored.HasMain) || (!held && !t.state.Served[k].sameContent(stored)) {
			found[k] = 0
		} else if !held {
			// The config's history rows are about to count as read. A look in progress may have read an older
			// version, and must not bring it back.
			t.overtake(k)
		}
	}
	return found, nil
}

func (t *Tracker) readHistoryState(ctx context.Context) (*History, error) {
	t.mu.Lock()
	anchor := t.state.Anchor()
	needsNext := t.state.Rewind.isOpen() || len(t.state.Unread()) > 0
	t.mu.Unlock()
	return t.db.History(ctx, anchor, needsNext)
}
