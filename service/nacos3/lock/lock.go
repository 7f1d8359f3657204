// Package lock implements distributed locks with an owner, a lease and a fencing token. A lock is a
// durable database row, and only the op that writes the row decides who acquires it. Each node
// holds only its waiters in memory, to notify them when a lock becomes free.
package lock

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/store"
)

// The kinds of locks. As in Nacos, each kind has a separate set of lock names.
const (
	Simple       = "NACOS_LOCK"
	Reentrant    = "REENTRANT"
	NonReentrant = "NON_REENTRANT"
)

const (
	maxTextBytes  = 512 // the maximum size of a lock name or an owner
	maxAttempts   = 3   // how often a write is tried while its outcome is unknown
	purgeInterval = time.Minute
)

// ErrUnknown is wrapped by the error of a call that may have taken effect. Retrying such a call
// could acquire or release a reentrant lock twice.
var ErrUnknown = raftlog.ErrUnknown

// Key identifies a lock.
type Key = persistence.LockKey

// Resource returns the permission resource for a lock. Locks have no namespace or group.
func Resource(name string) auth.Resource { return auth.Resource{Kind: auth.Lock, Name: name} }

// Options configures a Service.
type Options struct {
	Store   *store.Store           // the embedded database
	Leads   func() bool            // reports whether this node is the leader
	Elected func() <-chan struct{} // signals that leadership may have changed
	Log     *slog.Logger

	Lease, MaxLease time.Duration // the default and the maximum lease duration
	Max             int           // the limit on locks in the cluster, and separately on waiters on this node
}

// Service grants, renews and releases locks.
type Service struct {
	o       Options
	waiters *waiters
	timers  leaseTimers
	origin  string // a random ID of this process, which marks its claims
	serial  atomic.Int64
}

// New returns a Service. Call it before the first write to the database.
func New(o Options) *Service {
	s := &Service{o: o, waiters: newWaiters(o.Max), origin: rand.Text()}
	s.timers.all = map[Key]leaseTimer{}
	o.Store.DB.Observe(s.timers.onCommit)
	o.Store.DB.Observe(s.waiters.onCommit)
	return s
}

// Request is a request to acquire, renew or release one lock.
type Request struct {
	Key

	User  string        // empty if authentication is not required; owners are scoped to their user
	Owner string        // chosen by the caller
	Lease time.Duration // a negative value selects the default lease

	Client string        // the ID of the caller's connection
	Wait   time.Duration // how long to send notifications if Acquire does not get the lock
	Notify func()        // called when the lock is free, possibly more than once; must not block
}

// Outcome is the result of a Request.
type Outcome struct {
	Done  bool  // whether the lock was acquired, renewed or released
	Holds int64 // the owner's current hold count
	Token int64 // the fencing token, greater than every earlier holder's
	Place int   // 1-based position among this node's waiters; 0 if the caller is not waiting
}

func (r *Request) validate(needsLease bool) error {
	switch {
	case r.Kind != Simple && r.Kind != Reentrant && r.Kind != NonReentrant:
		return service.Errorf(service.BadParam, "lock type must be %s, %s or %s", Simple, Reentrant, NonReentrant)
	case r.Name == "" || len(r.Name) > maxTextBytes:
		return service.Errorf(service.BadParam, "lock key must be 1 to %d bytes long", maxTextBytes)
	case r.Owner == "" || len(r.Owner) > maxTextBytes:
		return service.Errorf(service.BadParam, "lock owner must be 1 to %d bytes long", maxTextBytes)
	case needsLease && r.Lease == 0:
		return service.Errorf(service.BadParam, "lock lease must not be 0")
	}
	return nil
}

func (s *Service) newClaim(r Request) persistence.LockClaim {
	return persistence.LockClaim{LockKey: r.Key, Owner: strconv.Quote(r.User) + r.Owner, Now: time.Now(), Origin: s.origin, Serial: s.serial.Add(1)}
}

func (s *Service) effectiveLease(requested time.Duration) time.Duration {
	if requested < 0 {
		requested = s.o.Lease
	}
	return min(requested, s.o.MaxLease)
}

// Acquire acquires a lock if it is free, or if it is reentrant and the owner already holds it.
// Otherwise Outcome.Done is false: Acquire does not wait for the lock. If r.Wait is positive, it
// queues the caller, who must call Acquire again when notified.
func (s *Service) Acquire(ctx context.Context, r Request) (Outcome, error) {
	if err := r.validate(true); err != nil {
		return Outcome{}, err
	}
	c := s.newClaim(r)
	out, err := s.write(ctx, persistence.AcquireLock{
		LockClaim: c, Expires: c.Now.Add(s.effectiveLease(r.Lease)), Reentrant: r.Kind == Reentrant, Rows: int64(s.o.Max),
	})
	switch {
	case out.Done:
		s.CancelWait(r)
	case err == nil && r.Wait > 0:
		out.Place, err = s.waiters.add(r)
	}
	return out, err
}

