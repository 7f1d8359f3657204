package reconcile

import (
	"context"
	"errors"
	"slices"
)

// Hint is what is known about a config before a look.
type Hint uint8

// The hints.
const (
	Unlogged Hint = 1 << iota // a peer has written the config, and the history cannot store canary versions
	Repeat                    // the config must be emitted even if it is unchanged
)

// Hints is a set of configs to look at. The zero Hint adds a config to the set without any flag.
type Hints map[Key]Hint

// batchSize limits the configs of one read.
const batchSize = 200

// maxLookAttempts limits how often a look reads a config that this node keeps changing. Giving up serves nothing
// outdated: the later changes began after the first read, so they are no older than that read's result.
const maxLookAttempts = 3

// look is one read of configs, and the application of its result. Looks hold no lock while they read,
// and run concurrently with each other and with writes.
type look struct {
	observation

	hints     Hints
	reported  bool         // a peer asked for the look
	overtaken map[Key]bool // changed since the look began, so the read may be outdated; guarded by Tracker.mu

	skipped   []Key // the overtaken configs, which must be read again
	undecided []Key // the configs with verdictUndecided
}

func (t *Tracker) beginLook(hints Hints, reported bool) (_ *look, end func()) {
	l := &look{hints: hints, reported: reported, overtaken: map[Key]bool{}}
	t.locked(func() {
		l.Position = t.state.Position
		t.looks[l] = struct{}{}
	})
	return l, func() { t.locked(func() { delete(t.looks, l) }) }
}

// Look reads configs from the primary, and applies the decisions about them. reported means that a
// peer asked for the look.
func (t *Tracker) Look(ctx context.Context, hints Hints, reported bool) error {
	if len(hints) == 0 {
		return nil
	}
	undecided, err := t.lookInBatches(ctx, hints, reported)
	if err != nil || len(undecided) == 0 {
		return err
	}
	// Whether a missing config is deleted or held depends on how many others are missing.
	others := Hints{}
	if err := t.db.CompareNames(ctx, others); err != nil {
		return err
	}
	for _, k := range undecided {
		delete(others, k)
	}
	more, err := t.lookInBatches(ctx, others, reported)
	if err == nil {
		const complete = true // this batch has every missing config
		_, err = t.lookAtBatch(ctx, append(undecided, more...), hints, reported, complete)
	}
	return err
}

// lookInBatches looks at the configs in hints, and returns the undecided keys. It halves the batch size
// after ErrTooLarge, and increases it by one after each success.
func (t *Tracker) lookInBatches(ctx context.Context, hints Hints, reported bool) (undecided []Key, _ error) {
	keys := sortedKeys(hints)
	for size := batchSize; len(keys) > 0; {
		n := min(size, len(keys))
		more, err := t.lookAtBatch(ctx, keys[:n:n], hints, reported, false)
		switch {
		case errors.Is(err, ErrTooLarge) && n > 1:
			size = n / 2
		case err != nil:
			return nil, err
		default:
			undecided = append(undecided, more...)
			keys = keys[n:]
			size = min(size+1, batchSize)
		}
	}
	return undecided, nil
}

// lookAtBatch looks at keys, and returns the undecided keys. It reads overtaken configs again, and
// schedules another look if they remain after maxLookAttempts. For complete, see observation.Complete.
func (t *Tracker) lookAtBatch(ctx context.Context, keys []Key, hints Hints, reported, complete bool) (undecided []Key, _ error) {
	for attempt := 0; attempt < maxLookAttempts && len(keys) > 0; attempt++ {
		l, end := t.beginLook(hints, reported)
		l.Complete = complete
		err := t.db.Snapshot(ctx, func(ctx context.Context) error { return t.observe(ctx, l, keys) })
		if err == nil && len(t.unexplained(l)) > 0 {
			l.History, err = t.readHistoryState(ctx)
		}
		if err == nil {
			t.decide(ctx, l)
		}
		end()
		if err != nil {
			return nil, err
		}
		keys = l.skipped
		undecided = append(undecided, l.undecided...)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range keys {
		t.requestLook(k, hints[k])
		if len(t.state.Served[k].Canaries) > 0 {
			t.deferred[k] = true
		}
	}
	return undecided, nil
}

// observe reads configs, and as much of the history as a decision about them needs.
func (t *Tracker) observe(ctx context.Context, l *look, keys []Key) error {
	l.Configs = nil
	if err := t.addConfigs(ctx, l, keys, false); err != nil {
		return err
	}
	var ids []int64 // of the rows that may have been renamed
	for _, c := range t.unexplained(l) {
		if served := t.Served(c.Key); served.HasMain && !c.Stored.HasMain && !t.IsHeld(c.Key) && !l.Complete {
			ids = append(ids, served.ID)
		}
	}
	renamed, err := t.db.KeysOf(ctx, ids)
	if err != nil {
		return err
	}
	return t.addConfigs(ctx, l, slices.DeleteFunc(renamed, func(k Key) bool { return slices.Contains(keys, k) }), true)
}

// addConfigs reads further configs, and then the history of all unexplained configs. For verify, see
// [RowReader].
func (t *Tracker) addConfigs(ctx context.Context, l *look, keys []Key, verify bool) error {
	stored, err := t.db.Configs(ctx, keys)
	if err != nil {
		return err
	}
	for _, c := range stored {
		c.Written = l.hints[c.Key]&Unlogged != 0
		l.Configs = append(l.Configs, c)
	}
	unexplained := t.unexplained(l)
	keys = make([]Key, len(unexplained))
	for i, c := range unexplained {
		keys[i] = c.Key
	}
	rows, err := t.db.Rows(ctx, keys, l.Position, verify)
	for _, c := range unexplained {
		c.Rows = rows[c.Key]
	}
	return err
}

func (t *Tracker) unexplained(l *look) (configs []*Config) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range l.Configs {
		if c := &l.Configs[i]; !l.overtaken[c.Key] && !t.state.IsExplained(c) {
			configs = append(configs, c)
		}
	}
	return configs
}

