package naming

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// After a restart, the instances from the checkpoint are listed again. An HTTP client keeps its
// identity and must send a heartbeat within its usual timeout. Connections do not survive a
// restart, so their clients become orphans: their instances remain until they are registered over a
// new connection, or for reconnectWindow.

// reconnectWindow is how long SDKs may need to reconnect and register again. They wait up to 5 s
// between connection attempts, and check for pending registrations every 3 s.
const reconnectWindow = 15 * time.Second

// reconnectExtensionWindow extends reconnectWindow while clients keep returning, because a large
// fleet takes longer.
const reconnectExtensionWindow = 5 * time.Second

// orphanState tracks orphans: clients whose instances are still listed although their connection
// ended in a restart, a redirect or a mass disconnect.
type orphanState struct {
	count         atomic.Int64 // number of orphans
	restoreFailed atomic.Bool  // the previous run's instances could not be restored
	deadline      atomic.Int64 // when the orphans expire, in Unix ms; 0 if not yet set
	disconnects   disconnectTracker
}

// hasSuccessor reports whether a client that is not an orphan has registered the address of
// e.regs[i]. e.mu must be held.
func (e *entry) hasSuccessor(i int) bool {
	return e.anyAtSameAddress(i, func(reg *registration) bool { return !reg.client.orphaned.Load() })
}

// anyAtSameAddress reports whether match returns true for any other registration with the address
// of e.regs[i]. e.mu must be held.
func (e *entry) anyAtSameAddress(i int, match func(*registration) bool) bool {
	at := e.regs[i].reported
	same := func(reg *registration) bool { return reg.reported.IP == at.IP && reg.reported.Port == at.Port }
	for j := i - 1; j >= 0 && same(e.regs[j]); j-- {
		if match(e.regs[j]) {
			return true
		}
	}
	for j := i + 1; j < len(e.regs) && same(e.regs[j]); j++ {
		if match(e.regs[j]) {
			return true
		}
	}
	return false
}

// removeSuperseded removes the instances of k that another client has registered again, if their
// old connection is closed or on an unreachable node. It works per address, because a batch arrives
// from a peer in pieces.
func (s *Service) removeSuperseded(k Key) {
	hasUnreachable := len(s.unreachableMembers()) > 0
	if s.orphans.count.Load() == 0 && !hasUnreachable {
		return
	}
	s.removeOrphaned(k, func(e *entry) (old []*registration) {
		for i, reg := range e.regs {
			if orphaned := reg.client.orphaned.Load(); orphaned && e.hasSuccessor(i) || !orphaned && hasUnreachable && e.isReplaced(i) {
				old = append(old, reg)
			}
		}
		return old
	})
}

// replaceBatch removes all instances of k from each orphaned or unreachable connection that shares
// an address with c. It runs after c has published its complete batch, so the provider no longer
// has any instance that c's batch lacks.
func (s *Service) replaceBatch(c *client, k Key) {
	if s.orphans.count.Load() == 0 && len(s.unreachableMembers()) == 0 {
		return
	}
	s.removeOrphaned(k, func(e *entry) []*registration {
		var previous []*client
		for i, reg := range e.regs {
			if reg.client.connected && reg.client != c && !slices.Contains(previous, reg.client) && e.anyAtSameAddress(i, func(o *registration) bool { return o.client == c }) {
				previous = append(previous, reg.client)
			}
		}
		return e.registrationsOf(previous)
	})
}

// registrationsOf returns the registrations in e that belong to the given clients. e.mu must be
// held.
func (e *entry) registrationsOf(clients []*client) (all []*registration) {
	for _, reg := range e.regs {
		if slices.Contains(clients, reg.client) {
			all = append(all, reg)
		}
	}
	return all
}

// Dismiss removes orphaned instances after a reconnected client deregisters ip:port. It removes all
// instances of k from the orphaned connections that publish this address, because those connections
// belonged to the same client.
func (s *Service) Dismiss(k Key, ip string, port uint16) {
	if s.orphans.count.Load() == 0 {
		return
	}
	s.removeOrphaned(k, func(e *entry) []*registration {
		var returned []*client
		for _, reg := range e.regs {
			if reg.client.orphaned.Load() && reg.reported.IP == ip && reg.reported.Port == port {
				returned = append(returned, reg.client)
			}
		}
		return e.registrationsOf(returned)
	})
}

