package tracker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/internal/throttle"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// syncRetryDelay is the pause after a failure of background work.
const syncRetryDelay = time.Second

// Tracker connects a reconcile.Tracker, which decides what the node serves, to the external database,
// the watchers and the local copy. It runs the scans and the background tasks, and implements [persistence.Tracker].
type Tracker struct {
	state  *reconcile.Tracker
	source *persistence.Source
	db     *persistence.External
	log    *slog.Logger

	cache  *localCopy  // nil without a local copy; nothing is then held or recorded
	active atomic.Bool // Sync has been called, or there is a local copy

	servesAccounts atomic.Bool // the accounts have been read, or the node has started from its local copy

	wakeSync, wakeTables, wakeRecorder signal
	tablesTurn, recordTurn             turn

	mu        sync.Mutex // guards the following fields; a leaf lock
	stamps    stampState
	events    uint64                         // counts the changes of the served configs
	touched   map[persistence.IDRange]uint64 // the value of events at the last change in each range; see touch
	requested request
}

// request is the work that waits for the tracker's goroutines.
type request struct {
	all                   bool
	tables, writtenTables []string
}

// Open is like [persistence.OpenExternal], and also follows the changes of the database's other writers. If the
// database is unavailable but the local copy has been filled before, Open succeeds and serves reads from the local
// copy. It still fails if there is only one host and that host is misconfigured, for example with a wrong password.
//
// Closing the database stops the tracker.
func Open(ctx context.Context, o persistence.ExternalOptions) (*persistence.External, *Tracker, error) {
	source, err := persistence.NewSource(o) //nolint:contextcheck // opening a local file is not cancelable
	if err != nil {
		return nil, nil, err
	}
	t := newTracker(source, o.Hold)
	if err := source.Open(ctx, t, t.state); err != nil {
		return nil, nil, err
	}
	return t.db, t, nil
}

func newTracker(source *persistence.Source, holdTime time.Duration) *Tracker {
	t := &Tracker{
		source: source, db: source.DB, log: source.Log, touched: map[persistence.IDRange]uint64{},
		wakeSync: make(signal, 1), wakeTables: make(signal, 1), wakeRecorder: make(signal, 1),
		tablesTurn: make(turn, 1), recordTurn: make(turn, 1),
	}
	if source.LocalCopy != nil {
		t.cache = newLocalCopy(source.LocalCopy, t.log)
	}
	t.state = reconcile.NewTracker(trackedDatabase{source, t}, trackedNode{t}, t.log, holdTime)
	t.db.ObserveRestore(t.state.Reconnected)
	t.db.ObserveRestore(func() { t.requestLook(smalltable.AccountNames(), nil) }) // accounts do not wait for the comparison of all configs
	return t
}

func (t *Tracker) locked(fn func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn()
}

// IsActive implements [persistence.Tracker].
func (t *Tracker) IsActive() bool { return t.active.Load() }

// Sync implements [persistence.Tracker].
func (t *Tracker) Sync(ctx context.Context, s *persistence.SyncScope) error {
	t.active.Store(true)
	if err := t.source.Outage(); err != nil {
		return err
	}
	// The first request to search for changes compares the whole database, which covers all but s.History.
	if !t.state.IsFilled() && (s.All || s.Modified || s.History != nil) {
		if err := t.fill(persistence.OnPrimary(ctx)); err != nil || s.History == nil {
			return err
		}
	}
	err := t.syncConfigs(ctx, s)
	if err == nil && (s.All || s.Tables || s.WrittenTables != nil) {
		err = t.lookAtTables(ctx, s.WrittenTables)
	}
	if err == nil && s.History != nil {
		err = t.followHistory(ctx, s.History)
	}
	return err
}

