package auth

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// wholeTablePageSize is a page size that covers a whole table.
const wholeTablePageSize = 1 << 30

// tableLoader reads the auth tables into snapshots. Reloads may run concurrently, and a reload never
// replaces the result of one that started later.
type tableLoader struct {
	store     *persistence.DB
	methods   loginMethods
	log       *slog.Logger
	snapshots *snapshotStore
	public    publicHashCheck

	loaded   atomic.Bool // the tables have been read at least once
	hadAdmin atomic.Bool // an administrator has existed at some time since startup

	reloadRequested service.Signal // asks Service.Run for a reload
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

// lacksTable reports whether a table that had rows in old appears to be empty in d.
func lacksTable(d, old *snapshot) bool {
	sizes := func(s *snapshot) []int {
		rules := 0
		for _, r := range s.roles {
			rules += len(r)
		}
		return []int{len(s.users), len(s.admins), rules, len(s.cutoffs), len(s.revokedSessions.byID) + len(s.revokedSessions.byUser)}
	}
	return !slices.EqualFunc(sizes(d), sizes(old), func(now, before int) bool { return now > 0 || before == 0 })
}

// reload reads all auth tables and installs the result.
func (l *tableLoader) reload(ctx context.Context) error {
	changes := l.changes.Load() // read first, so that every later reload also includes these changes
	reload := l.reloadCount.Add(1)
	ctx = persistence.OnPrimary(ctx) // a lagging replica must not bring back revoked access
	if l.loaded.Load() {
		ctx = persistence.WithoutFallback(ctx) // nor must an outage
	}
	d, err := l.readOnPrimary(ctx)
	if errors.Is(err, persistence.ErrNoFallback) { // the database is unavailable, so the current snapshot stays
		return nil
	}
	// A table that suddenly is empty may be in the middle of a restore from a dump. The sync lets the database
	// layer hold such a table, which means that reads return its previous rows.
	if l.store.Shared() && err == nil && lacksTable(d, l.snapshots.Load()) {
		if err = l.sync(ctx); err == nil {
			d, err = l.readOnPrimary(ctx)
		}
	}
	if err == nil {
		l.install(d, reload, changes)
	}
	return err
}

func (l *tableLoader) readOnPrimary(ctx context.Context) (d *snapshot, _ error) {
	err := l.store.ReadOnPrimary(ctx, func(ctx context.Context) (err error) {
		d, err = l.read(ctx)
		return err
	})
	return d, err
}

func (l *tableLoader) read(ctx context.Context) (*snapshot, error) {
	d, err := readAccounts(ctx, l.store, l.methods, &l.public)
	if err != nil {
		return nil, err
	}
	revocations, err := l.store.Revocations(ctx)
	if err != nil {
		return nil, err
	}
	ended, err := l.store.EndedSessions(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range revocations {
		d.cutoffs[c.User] = c.Before
	}
	d.revokedSessions = newRevokedSessions(ended)
	return d, nil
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

// reloadIfStale reloads the tables if the snapshot lacks a reported change. Many denied requests can
// arrive together, so concurrent callers share one reload.
func (l *tableLoader) reloadIfStale(ctx context.Context) error {
	changes := l.changes.Load()
	if changes == l.loadedChanges.Load() {
		return nil
	}
	_, err, _ := l.catchUp.Do(strconv.FormatUint(changes, 10), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), catchUpTimeout)
		defer cancel()
		return nil, l.reload(ctx)
	})
	return err
}
