package auth

import (
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// Nacos and SQL change the accounts in an external database without a report. Before it rejects a caller, a
// node therefore looks up that one account. Only a difference makes it read the tables, in the background.

const (
	// lookupInterval is the least time between two lookups that the rejections of one account cause.
	lookupInterval = 250 * time.Millisecond
	// maxRecentLookups limits the lookups per interval, for known and for unknown names separately.
	maxRecentLookups = 16
	// maxLookupsPerAddress limits the lookups of unknown names per interval that one client causes.
	maxLookupsPerAddress = 2
	// maxRunningLookups limits the database connections of a lookupQueue.
	maxRunningLookups = 2
	// lookupTimeout limits a lookup, which continues after its caller has stopped waiting.
	lookupTimeout = 20 * time.Second
	// lookupWait limits the wait for a lookup, which takes five round trips. The shortest SDK timeout is 3 seconds.
	lookupWait = 2500 * time.Millisecond
	// slowLookupWait replaces lookupWait if the previous lookup of the account found no change, and took longer
	// than catchUpTimeout.
	slowLookupWait = 50 * time.Millisecond
	// maxSlowLookups limits the accounts for which a lookupQueue remembers that.
	maxSlowLookups = 1024
)

// Rejected describes a caller whose credentials or permissions were not accepted.
type Rejected struct {
	User    string // the authenticated name, if there is one
	Token   string // the access token, if there is one
	Address string
}

// Recheck is like [Service.Fresh], and also looks for changes that Nacos or SQL has made to the caller's account.
func (s *Service) Recheck(ctx context.Context, version uint64, r Rejected) bool {
	if !s.o.Store.DB.Shared() {
		return s.Fresh(ctx, version)
	}
	if r.User == "" && r.Token != "" && !IsNamed(r.Token) {
		if t, err := s.o.Signer.Verify(r.Token); err == nil {
			r.User = t.User
		}
	}
	d := s.snapshots.Load()
	switch {
	case r.User != "":
		s.lookUpRejected(ctx, lookupKey{user: r.User}, r.Address)
	case len(d.publicUsers) > 0: // the caller may have used the public password
		s.lookUpRejected(ctx, lookupKey{user: d.publicUsers[0], forLogin: true}, r.Address)
	}
	s.Fresh(ctx, 0)
	return s.Version() != version
}

// recheckLogin is Recheck for a rejected password.
func (s *Service) recheckLogin(ctx context.Context, version uint64, user, address string) bool {
	if !s.o.Store.DB.Shared() {
		return s.Fresh(ctx, version)
	}
	s.lookUpRejected(ctx, lookupKey{user: user, forLogin: true}, address)
	s.Fresh(ctx, 0)
	return s.Version() != version
}

// refreshAccount is the read barrier of an operation that checks an account before it changes it.
func (s *Service) refreshAccount(ctx context.Context, name string) {
	s.Fresh(ctx, 0)
	s.refreshRows(ctx, s.snapshots.Load().keysOf(name))
}

// refreshRows loads the changes to some rows of an external database. If that fails, the current data stays in use.
func (s *Service) refreshRows(ctx context.Context, keys persistence.AccountKeys) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_ = s.tables.lookUp(ctx, keys, func() {})
}

// keysOf selects the rows that decide the access of a user or a named token.
func (s *snapshot) keysOf(name string) persistence.AccountKeys {
	if u := s.account(name); u != nil && u.creator != nil {
		name = u.creator.name
	}
	names := s.linkedNames(name)
	keys := persistence.AccountKeys{Users: names, Holders: append([]string{}, names...)}
	if u := s.account(name); u != nil && u.external != nil {
		for _, group := range u.external.Groups {
			keys.Holders = append(keys.Holders, groupPrefix+group)
		}
	}
	return keys
}

// lookUpRejected waits for a lookup of an account, unless the limits allow none.
func (s *Service) lookUpRejected(ctx context.Context, key lookupKey, address string) {
	d, queue := s.snapshots.Load(), &s.unknownLookups
	address = newThrottleKey("", address).address
	if d.account(key.user) != nil {
		queue, address = &s.knownLookups, ""
	}
	key.user = strings.Clone(key.user)
	l, isNew := queue.join(key, address)
	if l == nil {
		return
	}
	if isNew {
		keys := d.keysOf(key.user)
		keys.OnlyIfUsersDiffer = key.forLogin
		go queue.run(ctx, key, l, func(ctx context.Context) error {
			return s.tables.lookUp(ctx, keys, l.noteChange)
		})
	}
	if l.await(ctx) {
		_ = s.tables.reloadIfStale(ctx) // followChanges reports a failure
	}
}

type lookupKey struct {
	user     string
	forLogin bool // the roles matter only if the user's row has changed
}

type lookup struct {
	address string // of the client, if the name is unknown
	started time.Time
	isSlow  bool // see slowLookupWait
	done    chan struct{}
	isDone  atomic.Bool

	changed    chan struct{} // closed once the node serves a change that the lookup has found
	hasChanged atomic.Bool
}

func (l *lookup) noteChange() {
	if !l.hasChanged.Swap(true) {
		close(l.changed)
	}
}

// lookupQueue limits the lookups that rejected callers cause. Its zero value is ready to use.
type lookupQueue struct {
	mu      sync.Mutex // guards the following fields
	recent  map[lookupKey]*lookup
	slow    map[lookupKey]bool // see slowLookupWait
	running chan struct{}      // a semaphore
}

// join returns the recent lookup of key, or a new one that the caller must run, or nil at a limit.
func (q *lookupQueue) join(key lookupKey, address string) (_ *lookup, isNew bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.recent == nil {
		q.recent, q.slow, q.running = map[lookupKey]*lookup{}, map[lookupKey]bool{}, make(chan struct{}, maxRunningLookups)
	}
	now, sameClient := time.Now(), 0
	maps.DeleteFunc(q.recent, func(_ lookupKey, l *lookup) bool { return l.isDone.Load() && now.Sub(l.started) >= lookupInterval })
	if l := q.recent[key]; l != nil {
		return l, false
	}
	for _, l := range q.recent {
		if address != "" && l.address == address {
			sameClient++
		}
	}
	if len(q.recent) >= maxRecentLookups || sameClient >= maxLookupsPerAddress {
		return nil, false
	}
	q.recent[key] = &lookup{address: address, started: now, isSlow: q.slow[key], done: make(chan struct{}), changed: make(chan struct{})}
	return q.recent[key], true
}

func (q *lookupQueue) run(ctx context.Context, key lookupKey, l *lookup, fn func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	select {
	case q.running <- struct{}{}:
		_ = fn(ctx) // the periodic reload reports a failure
		<-q.running
	case <-ctx.Done():
	}
	q.setSlow(key, !l.hasChanged.Load() && time.Since(l.started) > catchUpTimeout)
	l.isDone.Store(true)
	close(l.done)
}

func (q *lookupQueue) setSlow(key lookupKey, isSlow bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !isSlow {
		delete(q.slow, key)
		return
	}
	if len(q.slow) >= maxSlowLookups {
		clear(q.slow)
	}
	q.slow[key] = true
}

// await reports whether l has found a change. It stops waiting when l is older than lookupWait, so a stalled
// lookup delays only its first callers.
func (l *lookup) await(ctx context.Context) bool {
	limit := lookupWait
	if l.isSlow {
		limit = slowLookupWait
	}
	select {
	case <-l.done:
	case <-l.changed:
	case <-ctx.Done():
	case <-time.After(limit - time.Since(l.started)):
	}
	return l.hasChanged.Load()
}
