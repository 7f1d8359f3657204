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

// Publish is a peer's report that it has written a main version. If Replaced is set, the row counts only
// if a history row from First to HistoryID has that content, or if a cleanup has deleted the row HistoryID.
// This expresses rule 2 of the package documentation as a query condition, so that a report costs one query.
type Publish struct {
	Key           Key
	ID, HistoryID int64
	MD5           string
	Logged        string // the MD5 in the row HistoryID, if known; the query need not look for that content

	// The tracker sets these fields.
	Replaced string // the MD5 of the served content, if the history must be searched for it
	First    int64  // the first history row to search
}

// ApplyPublishes applies the publishes of peers, and removes each applied config from rest. The configs that remain
// in rest need a look. The query may reach a lagging replica, so a row counts only if it matches the report and is
// newer than the served version.
func (t *Tracker) ApplyPublishes(ctx context.Context, reports map[Key]Publish, rest Hints) error {
	l, end := t.beginLook(rest, true)
	defer end()
	var all []Publish
	for _, k := range sortedKeys(reports) {
		p, served := reports[k], t.Served(k)
		if served.MD5 != p.MD5 && served.MD5 != p.Logged {
			lastKnownRow := max(served.Since.NID, l.Position.End.NID)
			p.Replaced = served.MD5
			p.First = min(lastKnownRow+1, p.HistoryID)
		}
		// A config with canary versions needs a look, because the versions of a rollout change together.
		if p.ID != 0 && p.HistoryID != 0 && len(served.Canaries) == 0 {
			all = append(all, p)
		}
	}
	for batch := range slices.Chunk(all, batchSize) {
		configs, err := t.db.Published(ctx, batch)
		if err != nil {
			return err
		}
		for _, c := range configs {
			p, served, v := reports[c.Key], t.Served(c.Key), &c.Stored
			v.Since = Mark{NID: p.HistoryID, At: v.Modified}
			isNewer := v.Modified > served.Modified || (v.Modified == served.Modified && p.HistoryID > served.Since.NID)
			matchesReport := !c.Unreadable && v.ID == p.ID && v.MD5 == p.MD5
			if isNewer && matchesReport && t.apply(ctx, l, &action{Config: &c}) {
				delete(rest, c.Key)
			}
		}
	}
	return nil
}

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
