package naming

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// ephemeralService is the operation service for ephemeral instances. It owns their heartbeats,
// connections, leases, Distro replication and checkpoint. It has no access to the database or the
// Raft log, so it keeps working when they are unavailable.
type ephemeralService struct {
	*Registry
	switches      *switchStore
	dueCleanups   *workQueue[Key] // receives the cleaner's entries of the shared timer wheel
	log           *slog.Logger
	clock         *lease.Clock
	paused        func() bool
	detected      func(k Key, silent time.Duration) // may be nil
	expire        bool
	clientExpired time.Duration

	tombstones tombstoneSet
	former     formerAddresses
	orphans    orphanState
	checkpoint *Memory // nil until Remember is called

	lostInstances *peers.Query[struct{}, bool] // nil on a standalone server
}

// register adds or replaces the ephemeral instance of an HTTP client. It ignores a mirror that
// would replace a healthy instance that registered directly.
func (s *ephemeralService) register(ctx context.Context, k Key, in Instance, user, app string) error {
	var buf [64]byte
	now := lease.Now()
	if s.replicas != nil && s.replicas.Outdated != nil { // read now before this check, so that backdate sees any later stall
		if err := s.replicas.Outdated(ctx); err != nil {
			return err
		}
	}
	c := s.lockClient(appendClientID(buf[:0], in.IP, in.Port, true))
	c.lastActive.Store(now)
	var old *Instance
	var rev uint64
	if reg := c.registration(k); reg != nil {
		old, rev = reg.reported, reg.rev
	}
	if old != nil && isMirror(&in) && old.Healthy && !isMirror(old) {
		s.releaseClient(c)
		return nil
	}
	in.setDrained(s.drains.isLeased(k, &in))
	changed, err := s.publish(c, k, &in, now, false)
	if reg := c.registration(k); changed && reg != nil {
		s.recordPublish(reg.entry.key, old, reg.reported, user)
	}
	if err == nil {
		s.setRegistrant(c, app, user)
		s.backdate(c, k, rev, now)
		s.tombstones.remove(c.id, k)
		s.wheel.scheduleClient(c, now+max(idleClientTimeout, s.clientExpired).Milliseconds())
	}
	id := c.id
	s.releaseClient(c)
	if changed {
		s.notify(id, k)
	}
	return err
}

// run expires leases and, in a cluster, forwards heartbeats until ctx is canceled.
func (s *ephemeralService) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if s.replicas != nil {
		wg.Go(func() { s.runForwarding(ctx) })
		wg.Go(func() { s.watchMembers(ctx) })
		wg.Go(func() { s.watchOwners(ctx) })
	}
	s.servingSince = lease.Now()
	s.checkStartup()
	for {
		select {
		case <-ctx.Done():
			return
		case <-sleep.Tick(sweepInterval):
			now := time.Now() // after a pause, the tick's own time is outdated
			s.checkStartup()
			s.sweep(now)
			s.expireDrains(now)
		}
	}
}
