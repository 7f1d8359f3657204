//go:build linux

package nodetest_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"
)

// The bounds of service/naming/ephemeral_lease.go. They are repeated here so that raising one fails the test.
const (
	reconnectGrace  = 15 * time.Second
	resumeAllowance = 5 * time.Second
	// shutdownHold is distro.DefaultLost, and the interval at which it is checked.
	shutdownHold = 15*time.Second + 5*time.Second
	// unreachableHold is nacos.naming.client.expired.time, and the takeover allowance.
	unreachableHold = 3*time.Minute + 30*time.Second
	// staleWindow is how long after a pause or an isolation a closed connection gets a grace period.
	staleWindow = 10 * time.Second
	// sweepTime covers the rounding of a deadline to a second, and the wait for the next sweep.
	sweepTime = 2 * time.Second
	// clockTick is the part of each stall that always counts as listening time.
	clockTick = 250 * time.Millisecond
)

// leaseEffect selects the row of the lease table that applies during a fault.
type leaseEffect int

const (
	keepsLeases   leaseEffect = iota
	grantsGrace               // connections that close at the node may get reconnectGrace
	shutsDown                 // also, leases that depend on the node may be held for shutdownHold
	isUnreachable             // like shutsDown, for unreachableHold
)

// ending is a way in which a provider dies.
type ending struct {
	name    string
	timeout time.Duration // the time until a server without faults removes the instance
}

var (
	hungUp      = ending{"closed its connection", 0}
	fellSilent  = ending{"fell silent", 25*time.Second + sweepTime} // the idle timeout and a probe
	missedBeats = ending{"sent its last heartbeat", 30*time.Second + sweepTime}
)

type death struct {
	how  ending
	node int
	at   time.Time
}

// mortalService has the providers that die without deregistering.
const mortalService = "mortal"

// killProviders registers providers at a node and lets them die, regardless of faults.
func (s *simulation) killProviders(done <-chan struct{}, r *rand.Rand, node int) {
	var silent sync.WaitGroup
	defer silent.Wait()
	for i := node; pause(done, between(r, time.Second, 4*time.Second)); i++ {
		how := []ending{hungUp, fellSilent, missedBeats}[i%3]
		if how == missedBeats {
			ip := s.nextMortalIP() // a request that fails may still register it
			s.call(node, http.MethodPost, "/v1/ns/instance", "serviceName", mortalService, "ip", ip, "port", "80")
			s.reportDeath(ip, how, node)
			continue
		}
		c, ip := s.connectMortal(node)
		if c == nil {
			continue
		}
		if how == hungUp {
			time.Sleep(replicationTime)
			c.close()
		} else {
			silent.Go(func() { <-done; c.close() })
		}
		s.reportDeath(ip, how, node)
	}
}

func (s *simulation) nextMortalIP() string {
	n := s.mortals.Add(1)
	return fmt.Sprintf("10.50.%d.%d", n/250, n%250)
}

// connectMortal registers an instance over a connection that ignores probes. It returns nil if the
// node is unavailable.
func (s *simulation) connectMortal(node int) (c *sdk, ip string) {
	c, err := tryDial(s.t, s.lab, s.lab.Nodes[node], "naming")
	if err != nil {
		return nil, ""
	}
	c.header = map[string]string{"accessToken": s.admin}
	c.silent = true
	ip = s.nextMortalIP()
	c.succeeds("InstanceRequest", serviceRequest(mortalService, `"type":"registerInstance","instance":`+instanceJSON(ip)))
	return c, ip
}

func (s *simulation) reportDeath(ip string, how ending, node int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deaths[ip] = death{how, node, time.Now()}
}

// checkDeaths checks that a node's list has no instance whose lease has ended.
func (s *simulation) checkDeaths(node int, list string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, rest := range strings.Split(list, `"ip":"`)[1:] {
		ip, _, _ := strings.Cut(rest, `"`)
		d, dead := s.deaths[ip]
		if !dead {
			continue
		}
		s.deathsSeen[d.how] = true
		if end := s.leaseEnd(d, node); time.Now().After(end) {
			s.failf("node %d lists the instance %s, which %s at node %d at %s; its lease ended by %s",
				node, ip, d.how.name, d.node, d.at.Format(clockFormat), end.Format(clockFormat))
		}
	}
}

// leaseEnd returns when the observer must have removed a dead instance, given the faults so far.
// s.mu must be held.
func (s *simulation) leaseEnd(d death, observer int) time.Time {
	from, period := d.at, d.how.timeout
	for _, st := range s.history {
		healed := st.began.Add(st.duration)
		if st.leases == keepsLeases || st.began.After(s.afterListening(from, period)) || from.After(healed.Add(healTime+staleWindow)) {
			continue
		}
		if d.how != missedBeats && st.node == d.node {
			period = d.how.timeout + reconnectGrace + sweepTime
		}
		// Any node may own an HTTP instance. A connection depends only on its own node.
		if st.leases < shutsDown || (d.how != missedBeats && st.node != d.node && st.node != observer) {
			continue
		}
		held := healed.Add(healTime)
		if time.Now().Before(healed) {
			held = st.began.Add(map[leaseEffect]time.Duration{shutsDown: shutdownHold, isUnreachable: unreachableHold}[st.leases])
		}
		if held.After(from) {
			from = held
		}
	}
	return s.afterListening(from, period)
}

// afterListening returns when a period of listening time has passed and its result is replicated.
// s.mu must be held.
func (s *simulation) afterListening(from time.Time, period time.Duration) time.Time {
	end, allowance := from.Add(period+replicationTime), resumeAllowance
	for _, x := range s.stalls {
		if x.to.Before(from) || x.from.After(end) {
			continue
		}
		paused := max(x.to.Sub(x.from)-clockTick, 0)
		extra := min(paused, allowance)
		end, allowance = end.Add(paused+extra), allowance-extra
		if resumed := x.to.Add(clockTick); end.Before(resumed) { // nothing arrives during a stall
			end = resumed
		}
	}
	return end
}
