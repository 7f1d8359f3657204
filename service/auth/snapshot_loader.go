package auth

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// wholeTablePageSize is a page size that covers a whole table.
const wholeTablePageSize = 1 << 30

// tableLoader turns the auth tables into snapshots. Reloads may run concurrently, and a reload never
// replaces the result of one that started later.
type tableLoader struct {
	store     *persistence.DB
	external  *persistence.External // may be nil
	methods   loginMethods
	log       *slog.Logger
	snapshots *snapshotStore
	public    publicHashCheck

	loaded   atomic.Bool // the tables have been read at least once
	hadAdmin atomic.Bool // an administrator has existed at some time since startup

	reloadRequested service.Signal // asks Service.Run for a reload
	syncRequested   service.Signal // asks Service.Run to read an external database early
	changes         atomic.Uint64  // counts the calls to markStale
	loadedChanges   atomic.Uint64  // the value of changes that the current snapshot includes

	reloadCount         atomic.Uint64      // counts the reloads that have started
	catchUp             singleflight.Group // merges concurrent calls to reloadIfStale
	warnDefaultPassword sync.Once          // logs the warning about other users with the default password

	mu              sync.Mutex // guards installedReload; not held while reading the tables
	installedReload uint64     // the number of the reload whose result is in use
}

// watch requests a reload whenever the database reports a change of accounts.
func (l *tableLoader) watch() {
	l.store.Watch(func(e *persistence.Event) {
		if e.Kind == persistence.AccountsChanged {
			l.markStale()
		}
	})
}

// sync asks an external database to look for changes that no node has reported.
func (l *tableLoader) sync(ctx context.Context) error {
	return l.store.Sync(ctx, persistence.SyncScope{Tables: true})
}

// isStale reports whether the snapshot is missing, or lacks a reported change.
func (l *tableLoader) isStale() bool {
	return !l.loaded.Load() || l.changes.Load() != l.loadedChanges.Load()
}

// reload looks for changes in an external database, and installs the result.
func (l *tableLoader) reload(ctx context.Context) error {
	if l.external != nil {
		// During an outage, the accounts that the node serves stay in use.
		if err := l.external.SyncAccounts(ctx); err != nil && !errors.Is(err, persistence.ErrNoFallback) {
			return err
		}
	}
	return l.rebuild(ctx, true)
}

// lookUp installs the changes to the given rows of an external database. It calls onChange once a change is
// served, which can be one round trip before it returns.
func (l *tableLoader) lookUp(ctx context.Context, keys persistence.AccountKeys, onChange func()) error {
	if l.external == nil {
		return l.reloadIfStale(ctx)
	}
	needsSync, err := l.external.LookUpAccounts(ctx, keys, func() {
		l.syncRequested.Notify() // other accounts may have changed too
		onChange()
	})
	switch {
	case err != nil:
		return err
	case needsSync:
		defer onChange()
		return l.reload(ctx)
	}
	return l.reloadIfStale(ctx)
}

// rebuild installs the accounts that the node serves, which needs no query to an external database. It reuses
// what is unchanged in the current snapshot, except for the linked spellings if relink is true.
func (l *tableLoader) rebuild(ctx context.Context, relink bool) error {
	changes := l.changes.Load() // read first, so that every later reload also includes these changes
	reload := l.reloadCount.Add(1)
	if l.loaded.Load() {
		ctx = persistence.WithoutFallback(ctx) // an outage must not bring back revoked access
	}
	b := snapshotBuilder{store: l.store, methods: l.methods, public: &l.public, previous: l.snapshots.current.Load(), relink: relink}
	d, err := b.build(ctx)
	if err == nil {
		l.install(d, reload, changes)
	}
	return err
}

// install makes d the current snapshot, unless a reload that started later has already installed
// one. reload is the number of the reload that read d, and changes is the value of l.changes when
// that reload started.
func (l *tableLoader) install(d *snapshot, reload, changes uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reload < l.installedReload { // a reload that started later already installed newer data
		return
	}
	l.installedReload = reload
	for _, name := range d.publicUsers {
		if !l.snapshots.Load().hasPublicPassword(name) {
			l.log.Warn("user has the public default password of Nacos, and therefore no permissions; clients that send it are anonymous", "user", name)
		}
	}
	l.snapshots.Store(d)
	l.loadedChanges.Store(changes)
	// Turning off a provider must not open the management APIs that its administrators closed.
	if len(d.admins) > 0 || d.hasProviderAdmin {
		l.hadAdmin.Store(true)
	}
	l.loaded.Store(true)
	for _, u := range d.users {
		if u.passwordHash == defaultPasswordHash && !u.isSuspended() {
			l.warnDefaultPassword.Do(func() { l.logDefaultPassword(u.name) })
		}
	}
}

func (l *tableLoader) logDefaultPassword(user string) {
	l.log.Warn("user still has the publicly known default password of Nacos; change it", "user", user)
}

// markStale records that the tables may have changed, and requests a background reload.
func (l *tableLoader) markStale() {
	l.changes.Add(1)
	l.reloadRequested.Notify()
}

// reloadIfStale rebuilds the snapshot if it lacks a reported change. Many denied requests can
// arrive together, so concurrent callers share one rebuild.
func (l *tableLoader) reloadIfStale(ctx context.Context) error {
	changes := l.changes.Load()
	if changes == l.loadedChanges.Load() {
		return nil
	}
	_, err, _ := l.catchUp.Do(strconv.FormatUint(changes, 10), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), catchUpTimeout)
		defer cancel()
		return nil, l.rebuild(ctx, false)
	})
	return err
}
