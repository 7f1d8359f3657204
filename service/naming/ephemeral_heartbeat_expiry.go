package naming

import (
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// sweepInterval is how often the timer wheel is swept for due checks.
const sweepInterval = time.Second

// exemptCheckMillis is the interval between the checks of an instance that must not expire.
const exemptCheckMillis = 5000

// idleClientTimeout is the idle time after which a client without instances is removed.
const idleClientTimeout = 30 * time.Second

func (reg *registration) heartbeatTimeout() int64 {
	return reg.effective.Load().Metadata.effectiveMillis(metaBeatTimeout, DefaultTimeout)
}

func (reg *registration) deleteTimeout() int64 {
	return reg.effective.Load().Metadata.effectiveMillis(metaDeleteTimeout, DefaultDelete)
}

// sweep runs the checks that are due in the timer wheel.
func (s *ephemeralService) sweep(now time.Time) {
	if s.replicas != nil {
		s.recordPartition(now)
	}
	s.tombstones.removeExpired(lease.At(now))
	for {
		b, second := s.wheel.takeDue(now)
		if b == nil {
			return
		}
		for _, reg := range b.regs {
			s.checkExpiry(reg, second, now)
		}
		for _, c := range b.clients {
			s.checkClient(c, second, now)
		}
		if len(b.keys) > 0 {
			s.dueCleanups.add(b.keys...)
		}
	}
}

// checkExpiry runs the scheduled heartbeat check of reg and notifies observers of any change.
func (s *ephemeralService) checkExpiry(reg *registration, second int64, now time.Time) {
	if !s.wheel.claim(&reg.checkDue, second) {
		return
	}
	c := reg.client
	c.mu.Lock()
	changed := !reg.isRemoved() && s.expireIfOverdue(reg, now)
	c.mu.Unlock()
	if changed {
		s.notify(c.id, reg.entry.key)
	}
}

// expireIfOverdue marks reg unhealthy or removes it if its heartbeat is overdue, and reports
// whether it did. If reg is exempt or not overdue, it only schedules the next check. client.mu must
// be held, which serializes the check with heartbeats.
func (s *ephemeralService) expireIfOverdue(reg *registration, now time.Time) (changed bool) {
	c, e := reg.client, reg.entry
	ms := lease.At(now)
	ownedSince, owned := s.ownedSince(c)
	// A heartbeat or a confirmation by a peer renews the lease.
	elapsed := s.leaseAge(max(s.leaseStart(reg.lastBeat.Load()), reg.confirmedAt()), ownedSince).Milliseconds()
	e.mu.Lock()
	exempt := s.isExpiryDisabled(reg)
	unhealthyAfter := reg.heartbeatTimeout()
	deleteAfter := reg.deleteTimeout()
	switch {
	case !owned: // Only the owner expires an instance. watchOwners resumes the checks after a takeover.
	case exempt:
		s.wheel.scheduleAt(reg, ms+exemptCheckMillis)
	case elapsed > deleteAfter && s.expire:
		e.mu.Unlock()
		s.removeRegistration(c, reg, ms)
		s.recordEvent(Expired, e.key, reg.reported, "")
		s.replicateExpiry(reg)
		s.wheel.scheduleClient(c, c.lastActive.Load()+idleClientTimeout.Milliseconds())
		return true
	case elapsed > unhealthyAfter && reg.reported.Healthy:
		in := *reg.reported
		in.Healthy = false
		s.replaceInstance(reg, &in, ms)
		s.recordEvent(Unhealthy, e.key, &in, "")
		s.replicateUnhealthy(reg)
		if s.detected != nil {
			s.detected(e.key, time.Duration(ms-reg.lastHeard())*time.Millisecond)
		}
		changed = true
	case elapsed > deleteAfter: // Options.Expire is off
		s.wheel.scheduleAt(reg, ms+exemptCheckMillis)
	default:
		s.wheel.scheduleFrom(reg, ms-elapsed)
	}
	e.mu.Unlock()
	return changed
}

// lastHeard returns the time of reg's last heartbeat or peer confirmation.
func (reg *registration) lastHeard() int64 { return max(reg.lastBeat.Load(), reg.confirmedAt()) }

// isExpiryDisabled reports whether a switch or metadata exempts reg from heartbeat checks. entry.mu
// must be held.
func (s *ephemeralService) isExpiryDisabled(reg *registration) bool {
	if !s.switches.load().Check {
		return true
	}
	if v, ok := reg.effective.Load().Metadata.Get(metaClientBeats); ok && isTruthy(v) {
		return true
	}
	if reg.entry.meta == nil {
		return false
	}
	v, _ := reg.entry.meta.Metadata.Get(metaClientBeats)
	return strings.EqualFold(v, "true")
}

// checkClient runs the scheduled check of c and notifies observers of any change.
func (s *ephemeralService) checkClient(c *client, second int64, now time.Time) {
	if !s.wheel.claim(&c.checkDue, second) {
		return
	}
	var keys []Key
	c.mu.Lock()
	switch {
	case c.orphaned.Load():
		keys = s.checkOrphan(c, lease.At(now))
	case !c.removed:
		keys = s.checkIdleClient(c, now)
	}
	c.mu.Unlock()
	if len(keys) > 0 {
		s.notify(c.id, keys...)
	}
}

// checkIdleClient removes an HTTP client that has been idle for too long, and returns the services
// that it published. Otherwise it schedules the next check. If another node owns c's instances, only
// its subscriptions expire here. c.mu must be held.
func (s *ephemeralService) checkIdleClient(c *client, now time.Time) []Key {
	since, owned := s.ownedSince(c)
	idle := s.clock.Since(max(s.leaseStart(c.lastActive.Load()), since))
	limit := max(s.clientExpired, mirrorTTL(c))
	// A client without instances expires sooner, but a subscriber gets at least the cache TTL.
	if len(c.regs) == 0 {
		limit = min(limit, idleClientTimeout)
		if len(c.subs) > 0 {
			limit = max(limit, s.switches.load().cacheTTL())
		}
	}
	if !owned && len(c.regs) > 0 { // the owner expires the instances; this node expires only subscriptions
		if idle > limit {
			s.unsubscribeAll(c)
		}
		if len(c.subs) > 0 {
			s.wheel.scheduleClient(c, lease.At(now)+limit.Milliseconds())
		}
		return nil
	}
	if idle <= limit {
		s.wheel.scheduleClient(c, max(c.lastActive.Load()+limit.Milliseconds(), lease.At(now)+1000))
		return nil
	}
	return s.removeClient(c, lease.At(now))
}

// removeClient removes c with its instances and subscriptions, and returns the services that it
// published. c.mu must be held.
func (s *ephemeralService) removeClient(c *client, now int64) []Key {
	keys := make([]Key, 0, len(c.regs))
	for len(c.regs) > 0 {
		reg := c.regs[len(c.regs)-1]
		if n := len(keys); n == 0 || keys[n-1] != reg.entry.key { // list the service of a batch only once
			keys = append(keys, reg.entry.key)
		}
		s.removeRegistration(c, reg, now)
		if c.connected {
			s.recordEvent(Disconnected, reg.entry.key, reg.reported, "")
			s.replicateWithdrawal(reg)
		} else {
			s.recordEvent(Expired, reg.entry.key, reg.reported, "")
			s.replicateExpiry(reg)
		}
	}
	s.unsubscribeAll(c)
	s.dropClient(c)
	return keys
}

// isTruthy reports whether Nacos's ConvertUtils parses s as true.
func isTruthy(s string) bool {
	switch strings.ToLower(s) {
	case "y", "yes", "on", "true", "t":
		return true
	}
	return false
}
