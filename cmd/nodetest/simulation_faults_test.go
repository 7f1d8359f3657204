//go:build linux

package nodetest_test

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/test/support/damage"
)

// fault is a failure of one node. inject causes it, and returns a function that repairs it.
type fault struct {
	name   string
	effect effect
	leases leaseEffect
	inject func(s *simulation, node int) (heal func())
}

// effect describes which guarantees a fault suspends until it has healed.
type effect int

const (
	// noEffect suspends no guarantee.
	noEffect effect = iota
	// delaysReplication means that registrations and deregistrations may replicate late.
	delaysReplication
	// isolatesNode extends delaysReplication: the node keeps running without peers or clients. When
	// it returns, its configs are stale, and after holdTime it lacks the other nodes' instances.
	isolatesNode
	// partitionsNode is like isolatesNode, but the node retains its clients. After holdTime, the
	// other nodes lack its instances too.
	partitionsNode
)

// step is one fault in a schedule.
type step struct {
	fault

	node     int
	duration time.Duration
	began    time.Time
}

func (st *step) outlastsHold() bool { return st.effect >= isolatesNode && st.duration >= holdTime }

// drawSteps returns the number of nodes and a schedule of two faults. Every fifth seed has a
// standalone server. Consecutive seeds have different kinds, so the first ten cover all of them.
func drawSteps(r *rand.Rand, seed uint64) (size int, steps []step) {
	pick := func(from []fault, n uint64) step { return step{fault: from[n%uint64(len(from))]} }
	switch n := seed - seed/5; {
	case seed%5 == 0:
		size, steps = 1, []step{pick(hostFaults, seed/5), pick(hostFaults, seed/5+2+seed/20)}
	case n%7 < uint64(len(hostFaults)):
		size, steps = 3, []step{pick(faults, n), pick(hostFaults, n%7)}
	default:
		size, steps = 3, []step{pick(faults, n), pick(faults, r.Uint64())}
		if seed <= 10 { // these seeds have only eight clusters, so their second faults cover the remaining kinds
			steps[1] = pick(faults, n+5)
		}
	}
	r.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	for i := range steps {
		st := &steps[i]
		st.node, st.duration = r.IntN(size), drawDuration(r)
		if st.leases == grantsGrace && st.name != drainFault && st.name != fullDisk && st.name != stalledDisk { // leases must end while the fault repeats
			st.duration = min(max(st.duration, 45*time.Second), 4*time.Minute)
		}
		if st.name == stalledDisk && seed <= 10 { // long enough to be detected
			st.duration = max(st.duration, 45*time.Second)
		}
	}
	return size, steps
}

// drawDuration favors short faults, because a simulated minute costs as much CPU as several of them.
func drawDuration(r *rand.Rand) time.Duration {
	switch n := r.IntN(100); {
	case n < 1:
		return 10 * time.Minute
	case n < 5:
		return 4 * time.Minute
	case n < 11:
		return 2 * time.Minute
	default:
		return time.Duration([]int{1, 4, 10, 20, 45}[r.IntN(5)]) * time.Second
	}
}

const (
	fullDisk    = "full disk"
	stalledDisk = "stalled disk"
	drainFault  = "drain"
)

var faults = []fault{
	{"partition", partitionsNode, isUnreachable, func(s *simulation, i int) func() {
		isolate(s.lab, s.lab.Nodes[i])
		return s.healNetwork
	}},
	{"one-way partition", partitionsNode, isUnreachable, func(s *simulation, i int) func() {
		for _, other := range s.lab.Nodes {
			s.lab.Net.Cut(s.lab.Nodes[i].PeerAddr(), other.PeerAddr())
		}
		return s.healNetwork
	}},
	{"broken link", delaysReplication, isUnreachable, func(s *simulation, i int) func() {
		s.lab.Net.Part(s.lab.Nodes[i].PeerAddr(), s.lab.Nodes[(i+1)%3].PeerAddr())
		return s.healNetwork
	}},
	// A synctest bubble cannot stop the timers of one node, so this is a pause as its peers and
	// clients see it. The tests in test/cluster send SIGSTOP to real processes.
	{"pause", isolatesNode, isUnreachable, func(s *simulation, i int) func() {
		s.unplug(i)
		return func() {
			s.healNetwork()
			s.setReachable(i, true)
		}
	}},
	{"power loss", delaysReplication, isUnreachable, func(s *simulation, i int) func() {
		s.unplug(i)
		s.lab.Nodes[i].Stop()
		return func() {
			s.healNetwork()
			s.start(i)
		}
	}},
	{"restart", noEffect, shutsDown, func(s *simulation, i int) func() {
		s.setReachable(i, false)
		s.lab.Nodes[i].Stop()
		return func() { s.start(i) }
	}},
	{drainFault, noEffect, grantsGrace, func(s *simulation, i int) func() {
		drain := func(method string) {
			if status, body := s.call(i, method, "/v3/admin/core/drain"); status != http.StatusOK {
				s.failf("%s drain: %d %s", method, status, body)
			}
		}
		drain(http.MethodPut)
		return func() { drain(http.MethodDelete) }
	}},
	// A node with a full disk redirects its clients, as in a drain.
	{fullDisk, noEffect, grantsGrace, func(s *simulation, i int) func() { return fillDisk(s.t, s.lab.Nodes[i]) }},
	{stalledDisk, noEffect, grantsGrace, (*simulation).stallDisk},
	{"damaged file", delaysReplication, isUnreachable, func(s *simulation, i int) func() {
		description, apply := damage.Plan(s.lab.Nodes[i].Dir(), s.hostRandom)
		s.unplug(i)
		s.lab.Nodes[i].Stop()
		s.t.Log(description)
		if apply() != nil {
			s.failf("failed to %s", description)
		}
		return func() {
			s.healNetwork()
			s.start(i)
		}
	}},
}

// unplug holds back all traffic of a node, without closing a connection.
func (s *simulation) unplug(i int) {
	s.setReachable(i, false)
	s.holdTraffic(i)
}

func (s *simulation) holdTraffic(i int) {
	m := s.lab.Nodes[i]
	for _, other := range s.lab.Nodes {
		s.lab.Net.Isolate(m.PeerAddr(), other.PeerAddr())
	}
	s.lab.Net.Isolate(clientHost, grpcAddr(m), m.Addr())
}

func (s *simulation) healNetwork() {
	s.lab.Net.HealAll()
	for _, from := range s.lab.Nodes {
		for _, to := range s.lab.Nodes {
			s.lab.Net.Delay(from.PeerAddr(), to.PeerAddr(), s.latency)
		}
	}
}

// mountDisks gives a small disk to each node whose disk will be filled.
func (s *simulation) mountDisks(steps []step) {
	for i, m := range s.lab.Nodes {
		if slices.ContainsFunc(steps, func(st step) bool { return st.node == i && st.name == fullDisk }) {
			mountSmallDisk(s.t, m)
		}
	}
}
