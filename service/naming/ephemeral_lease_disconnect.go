package naming

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// When a proxy restarts or the network fails, many connections are lost although their clients are
// alive. A failed network shows as silence before the first connection times out. A proxy's restart
// gives no warning, so a large node waits briefly after a close to see whether others follow.
const (
	// A mass disconnect affects at least minMassDisconnect connections, and at least
	// 1/massDisconnectDivisor of all connections.
	minMassDisconnect     = 100
	massDisconnectDivisor = 4

	// silentAfter is when a connection counts as silent: after three missed health checks.
	silentAfter = 15 * time.Second
	// A burst is the connections that closed within burstWindow. It ends after burstGap without a
	// close. A connection that closes within burstTail of a mass disconnect belongs to it.
	burstWindow = time.Second
	burstGap    = 100 * time.Millisecond
	burstTail   = 3 * time.Second
)

// disconnectTracker detects mass disconnects.
type disconnectTracker struct {
	mu             sync.Mutex // guards the following fields
	closes         []int64    // timestamps within burstWindow of the latest, oldest first
	silent, closed massDisconnect
}

// massDisconnect is the latest observation of one kind of mass disconnect.
type massDisconnect struct {
	at    int64 // timestamp, or 0
	crowd int   // the node's connections when it began
}

// observe records a mass disconnect if affected is a large enough part of total.
// disconnectTracker.mu must be held. It reports whether the mass disconnect is a new one.
func (m *massDisconnect) observe(clock *lease.Clock, affected, total int) (began bool) {
	if affected < minMassDisconnect || affected*massDisconnectDivisor < total {
		return false
	}
	began = clock.Since(m.at) > burstTail
	if began {
		m.crowd = total
	}
	m.at = lease.Now()
	return began
}

func (s *ephemeralService) CountSilent(idle []time.Duration) {
	d := &s.orphans.disconnects
	count := 0
	for _, x := range idle {
		if x >= silentAfter {
			count++
		}
	}
	d.mu.Lock()
	began := d.silent.observe(s.clock, count, len(idle))
	d.mu.Unlock()
	if began {
		s.log.Warn("many client connections are silent; keeping their instances while the clients reconnect", "count", count, "at_most", reconnectGrace(len(idle)).String())
	}
}

func (s *ephemeralService) Lose(id string, openCount int) {
	d := &s.orphans.disconnects
	d.mu.Lock()
	now := lease.Now()
	d.closes = append(d.closes, now)
	// Drop the closes that are older than burstWindow. The close that was just added always remains.
	firstRecent := slices.IndexFunc(d.closes, func(at int64) bool { return at == now || s.clock.Since(at) < burstWindow })
	d.closes = d.closes[firstRecent:]
	count := len(d.closes)
	began := d.closed.observe(s.clock, count, openCount+count)
	d.mu.Unlock()
	if began {
		s.log.Warn("many client connections closed simultaneously; keeping their instances while the clients reconnect", "count", count, "at_most", reconnectGrace(openCount+count).String())
	}
	if c := s.closeConnection(id); c != nil {
		s.classifyLoss(c, now, openCount+count >= minMassDisconnect)
	}
}

// classifyLoss determines why the connection of c was lost, and then either removes c's instances or retains
// them for a grace period. mayBeMass means that the node had enough connections for a mass disconnect. The
// decision then waits until the current burst of closes has ended.
func (s *ephemeralService) classifyLoss(c *client, closedAt int64, mayBeMass bool) {
	d := &s.orphans.disconnects
	since := s.clock.Since
	d.mu.Lock()
	silent, closed, lastClose := d.silent, d.closed, d.closes[len(d.closes)-1]
	d.mu.Unlock()
	lastActive := c.lastActive.Load()
	wait := min(burstGap-since(lastClose), burstWindow-since(closedAt)) // time until the burst ends
	switch {
	case lastActive <= silent.at && since(lastActive) >= silentAfter: // c went silent with many other connections
		s.awaitReconnect(c, silent.crowd)
	case since(closed.at) <= burstTail: // c closed with many other connections
		s.awaitReconnect(c, closed.crowd)
	case mayBeMass && wait > 0:
		time.AfterFunc(wait, func() { s.classifyLoss(c, closedAt, true) })
	case s.mayBeStale(): // the client may have moved to a node whose updates have not arrived yet
		s.awaitReconnect(c, 0)
	case closedAt/1000 <= int64(c.reconnectingUntil.Load()): // the client may be reconnecting a second time
		s.awaitReconnect(c, 0)
	default:
		s.endLease(c)
	}
}

func (s *ephemeralService) Moving(id string) {
	if c := s.closeConnection(id); c != nil {
		s.awaitReconnect(c, 0)
	}
}

func (s *ephemeralService) Disconnect(id string, keep bool) {
	if c := s.closeConnection(id); c != nil && !keep {
		s.endLease(c)
	}
}

// closeConnection ends the subscriptions of an open connection. It returns the connection's client
// if that has instances, and nil otherwise.
func (s *ephemeralService) closeConnection(id string) *client {
	c := s.client([]byte(id))
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer s.releaseClient(c)
	wasOpen := c.open
	c.open = false
	s.former.forget(c)
	s.unsubscribeAll(c)
	if !wasOpen || len(c.regs) == 0 {
		return nil
	}
	return c
}

// minLargeClient is the number of instances from which removing a client takes longer than a request.
const minLargeClient = 64

// endLease removes c with its instances. Large clients are removed one at a time, so that requests
// do not queue behind all removals when many connections end together.
func (s *ephemeralService) endLease(c *client) {
	c.mu.Lock()
	if len(c.regs) >= minLargeClient {
		c.mu.Unlock()
		s.orphans.removing.Lock()
		defer s.orphans.removing.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
	keys := s.removeClient(c, lease.Now())
	c.mu.Unlock()
	if len(keys) > 0 {
		s.notify(c.id, keys...)
	}
}

// awaitReconnect makes c an orphan. crowd is the number of connections that were lost with it.
func (s *ephemeralService) awaitReconnect(c *client, crowd int) {
	c.mu.Lock()
	s.markOrphaned(c, crowd)
	keys := make([]Key, len(c.regs))
	for i, reg := range c.regs {
		keys[i] = reg.entry.key
	}
	s.releaseClient(c)
	for _, k := range slices.Compact(keys) { // the client may have registered them again already
		s.removeSuperseded(k)
	}
}