// step evaluates an observation. t.mu must be held.
func (t *Tracker) step(o *observation) plan {
	o.Now = t.node.Now()
	plan := t.state.Step(o)
	if plan.CompareAll && t.IsFilled() {
		t.node.Schedule(CompareAll)
	}
	return plan
}

func (t *Tracker) decide(ctx context.Context, l *look) {
	t.mu.Lock()
	for i := range l.Configs {
		if c := &l.Configs[i]; l.overtaken[c.Key] { // an outdated read is no evidence
			c.Stored = t.state.Served[c.Key]
			c.overtaken = true
		}
	}
	plan := t.step(&l.observation)
	t.mu.Unlock()
	counts := map[verdict]int{}
	for i := range plan.Actions {
		a := &plan.Actions[i]
		k := a.Key
		switch wasHeld := t.IsHeld(k); {
		case a.Verdict == verdictUndecided:
			l.undecided = append(l.undecided, k)
		case !t.apply(ctx, l, a):
			l.skipped = append(l.skipped, k)
		case !wasHeld || a.Verdict == verdictDeleted: // a config that was already held is logged only when deleted
			counts[a.Verdict]++
		}
	}
	if edited, moved, deleted := counts[verdictEdited], counts[verdictMoved], counts[verdictDeleted]; edited+moved+deleted > 0 {
		t.log.Info("applied changes that were made directly in the database", "edited", edited, "moved", moved, "deleted", deleted)
	}
	if n := counts[verdictHeld]; n > 0 {
		t.log.Warn(logHolding, "configs", n, "limit", t.state.HoldTime.String())
	}
	if l.History != nil {
		t.node.Schedule(SaveCheckpoint)
	}
}

// apply carries out an action, unless the config has changed since the look began. It reports whether it did.
func (t *Tracker) apply(ctx context.Context, l *look, a *action) bool {
	c := Change{Key: a.Key, Content: a.Content, Records: a.Records}
	if a.Verdict == verdictHeld {
		c.Content = nil
		if l.hints[a.Key]&Repeat != 0 && !l.reported {
			c.Content = t.node.HeldContent(ctx, a.Key)
		}
	}
	defer t.node.Lock(a.Key)()
	defer t.lockEvents(a.Key)()
	t.mu.Lock()
	isCurrent := !l.overtaken[a.Key]
	emit := isCurrent && t.applyLocked(l, a, &c)
	t.mu.Unlock()
	if emit {
		t.node.Emit(c)
	}
	return isCurrent
}

// applyLocked updates the state and the local copy. It completes c, and reports whether to emit it.
func (t *Tracker) applyLocked(l *look, a *action, c *Change) bool {
	k := a.Key
	was := t.state.Served[k]
	c.Found = !l.reported && t.IsFilled() && !was.sameContent(a.Stored)
	t.state.Apply(a, l.Now)
	delete(t.deferred, k)
	repeat := l.hints[k]&Repeat != 0
	lacks := t.node.Lacks(k) // the local copy needs the whole config
	switch {
	case a.Verdict == verdictHeld && was.ID != t.node.ParkedID(k): // newly held: only the ID changes
		was.ID = t.node.ParkedID(k)
		t.state.Served[k] = was
		c.Part, c.Content = Metadata, nil
	case a.Verdict > verdictDeleted: // the node keeps its version; emit only held content that must be repeated
		c.Found = false
		return a.Verdict == verdictHeld && c.Content != nil
	case was.SameRow(a.Stored) && was.sameContent(a.Stored) && !lacks: // nothing to store
		return repeat
	case !repeat && !lacks && a.Stored.HasMain && len(was.Canaries)+len(a.Stored.Canaries) == 0: // only a main version
		c.Part = Main
	}
	t.store(*c)
	return true
}
