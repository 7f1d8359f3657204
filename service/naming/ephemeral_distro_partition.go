package naming

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/lease"
)

// A node that does not respond may still be serving clients on the other side of a partition.
// For Options.ClientExpired after its last response, as in Nacos, this node therefore keeps the
// instances of that node's connections, and does not count missed heartbeats, which may be going
// to that node. An instance that registers again elsewhere replaces its old entry immediately.

// minPartition is how long a member may be silent before renewals count as diverted, which restarts
// grace periods. A stalling host misses single pings again and again, but its messages are only late.
// One missed ping means up to 3 s of silence; a heartbeat can be 10 s late by default.
const minPartition = 4 * time.Second

// catchUpWindow is how long the nodes need to exchange their changes after a partition has healed.
const catchUpWindow = 15 * time.Second

// maxIncompleteWindow limits how long one unreachable member makes Incomplete true. A member can
// stay down for days, and alarms must work meanwhile.
const maxIncompleteWindow = 3 * time.Minute

func (s *ephemeralService) Incomplete() bool {
	if !s.Ready() || s.orphans.restoreFailed.Load() || s.paused() {
		return true
	}
	return s.replicas != nil && lease.Now()-s.replicas.lastIncomplete.Load() < catchUpWindow.Milliseconds()
}

// recordPartition updates the partition timestamps if a member is unreachable but may still be
// running.
func (s *ephemeralService) recordPartition(now time.Time) {
	members, unreachable := s.replicas.Members.View().Members, 0
	for _, m := range members {
		elapsed := s.clock.Since(max(lease.At(m.Refresh), s.servingSince))
		if !isUnreachable(&m) || m.Stopped || m.Refused || elapsed >= s.clientExpired {
			continue
		}
		unreachable++
		if elapsed > minPartition {
			s.replicas.lastPartitioned.Store(lease.At(now))
		}
		if elapsed < maxIncompleteWindow {
			s.replicas.lastIncomplete.Store(lease.At(now))
		}
	}
	if unreachable > 0 && unreachable == len(members)-1 {
		s.replicas.lastIsolated.Store(lease.At(now))
	}
}

// resyncWindow is how long a node that was isolated needs to receive its peers' changes.
const resyncWindow = 10 * time.Second

// mayBeStale reports whether this node may have missed registrations on other nodes, because it was
// recently paused or isolated.
func (s *ephemeralService) mayBeStale() bool {
	return s.paused() || (s.replicas != nil && s.clock.Since(s.replicas.lastIsolated.Load()) < resyncWindow)
}

// reconnectsHiddenUntil returns when a partition last hid all other nodes' registrations, or 0.
func (r *Registry) reconnectsHiddenUntil() int64 {
	if r.replicas == nil {
		return 0
	}
	return min(r.replicas.lastIsolated.Load(), r.replicas.lastPartitioned.Load())
}

func isUnreachable(m *cluster.Member) bool {
	return m.State == cluster.Suspicious || m.State == cluster.Down
}

// watchMembers maintains the list of unreachable members until ctx is canceled. When a member
// becomes unreachable, it removes that member's instances that were already registered again
// elsewhere.
func (s *ephemeralService) watchMembers(ctx context.Context) {
	var before []string
	for {
		v := s.replicas.Members.View()
		var now []string
		for i := range v.Members {
			if m := &v.Members[i]; m.Addr != v.Self && isUnreachable(m) {
				now = append(now, m.Addr)
			}
		}
		s.replicas.unreachable.Store(&now)
		if slices.ContainsFunc(now, func(addr string) bool { return !slices.Contains(before, addr) }) {
			s.eachEntry(func(e *entry) { s.removeSuperseded(e.key) })
		}
		before = now
		select {
		case <-ctx.Done():
			return
		case <-v.Changed():
		}
	}
}

// unreachableMembers returns the addresses of the members that do not respond.
func (r *Registry) unreachableMembers() []string {
	if r.replicas == nil {
		return nil
	}
	if all := r.replicas.unreachable.Load(); all != nil {
		return *all
	}
	return nil
}

// activeWindow is how long a connection counts as active after its last request. It exceeds the
// health check interval of the SDKs.
const activeWindow = 10 * time.Second

// isActive reports whether c has an open connection to this node that was used recently. c.mu must
// be held.
func (c *client) isActive(now int64) bool {
	return c.open && now-c.lastActive.Load() < activeWindow.Milliseconds()
}