func (t *Tracker) syncConfigs(ctx context.Context, s *persistence.SyncScope) error {
	keys := make(reconcile.Hints, len(s.Keys)+len(s.Written))
	for _, k := range s.Keys {
		keys[reconcile.Key(k)] = reconcile.Repeat
	}
	var written reconcile.Hint
	if t.db.HistoryLacksAttributes() {
		written = reconcile.Unlogged
	}
	for _, k := range s.Written {
		keys[reconcile.Key(k)] |= written
	}
	stamps, err := t.scan(ctx, s, keys)
	if err == nil {
		err = t.state.Look(ctx, keys, s.Reported)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil && stamps != nil {
		t.stamps = *stamps
		// The scan has covered the ranges that were touched before it read the stamps.
		maps.DeleteFunc(t.touched, func(_ persistence.IDRange, lastEvent uint64) bool { return lastEvent <= stamps.events })
	}
	return err
}

func (t *Tracker) requestAll() {
	t.locked(func() { t.requested.all = true })
	t.wakeSync.notify()
}

// requestTables schedules a look at tables that this node has written.
func (t *Tracker) requestTables(written []string) { t.requestLook(written, written) }

func (t *Tracker) requestLook(names, written []string) {
	t.locked(func() {
		r := &t.requested
		r.tables = slices.Compact(slices.Sorted(slices.Values(append(r.tables, names...))))
		r.writtenTables = slices.Compact(slices.Sorted(slices.Values(append(r.writtenTables, written...))))
	})
	t.wakeTables.notify()
}

func (t *Tracker) lookAtRequestedTables(ctx context.Context) error {
	var r request
	t.locked(func() { r, t.requested = t.requested, request{all: t.requested.all} })
	if !t.active.Load() || len(r.tables) == 0 {
		return nil
	}
	err := t.lookAt(persistence.OnPrimary(ctx), r.tables, r.writtenTables)
	if err != nil {
		t.requestLook(r.tables, r.writtenTables)
	}
	return err
}

// syncRequested does the requested work on configs. If it fails, the next attempt compares everything.
func (t *Tracker) syncRequested(ctx context.Context) error {
	var all bool
	t.locked(func() { all, t.requested.all = t.requested.all, false })
	if !t.active.Load() {
		return nil
	}
	err := t.state.LookAtRequested(ctx)
	if err == nil && all {
		err = t.Sync(persistence.OnPrimary(ctx), &persistence.SyncScope{All: true})
	}
	if err != nil {
		t.requestAll()
	}
	return err
}

// work calls fn after each signal, and again with growing delays while fn fails.
func (t *Tracker) work(ctx context.Context, wake signal, task string, fn func(context.Context) error) {
	const maxDelay = 8 * syncRetryDelay
	var failures throttle.Failures
	for delay := time.Duration(0); wake.wait(ctx); sleep.For(ctx, max(delay, cacheWriteInterval)) {
		err := fn(ctx)
		delay = min(max(2*delay, syncRetryDelay), maxDelay)
		if err == nil || ctx.Err() != nil {
			delay = 0
			continue
		}
		wake.notify()
		if errors.Is(err, persistence.ErrUnavailable) { // the outage has been logged
			delay = syncRetryDelay
		} else if _, ok := failures.Record(); ok {
			t.log.Warn("failed to follow the external database; will retry", "task", task, "error", err)
		}
	}
}

// signal wakes a goroutine. Its capacity is 1.
type signal chan struct{}

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns false if ctx is canceled.
func (s signal) wait(ctx context.Context) bool {
	select {
	case <-s:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// turn queues the calls of a task that must not overlap. Its capacity is 1.
type turn chan struct{}

// run limits both the wait and fn to dbhost.WriteTimeout.
func (t turn) run(ctx context.Context, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, dbhost.WriteTimeout)
	defer cancel()
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return fn(ctx)
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", persistence.ErrUnavailable, ctx.Err())
	}
}

func configKeys(keys []reconcile.Key) (all []persistence.ConfigKey) {
	for _, k := range keys {
		all = append(all, persistence.ConfigKey(k))
	}
	return all
}
