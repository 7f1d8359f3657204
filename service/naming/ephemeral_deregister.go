package naming

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service"
)

// initialLoadTimeout is how long a deregistration waits for a starting node's initial load.
const initialLoadTimeout = time.Second

// awaitInitialLoad waits up to initialLoadTimeout for this node to load the instances from its
// peers. A peer that has not noticed the restart can forward a deregistration before the load, when
// it would find no instance to remove.
func (s *ephemeralService) awaitInitialLoad(ctx context.Context) error {
	if s.replicas == nil || s.replicas.Syncer.Ready() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, initialLoadTimeout)
	defer cancel()
	if !s.replicas.Syncer.WaitReady(ctx) {
		return service.Errorf(service.Unavailable, "the node that owns this instance is starting; retry the deregistration")
	}
	return nil
}

// replicateRemovals waits until all reachable peers have the removals so far. Otherwise a crash of
// this node could undo a deregistration that it has acknowledged.
func (s *ephemeralService) replicateRemovals(ctx context.Context) error {
	if s.replicas != nil && !s.replicas.Syncer.Flush(ctx) {
		return service.Errorf(service.Unavailable, "this node is shutting down; retry the deregistration on another node")
	}
	return nil
}

func (s *ephemeralService) deregister(_ context.Context, r *Registration) (removed bool, _ error) {
	return s.deregisterHTTP(r, false), nil
}

// deregisterHTTP removes the ephemeral instance of an HTTP client and reports whether it did.
// If mirrorOnly is set, it removes the instance only if it is a mirror.
func (s *ephemeralService) deregisterHTTP(r *Registration, mirrorOnly bool) (removed bool) {
	var buf [64]byte
	id := appendClientID(buf[:0], r.IP, r.Port, true)
	if s.client(id) == nil && (s.replicas == nil || !r.Ephemeral) {
		return false
	}
	now := lease.Now()
	c := s.lockClient(id) // created if unknown, because a peer may have the instance
	reg := c.registration(r.Key)
	if mirrorOnly && (reg == nil || !isMirror(reg.reported)) {
		s.releaseClient(c)
		return false
	}
	if reg != nil {
		s.tombstones.add(tombstoneKey{c.id, reg.entry.key}, now+tombstoneTTL.Milliseconds())
		s.removeRegistration(c, reg, now)
		s.recordDeregistration(reg.entry.key, reg.reported, r.By)
		s.wheel.scheduleClient(c, now+idleClientTimeout.Milliseconds())
	}
	if reg != nil || r.Ephemeral {
		s.replicateDeregistration(c, r.Key, reg)
	}
	s.releaseClient(c)
	if reg != nil {
		s.notify(c.id, reg.entry.key)
	}
	return reg != nil
}

// callWithdraw is the peer RPC that removes a connection's instance on the node that holds the
// connection.
const callWithdraw = "naming.withdraw"

// withdrawal is the request of callWithdraw.
type withdrawal struct {
	Client string `json:"client"`
	Key    Key    `json:"key"`
	IP     string `json:"ip"`
	Port   uint16 `json:"port"`
	By     string `json:"by"`
}

func (s *ephemeralService) serveWithdrawals() {
	peer.Handle(s.replicas.Peer, callWithdraw, func(ctx context.Context, w withdrawal) (replicated bool, _ error) {
		return s.applyWithdrawal(&w) && s.replicateRemovals(ctx) == nil, nil
	})
}

// deregisterConnected removes the instances that connections publish at r's address.
func (s *ephemeralService) deregisterConnected(ctx context.Context, r *Registration) error {
	for _, c := range s.connectionsPublishing(r) {
		w := withdrawal{c.id, r.Key, r.IP, r.Port, r.By}
		c.mu.Lock()
		home := s.homeNode(c)
		c.mu.Unlock()
		if s.replicas == nil || home == s.replicas.self || s.hasShutDown(home) {
			s.applyWithdrawal(&w)
			continue
		}
		to, err := peer.AddrOf(home)
		removed := false
		if err == nil {
			removed, err = peer.Call[withdrawal, bool](ctx, s.replicas.Peer, to, callWithdraw, w)
		}
		if err == nil && !removed { // the node has restarted or is stopping, so the connection is gone
			s.applyWithdrawal(&w)
		}
		if err != nil {
			return service.Wrap(service.Unavailable, err, "the instance was registered through a connection to node "+home+", which is unreachable; try again")
		}
	}
	return nil
}