// Renew extends the lease of a lock that the owner holds.
func (s *Service) Renew(ctx context.Context, r Request) (Outcome, error) {
	if err := r.validate(true); err != nil {
		return Outcome{}, err
	}
	c := s.newClaim(r)
	return s.write(ctx, persistence.RenewLock{LockClaim: c, Expires: c.Now.Add(s.effectiveLease(r.Lease))})
}

// Release releases one of the owner's holds on a lock.
func (s *Service) Release(ctx context.Context, r Request) (Outcome, error) {
	if err := r.validate(false); err != nil {
		return Outcome{}, err
	}
	return s.write(ctx, persistence.ReleaseLock{LockClaim: s.newClaim(r)})
}

// CancelWait stops the notifications that Acquire started.
func (s *Service) CancelWait(r Request) { s.waiters.cancel(r) }

// Disconnect cancels a client's waits. Its locks remain held until their leases expire, because the
// client may still be working and may reconnect.
func (s *Service) Disconnect(client string) {
	s.waiters.removeAll(func(w waiter) bool { return w.client == client })
}

// write commits op. Lock ops are idempotent, so write retries an op that was in flight during a
// leader change. A conflict or a missing lock is not an error, and leaves Outcome.Done false. The
// exception is a release after an attempt with an unknown outcome, which counts as done.
func (s *Service) write(ctx context.Context, op persistence.Op) (Outcome, error) {
	var unknownErr error
	for range maxAttempts {
		res, err := s.o.Store.Write(ctx, op)
		switch {
		case err == nil:
			return Outcome{Done: true, Holds: res.N, Token: res.ID}, nil
		case errors.Is(err, persistence.ErrConflict), errors.Is(err, persistence.ErrNotFound):
			_, release := op.(persistence.ReleaseLock)
			return Outcome{Done: release && unknownErr != nil}, nil // the earlier attempt is assumed to have released the lock
		case errors.Is(err, persistence.ErrTooMany):
			return Outcome{}, service.Errorf(service.TooMany, "too many locks are held (limit %d)", s.o.Max)
		case errors.Is(err, ErrUnknown):
			unknownErr = err
		case unknownErr == nil:
			return Outcome{}, service.Stored(err)
		}
	}
	return Outcome{}, service.Stored(unknownErr)
}

// Run notifies waiters and purges expired locks until ctx is canceled.
func (s *Service) Run(ctx context.Context) error {
	var purge sync.WaitGroup
	defer purge.Wait()
	purge.Go(func() {
		_ = service.LeaderLoop{Name: "purge expired locks", Leads: s.o.Leads, Elected: s.o.Elected, Every: purgeInterval, Late: true, Log: s.o.Log}.Run(ctx, s.purge)
	})
	var renotifyTimer <-chan time.Time // nil while there are no waiters
	for {
		var err error
		select {
		case <-ctx.Done():
			return nil
		case <-s.waiters.added:
		case <-renotifyTimer:
			renotifyTimer, err = nil, s.waiters.renotify(ctx, s.o.Store.DB)
		}
		if err != nil {
			s.o.Log.Debug("failed to check for expired locks; will retry", "error", err)
		}
		if renotifyTimer == nil && s.waiters.hasWaiters() {
			renotifyTimer = time.After(renotifyInterval)
		}
	}
}

// purge deletes expired locks, and shortens the locks that expire later than any lease allows. It
// writes only if there is such a lock, so that a cluster that uses no locks never logs an op that an
// earlier version does not support.
func (s *Service) purge(ctx context.Context) error {
	leases, err := s.o.Store.DB.Leases(ctx)
	if err != nil {
		return err
	}
	now, expired := time.Now(), false
	for k, expiry := range leases {
		expired = expired || !expiry.After(now)
		if err == nil && expiry.Sub(now) > s.o.MaxLease {
			err = s.shorten(ctx, k, expiry)
		}
	}
	if expired {
		_, purgeErr := s.o.Store.Write(ctx, persistence.PurgeLocks{Now: now})
		return errors.Join(err, purgeErr)
	}
	return err
}

// shorten corrects a lock's expiry, but only after its lease has run out, because this node's clock
// may be the wrong one. It grants one more lease, which covers a concurrent renewal.
func (s *Service) shorten(ctx context.Context, k Key, expiry time.Time) error {
	length, over := s.timers.elapsed(k, s.o.MaxLease)
	if !over {
		return nil
	}
	_, err := s.o.Store.Write(ctx, persistence.ShortenLock{LockKey: k, From: expiry, To: time.Now().Add(length)})
	return err
}
