package naming

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/service"
)

// An ephemeral registration is listed until it is deregistered, is replaced, or its lease ends. An
// open connection, a heartbeat or the owner's digest renews the lease. Once the renewals stop, their
// cause selects the grace period, which no other client can extend:
//
//	cause                              grace period
//	no heartbeat                       the instance's timeouts
//	connection closed                  none, once a mass disconnect is ruled out
//	redirect, a close just after a     reconnectGrace of the client's instances
//	  reconnect, or at a node that
//	  was just paused or isolated
//	mass disconnect, restart           reconnectGrace of the client's instances plus all affected connections
//	connection's node shut down        distro.DefaultLost
//	connection's node unreachable      Options.ClientExpired
//
// All periods are listening time, which excludes the time in which this node was paused. See leaseAge
// for their upper bound. Package distro applies the last two rows. A client whose connection is gone
// while its lease runs is an orphan.
const (
	// minReconnectGrace is how long SDKs may need to reconnect and register again. They wait up to
	// 5 s between connection attempts, and check for pending registrations every 3 s.
	minReconnectGrace = 15 * time.Second
	gracePerThousand  = 15 * time.Second
	maxReconnectGrace = 90 * time.Second
	// slowSDKAllowance is added for the Python SDK, which checks for pending registrations every 30 s.
	slowSDKAllowance = 30 * time.Second

	// resumeAllowance is how long clients and peers need to find a node again after its pause.
	resumeAllowance = 5 * time.Second
	// takeoverAllowance is how long the nodes need to detect a failure and agree on new owners.
	takeoverAllowance = 30 * time.Second
)

// reconnectGrace returns the time that the given number of connections and instances get to return.
func reconnectGrace(count int) time.Duration {
	return min(minReconnectGrace+time.Duration(count/1000)*gracePerThousand, maxReconnectGrace)
}

// allowance returns the extra time that c gets to register again. c.mu must be held.
func (c *client) allowance() time.Duration {
	if c.slowSDK {
		return slowSDKAllowance
	}
	return 0
}

// leaseAge returns how much of its grace period a lease has used since it was renewed. Until
// divertedUntil, renewals may have gone to another node, so that time does not count. After a pause of
// this node, up to resumeAllowance does not count either. Both exceptions are limited, so that every
// lease ends.
func (s *ephemeralService) leaseAge(renewed, divertedUntil int64) time.Duration {
	start := max(renewed, divertedUntil)
	elapsed := time.Duration(lease.Now()-start) * time.Millisecond
	listened := s.clock.Since(start)
	paused := elapsed - listened
	maxDiversion := s.clientExpired + takeoverAllowance
	age := max(listened, s.clock.Since(renewed)-maxDiversion)
	return age - min(paused, resumeAllowance)
}

// orphanState is the node's state for orphans. Each orphan has its own lease.
type orphanState struct {
	restoreFailed atomic.Bool  // the previous run's instances could not be restored
	restoredAt    atomic.Int64 // when a cluster node completed its initial load, or 0
	readySince    int64        // when clients could first reconnect to this node, or 0; used only by Run
	disconnects   disconnectTracker
	removing      sync.Mutex // serializes the removal of large clients; acquired before client.mu
}

// markOrphaned starts the grace period of c, if its connection belonged to this node and is not
// open. crowd is the number of connections that were lost with it. c.mu must be held.
func (r *Registry) markOrphaned(c *client, crowd int) {
	if local := c.homeNode == "" || (r.replicas != nil && c.homeNode == r.replicas.self); !local || c.open {
		return
	}
	if !c.orphaned.Swap(true) {
		r.orphanCount.Add(1)
	}
	c.graceSeconds = uint8(reconnectGrace(crowd + len(c.regs)).Seconds())
	c.lastActive.Store(lease.Now())
	r.wheel.scheduleClient(c, lease.Now())
}

// checkOrphan removes c if its lease has ended, and returns the services that it published.
// Otherwise it schedules the next check. A restored lease does not end before clients can reconnect
// to this node. c.mu must be held.
func (s *ephemeralService) checkOrphan(c *client, now int64) []Key {
	left := time.Duration(c.graceSeconds)*time.Second + c.allowance() - s.leaseAge(c.lastActive.Load(), s.reconnectsHiddenUntil())
	isReady := s.orphans.readySince != 0
	if left < 0 && (isReady || !s.isRestored(c.lastActive.Load())) {
		return s.removeClient(c, now)
	}
	// Checks run once per sweepInterval, so schedule one sweep early. A time in the past means the next sweep.
	s.wheel.scheduleClient(c, now+(left-sweepInterval).Milliseconds())
	return nil
}

// isRestored reports whether a lease was last renewed before this cluster node could serve clients.
func (s *ephemeralService) isRestored(renewed int64) bool {
	if s.replicas == nil {
		return false
	}
	restoredAt := s.orphans.restoredAt.Load()
	if renewed <= restoredAt {
		return true
	}
	isStillLoading := restoredAt == 0 && s.orphans.readySince == 0
	return isStillLoading
}

// leaseStart returns the time from which a lease runs. A restored lease waits for checkStartup.
func (s *ephemeralService) leaseStart(renewed int64) int64 {
	if !s.isRestored(renewed) {
		return renewed
	}
	return max(renewed, cmp.Or(s.orphans.readySince, lease.Now()))
}

// canClientsReturn reports whether providers can reach this node. Not every node is behind a load
// balancer, so the wait for the readiness probe is limited to Options.ClientExpired.
func (s *ephemeralService) canClientsReturn() bool {
	r := s.replicas
	return s.Ready() && (r == nil || r.Reachable == nil || r.Reachable() || s.clock.Since(s.servingSince) >= s.clientExpired)
}

// checkStartup starts the restored leases once their clients can return.
//
// If the previous run's instances could not be restored, Known returns errors for empty services. After
// clients have had minReconnectGrace to register again, checkStartup ends these errors, and notifies
// the subscribers of services that are still empty.
func (s *ephemeralService) checkStartup() {
	switch o := &s.orphans; {
	case o.readySince == 0 && s.canClientsReturn():
		o.readySince = lease.Now()
		crowd := int(s.orphanCount.Load())
		s.eachClient(func(c *client) {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.orphaned.Load() {
				s.markOrphaned(c, crowd)
			}
		})
	case o.readySince != 0 && o.restoreFailed.Load() && s.leaseAge(o.readySince, s.reconnectsHiddenUntil()) > minReconnectGrace:
		o.restoreFailed.Store(false)
		s.eachEntry(func(e *entry) {
			e.mu.Lock()
			empty := len(e.regs) == 0 && len(e.subs) > 0
			e.mu.Unlock()
			if empty {
				s.notify("", e.key)
			}
		})
	}
}

func (s *ephemeralService) Known(k Key) error {
	if !s.orphans.restoreFailed.Load() {
		return nil
	}
	if v := s.View(k); len(v.Instances) > 0 || (v.Exists && !v.Ephemeral) {
		return nil
	}
	return service.Errorf(service.Unavailable, "the server has just started and is still waiting for instances of %s to register; try again in a few seconds", k.Grouped())
}