// hasShutDown reports whether a member has announced its shutdown, which closed its connections.
func (s *ephemeralService) hasShutDown(addr string) bool {
	m, _ := s.replicas.Members.View().Member(addr)
	return m.Stopped
}

// connectionsPublishing returns the connection clients that publish r's address.
func (s *ephemeralService) connectionsPublishing(r *Registration) (all []*client) {
	e := s.entry(r.Key)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, reg := range e.regs {
		if reg.client.connected && reg.reported.IP == r.IP && reg.reported.Port == r.Port && !slices.Contains(all, reg.client) {
			all = append(all, reg.client)
		}
	}
	return all
}

// applyWithdrawal removes one of a connection's instances locally and reports whether it existed.
// The rest of the batch remains.
func (s *ephemeralService) applyWithdrawal(w *withdrawal) bool {
	c := s.client([]byte(w.Client))
	if c == nil {
		return false
	}
	c.mu.Lock()
	removed := s.removeFromBatch(c, w)
	if removed {
		s.releaseClient(c)
		s.notify(c.id, w.Key)
	} else {
		c.mu.Unlock()
	}
	return removed
}

// removeFromBatch removes the instances at w's address from c's batch. c.mu must be held.
func (s *ephemeralService) removeFromBatch(c *client, w *withdrawal) bool {
	now := lease.Now()
	matches := func(in *Instance) bool { return in.IP == w.IP && in.Port == w.Port }
	if !c.open { // a closed connection cannot publish again, so gaps in its slots are harmless
		var removed []*Instance
		for _, reg := range slices.Clone(c.regs) {
			if reg.entry.key == w.Key && matches(reg.reported) {
				s.removeRegistration(c, reg, now)
				s.replicateWithdrawal(reg)
				removed = append(removed, reg.reported)
			}
		}
		s.recordBatchChanges(w.Key, removed, nil, w.By)
		return len(removed) > 0
	}
	before := c.publishedInstances(w.Key)
	var rest []Instance
	for _, in := range before {
		if !matches(in) {
			rest = append(rest, *in)
		}
	}
	if len(rest) == len(before) {
		return false
	}
	s.replicateTogether(len(before), func() {
		for i, in := range assignSlots(before, rest) {
			if in != *before[i] {
				_, _ = s.publishAt(c, slotKey{w.Key, i}, &in, now, true) // replacing an instance cannot fail
			}
		}
		s.removeSlotsFrom(c, w.Key, len(rest), now)
	})
	s.former.add(c, w.Key, before)
	s.recordBatchChanges(w.Key, before, c.publishedInstances(w.Key), w.By)
	return true
}

// withdraw removes an instance of connection id. handled is false if the connection publishes no
// instance of the service and has not published r's address before.
func (s *ephemeralService) withdraw(ctx context.Context, id string, r *Registration) (handled bool, _ error) {
	c, err := s.lockConnection(id)
	if err != nil {
		return false, err
	}
	before := c.publishedInstances(r.Key)
	if len(before) == 0 && !s.former.contains(c, r) {
		c.mu.Unlock()
		return false, nil
	}
	var changed bool
	if len(before) > 1 {
		changed = s.removeFromBatch(c, &withdrawal{id, r.Key, r.IP, r.Port, r.By})
	} else {
		changed = s.removeSlotsFrom(c, r.Key, 0, lease.Now())
		s.former.add(c, r.Key, before)
		s.recordBatchChanges(r.Key, before, nil, r.By)
	}
	c.mu.Unlock()
	if changed {
		s.notify(id, r.Key)
	}
	return true, s.replicateRemovals(ctx)
}
