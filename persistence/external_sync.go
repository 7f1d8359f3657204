package persistence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/internal/throttle"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// SyncScope says where [DB.Sync] looks for changes. Its fields can be combined.
type SyncScope struct {
	// Keys lists configs to read. Each yields an event, even if it is unchanged.
	Keys []ConfigKey
	// Written lists the configs that peers have written.
	Written []ConfigKey
	// Reported means that a peer asked for the sync, so that no event has the cause Found.
	Reported bool

	History  *HistoryTail // the configs of new history rows
	Modified bool         // the rows whose modification times have changed
	All      bool         // every config and table

	Tables        bool     // the accounts and namespaces
	WrittenTables []string // like Tables, and names the tables that a peer has written
}

// HistoryTail is the result of reading the new history rows.
type HistoryTail struct {
	Rows    []Change
	Last    Change    // the last row that has been read; only NID and Modified are set
	Unread  []IDRange // where further rows can appear
	Rewound bool      // the previous last row is gone
}

// Sync looks for changes that this node did not make, and passes them to the watchers before it
// returns; see [DB.Watch]. An embedded database has no other writers, and honors only Keys.
func (d *DB) Sync(ctx context.Context, s SyncScope) error {
	switch {
	case d.external == nil:
		return d.repeatEmbedded(ctx, s.Keys)
	case d.external.rehearsal:
		return nil
	}
	return d.external.tracker.sync(ctx, &s)
}

// repeatEmbedded emits the state of configs between two commits.
func (d *DB) repeatEmbedded(ctx context.Context, keys []ConfigKey) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, k := range keys {
		if err := d.file.runExclusive(func() error {
			stored, err := d.readVersions(ctx, []ConfigKey{k})
			if err == nil {
				d.feed.emit(&Event{Kind: ConfigChanged, Cause: Reloaded, Key: k, Main: stored[k].Main, Grays: stored[k].Grays})
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// Served returns the MD5 of each main version that this node serves from an external database, which is the
// result of all events so far. The MD5 is "" for a config that has only canary versions.
func (d *DB) Served() map[ConfigKey]string {
	all := map[ConfigKey]string{}
	if t := d.tracker(); t != nil {
		t.EachServed(func(k reconcile.Key, v reconcile.Version, _ bool) { all[ConfigKey(k)] = v.MD5 })
	}
	return all
}

// syncRetryDelay is the pause after a failure of background work.
const syncRetryDelay = time.Second

// tracker connects a reconcile.Tracker, which decides what the node serves, to the external database,
// the watchers and the local copy. It runs the scans and the background tasks.
type tracker struct {
	*reconcile.Tracker

	db     *DB
	cache  *localCopy  // nil without a local copy; nothing is then held or recorded
	active atomic.Bool // Sync has been called; tools that only read and write never call it

	servesAccounts atomic.Bool // the accounts have been read, or the node has started from its local copy

	wakeSync, wakeTables, wakeRecorder signal
	tablesTurn, recordTurn             turn

	mu        sync.Mutex // guards the following fields; a leaf lock
	stamps    stampState
	events    uint64             // counts the changes of the served configs
	touched   map[IDRange]uint64 // the value of events at the last change in each range; see touch
	requested request
}

// request is the work that waits for the tracker's goroutines.
type request struct {
	all                   bool
	tables, writtenTables []string
}

func newTracker(d *DB, cache *localCopy, holdTime time.Duration) *tracker {
	t := &tracker{
		db: d, cache: cache, touched: map[IDRange]uint64{},
		wakeSync: make(signal, 1), wakeTables: make(signal, 1), wakeRecorder: make(signal, 1),
		tablesTurn: make(turn, 1), recordTurn: make(turn, 1),
	}
	t.Tracker = reconcile.NewTracker(trackedDatabase{t}, trackedNode{t}, d.log, holdTime)
	d.ObserveRestore(t.Reconnected)
	d.ObserveRestore(func() { t.requestLook(smalltable.AccountNames(), nil) }) // accounts do not wait for the comparison of all configs
	return t
}

// tracker returns the tracker of an external database that is being followed, and otherwise nil.
func (d *DB) tracker() *tracker {
	if d.external == nil || !d.external.tracker.active.Load() {
		return nil
	}
	return d.external.tracker
}

func (t *tracker) locked(fn func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn()
}

func (t *tracker) sync(ctx context.Context, s *SyncScope) error {
	t.active.Store(true)
	if t.db.external.primary.Load() == nil {
		return t.db.external.unavailableError()
	}
	// The first request to search for changes compares the whole database, which covers all but s.History.
	if !t.IsFilled() && (s.All || s.Modified || s.History != nil) {
		if err := t.fill(OnPrimary(ctx)); err != nil || s.History == nil {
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

func (t *tracker) syncConfigs(ctx context.Context, s *SyncScope) error {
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
		err = t.Look(ctx, keys, s.Reported)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil && stamps != nil {
		t.stamps = *stamps
		// The scan has covered the ranges that were touched before it read the stamps.
		maps.DeleteFunc(t.touched, func(_ IDRange, lastEvent uint64) bool { return lastEvent <= stamps.events })
	}
	return err
}

func (t *tracker) requestAll() {
	t.locked(func() { t.requested.all = true })
	t.wakeSync.notify()
}

// requestTables schedules a look at tables that this node has written.
func (t *tracker) requestTables(written []string) { t.requestLook(written, written) }

func (t *tracker) requestLook(names, written []string) {
	t.locked(func() {
		r := &t.requested
		r.tables = slices.Compact(slices.Sorted(slices.Values(append(r.tables, names...))))
		r.writtenTables = slices.Compact(slices.Sorted(slices.Values(append(r.writtenTables, written...))))
	})
	t.wakeTables.notify()
}

func (t *tracker) lookAtRequestedTables(ctx context.Context) error {
	var r request
	t.locked(func() { r, t.requested = t.requested, request{all: t.requested.all} })
	if !t.active.Load() || len(r.tables) == 0 {
		return nil
	}
	err := t.lookAt(OnPrimary(ctx), r.tables, r.writtenTables)
	if err != nil {
		t.requestLook(r.tables, r.writtenTables)
	}
	return err
}

// syncRequested does the requested work on configs. If it fails, the next attempt compares everything.
func (t *tracker) syncRequested(ctx context.Context) error {
	var all bool
	t.locked(func() { all, t.requested.all = t.requested.all, false })
	if !t.active.Load() {
		return nil
	}
	err := t.LookAtRequested(ctx)
	if err == nil && all {
		err = t.sync(OnPrimary(ctx), &SyncScope{All: true})
	}
	if err != nil {
		t.requestAll()
	}
	return err
}

// work calls fn after each signal, and again with growing delays while fn fails.
func (t *tracker) work(ctx context.Context, wake signal, task string, fn func(context.Context) error) {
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
		if errors.Is(err, ErrUnavailable) { // the outage has been logged
			delay = syncRetryDelay
		} else if _, ok := failures.Record(); ok {
			t.db.log.Warn("failed to follow the external database; will retry", "task", task, "error", err)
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

// run limits both the wait and fn to writeTimeout.
func (t turn) run(ctx context.Context, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return fn(ctx)
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	}
}
