package naming

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// A node that does not respond may still be serving clients on the other side of a partition.
// For Options.ClientExpired after its last response, as in Nacos, this node therefore keeps the
// instances of that node's connections, and does not count missed heartbeats, which may be going
// to that node. An instance that registers again elsewhere replaces its old entry immediately.

// catchUpWindow is how long the nodes need to exchange their changes after a partition has healed.
const catchUpWindow = 15 * time.Second

// maxIncompleteWindow limits how long one unreachable member makes Incomplete true. A member can
// stay down for days, and alarms must work meanwhile.
const maxIncompleteWindow = 3 * time.Minute

// Incomplete reports whether this node may be missing instances, because it is starting, failed to
// restore its checkpoint, was just paused, or may be partitioned from another node. While
// Incomplete is true, callers should not base irreversible decisions on the instance lists.
func (s *Service) Incomplete() bool {
	if !s.Ready() || s.orphans.restoreFailed.Load() || s.o.Paused() {
		return true
	}
	return s.replicas != nil && time.Now().UnixMilli()-s.replicas.lastIncomplete.Load() < catchUpWindow.Milliseconds()
}

// recordPartition updates the partition timestamps if a member is unreachable but may still be
// running.
func (s *Service) recordPartition(now time.Time) {
	members, unreachable := s.replicas.Members.View().Members, 0
	for _, m := range members {
		elapsed := time.Duration(now.UnixMilli()-max(millisFromTime(m.Refresh), s.servingSince)) * time.Millisecond
		if !isUnreachable(&m) || m.Stopped || m.Refused || elapsed >= s.o.ClientExpired {
			continue
		}
		unreachable++
		s.replicas.lastPartitioned.Store(now.UnixMilli())
		if elapsed < maxIncompleteWindow {
			s.replicas.lastIncomplete.Store(now.UnixMilli())
		}
	}
	if unreachable > 0 && unreachable == len(members)-1 {
		s.replicas.lastIsolated.Store(now.UnixMilli())
	}
}

// resyncWindow is how long a node that was isolated needs to receive its peers' changes.
const resyncWindow = 10 * time.Second

// mayBeStale reports whether this node may have missed registrations on other nodes, because it was
// recently paused or isolated.
func (s *Service) mayBeStale() bool {
	return s.o.Paused() || s.replicas != nil && time.Now().UnixMilli()-s.replicas.lastIsolated.Load() < resyncWindow.Milliseconds()
}

// successorWindow is how long peers need to notice that an isolated node is back, and to send it
// the registrations that it missed.
const successorWindow = 5 * time.Second

// awaitsSuccessor reports whether a peer's removal of reg must be deferred. While this node was
// isolated, the client may have registered elsewhere, and the removal can arrive before the new
// registration. Anti-entropy repeats the removal later. reg.client.mu must be held.
func (r *Registry) awaitsSuccessor(reg *registration) bool {
	p := r.replicas
	if p == nil || !reg.client.connected {
		return false
	}
	if !p.paused() && time.Now().UnixMilli()-p.lastIsolated.Load() >= successorWindow.Milliseconds() {
		return false
	}
	e := reg.entry
	e.mu.Lock()
	defer e.mu.Unlock()
	i, found := slices.BinarySearchFunc(e.regs, reg, compareRegistrations)
	return found && !e.anyAtSameAddress(i, func(o *registration) bool { return o.client != reg.client })
}

func isUnreachable(m *cluster.Member) bool {
	return m.State == cluster.Suspicious || m.State == cluster.Down
}

// watchMembers maintains the list of unreachable members until ctx is canceled. When a member
// becomes unreachable, it removes that member's instances that were already registered again
// elsewhere.
func (s *Service) watchMembers(ctx context.Context) {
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

// isReplaced reports whether e.regs[i] belongs to a connection and another client has registered
// the same instance later. e.mu must be held.
func (e *entry) isReplaced(i int) bool {
	reg := e.regs[i]
	return reg.client.connected && e.anyAtSameAddress(i, func(o *registration) bool {
		return reg.isDuplicate(o) && o.rank > reg.rank && !o.client.orphaned.Load()
	})
}

// activeWindow is how long a connection counts as active after its last request. It exceeds the
// health check interval of the SDKs.
const activeWindow = 10 * time.Second

// isActive reports whether c has an open connection to this node that was used recently. c.mu must
// be held.
func (c *client) isActive(now int64) bool {
	return c.open && now-c.lastActive.Load() < activeWindow.Milliseconds()
}