// removeOrphaned removes the registrations of k that choose returns, if their client is an orphan
// or is connected to an unreachable node. Removing an orphan extends the deadline of the other
// orphans. choose is called with e.mu held.
func (s *Service) removeOrphaned(k Key, choose func(e *entry) []*registration) {
	e := s.entry(k)
	if e == nil {
		return
	}
	e.mu.Lock()
	old := choose(e)
	e.mu.Unlock()
	unreachable := s.unreachableMembers()
	old = slices.DeleteFunc(old, func(reg *registration) bool {
		reg.client.mu.Lock()
		defer reg.client.mu.Unlock()
		return !reg.client.orphaned.Load() && !slices.Contains(unreachable, reg.client.homeNode)
	})
	if len(old) == 0 {
		return
	}
	s.relaySuccessors(e, old)
	now := time.Now().UnixMilli()
	if until := s.orphans.deadline.Load(); until != 0 && old[0].client.orphaned.Load() {
		s.orphans.deadline.CompareAndSwap(until, max(until, now+reconnectExtensionWindow.Milliseconds()))
	}
	changed := map[*client]bool{}
	for _, reg := range old {
		c := reg.client
		c.mu.Lock()
		if reg.isRemoved() {
			c.mu.Unlock()
			continue
		}
		s.removeRegistration(c, reg, now)
		s.replicateWithdrawal(reg)
		s.releaseOrphan(c)
		changed[c] = true
	}
	for c := range changed {
		s.notify(c.id, k)
	}
}

// relaySuccessors replicates the instances that replace those in old, before old is removed.
// Otherwise a peer could receive the removal first, and briefly list neither the old nor the new
// instance.
func (s *Service) relaySuccessors(e *entry, old []*registration) {
	if s.replicas == nil {
		return
	}
	removing := make(map[*registration]bool, len(old))
	for _, reg := range old {
		removing[reg] = true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, reg := range e.regs {
		if reg.client.ephemeral && !reg.client.orphaned.Load() && !removing[reg] && e.anyAtSameAddress(i, func(o *registration) bool { return removing[o] }) {
			s.replicas.Syncer.Changed(recordID(reg.client.id, reg.slotKey()))
		}
	}
}

// relayDuplicates replicates the newer registrations of reg's instance by other clients.
func (r *Registry) relayDuplicates(reg *registration) {
	e := reg.entry
	e.mu.Lock()
	defer e.mu.Unlock()
	if i, found := slices.BinarySearchFunc(e.regs, reg, compareRegistrations); found {
		e.anyAtSameAddress(i, func(o *registration) bool {
			if reg.isDuplicate(o) && o.rank > reg.rank {
				r.replicas.Syncer.Changed(o.recordID())
			}
			return false
		})
	}
}

// releaseOrphan clears the orphan mark of c if c has no instances, and unlocks c. It removes c from
// the registry if c has no instances, subscriptions, open connection or scheduled check.
func (r *Registry) releaseOrphan(c *client) {
	if len(c.regs) == 0 && c.orphaned.CompareAndSwap(true, false) {
		r.orphans.count.Add(-1)
	}
	r.releaseClient(c)
}

// markOrphaned marks c as an orphan if its connection belonged to this node and is not open. c.mu
// must be held.
func (r *Registry) markOrphaned(c *client) {
	if local := c.homeNode == "" || r.replicas != nil && c.homeNode == r.replicas.self; local && !c.open && c.orphaned.CompareAndSwap(false, true) {
		r.orphans.count.Add(1)
	}
}

// Known checks that the instance list of k can be trusted. It returns an error if k looks empty
// only because the server restarted without a usable checkpoint and providers have not had time to
// register again. On this error, SDKs keep their cached list.
func (s *Service) Known(k Key) error {
	if !s.orphans.restoreFailed.Load() {
		return nil
	}
	if v := s.View(k); len(v.Instances) > 0 || v.Exists && !v.Ephemeral {
		return nil
	}
	return service.Errorf(service.Unavailable, "the server has just started and is still waiting for instances of %s to register; try again in a few seconds", k.Grouped())
}

// endUnknownPeriod stops Known from returning errors, and notifies the subscribers of services that
// are still empty.
func (s *Service) endUnknownPeriod() {
	if !s.orphans.restoreFailed.CompareAndSwap(true, false) {
		return
	}
	s.eachEntry(func(e *entry) {
		e.mu.Lock()
		empty := len(e.regs) == 0 && len(e.subs) > 0
		e.mu.Unlock()
		if empty {
			s.notify("", e.key)
		}
	})
}

// expireOrphans removes the remaining orphans after their deadline, and stops Known from returning
// errors. It starts the countdown if no deadline is set. It does nothing during the initial load,
// or if this node was recently paused or isolated.
func (s *Service) expireOrphans(now time.Time) {
	switch ms := now.UnixMilli(); {
	case s.orphans.count.Load() == 0 && !s.orphans.restoreFailed.Load() || !s.Ready() || s.mayBeStale():
	case s.orphans.deadline.Load() == 0:
		s.orphans.deadline.Store(ms + reconnectWindow.Milliseconds())
	case ms > s.orphans.deadline.Load():
		s.endUnknownPeriod()
		s.eachClient(func(c *client) {
			if !c.orphaned.Load() {
				return
			}
			c.mu.Lock()
			keys := s.removeClient(c, ms)
			if c.orphaned.CompareAndSwap(true, false) {
				s.orphans.count.Add(-1)
			}
			c.mu.Unlock()
			s.notify(c.id, keys...)
		})
	}
}
