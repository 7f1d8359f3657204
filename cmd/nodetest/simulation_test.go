//go:build linux

package nodetest_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/schedule"
)

// The limits that docs/cluster.md promises.
const (
	// holdTime is the default of nacos.naming.client.expired.time, less the time between two pings.
	holdTime = 3*time.Minute - 2*time.Second
	// healTime is how soon after a fault all nodes must agree.
	healTime = 15 * time.Second
	// maxStaleness is how far a ready node may be behind, unless it is partitioned from all others.
	maxStaleness = 15 * time.Second
)

// simulation runs clients against one or three nodes while faults happen, and checks what they see.
type simulation struct {
	t       *testing.T
	lab     *nodetest.Lab
	admin   string        // access token
	latency time.Duration // delay of the links between nodes
	ending  atomic.Bool   // the clients are disconnecting

	hostRandom *rand.Rand   // used by the current host fault
	starting   atomic.Int32 // the node that was started last
	mortals    atomic.Int32 // number of addresses used in mortalService
	disks      [3]fakeDisk

	mu        sync.Mutex              // guards the following fields; never held during a request
	up        []*nodetest.Member      // a copy of each member that clients can reach
	current   *step                   // the fault that is active or healing; nil if there is none
	history   []*step                 // the faults that have begun
	canaryOut bool                    // the guard may have rolled the canary back, which removes it from the lists
	instances map[string]*expectation // by IP
	published []publication           // the acknowledged versions of the clock config, oldest first

	stalls     []interval       // of all nodes, oldest first
	resumes    [3]time.Time     // the end of each node's latest stall
	deaths     map[string]death // by IP
	deathsSeen map[ending]bool  // the kinds of dead providers that were ever listed
}

// TestSchedules runs seeded sequences of faults. It checks every push, and every node each second:
// no list omits a registered instance or has a deregistered one, and no ready node or listener has
// an old config. After each fault, all nodes must agree on a change set, a rollout step and a token
// revocation that were attempted during the fault. Providers keep dying, and each must disappear by
// the end of its lease, even while a fault continues.
func TestSchedules(t *testing.T) {
	schedule.Each(t, need.Size(5, 60), func(t *testing.T, seed uint64) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) { simulate(t, seed) })
	})
}

func simulate(t *testing.T, seed uint64) {
	t.Helper()
	random := func(stream int) *rand.Rand { return rand.New(rand.NewPCG(seed, uint64(stream))) }
	r := random(0)
	size, steps := drawSteps(r, seed)
	s := newSimulation(t, size, steps, time.Duration(r.IntN(2)*r.IntN(5))*time.Millisecond)
	s.hostRandom = random(1)
	if r.IntN(2) == 0 { // clock skew
		s.advanceClock(r, r.IntN(size))
	}

	done := make(chan struct{})
	var clients sync.WaitGroup
	defer clients.Wait()
	defer close(done)
	defer s.ending.Store(true)
	for i := range 6 {
		clients.Go(func() { s.provideOverGRPC(done, random(10+i), i) })
		clients.Go(func() { s.provideOverHTTP(done, random(20+i), i) })
	}
	for i := range s.up {
		clients.Go(func() { s.subscribe(done, i) })
		clients.Go(func() { s.listenOverGRPC(done, i) })
		clients.Go(func() { s.poll(done, i) })
		clients.Go(func() { s.killProviders(done, random(40+i), i) })
	}
	clients.Go(func() { s.listenOverHTTP(done, steps[0].node) })
	clients.Go(func() { s.publishClock(done, random(30)) })
	time.Sleep(2 * time.Second)
	s.startRollout()

	for i := 0; i < len(steps) && !t.Failed(); i++ {
		s.runStep(r, i+1, &steps[i])
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.deathsSeen[fellSilent] || !s.deathsSeen[missedBeats] {
		s.failf("the providers that die were never listed")
	}
}

func newSimulation(t *testing.T, size int, steps []step, latency time.Duration) *simulation {
	t.Helper()
	s := newStoppedSimulation(t, size, steps, latency)
	s.startAll()
	return s
}

func newStoppedSimulation(t *testing.T, size int, steps []step, latency time.Duration) *simulation {
	t.Helper()
	s := &simulation{
		t: t, latency: latency, up: make([]*nodetest.Member, size),
		instances: map[string]*expectation{}, deaths: map[string]death{}, deathsSeen: map[ending]bool{},
	}
	s.lab = nodetest.New(stallableTB{t, s}, size)
	s.mountDisks(steps)
	s.healNetwork()
	for i, m := range s.lab.Nodes {
		m.Tune(func(s *settings.Settings) {
			if size == 1 {
				s.Cluster.Standalone, s.Cluster.MemberList = true, nil
			}
			s.Auth.Enabled = settings.Yes
			if i == 0 { // every node with the password would hash it
				s.Auth.AdminPassword = "the-first-one"
			}
		})
	}
	return s
}

// startAll starts the nodes, and logs the administrator in.
func (s *simulation) startAll() {
	s.t.Helper()
	for i := range s.lab.Nodes {
		s.start(i)
	}
	s.lab.Ready()
	s.admin = login(s.t, s.lab.Nodes[0], "nacos", "the-first-one")
}

// runStep injects a fault while an operator makes changes, heals it, and checks the changes.
func (s *simulation) runStep(r *rand.Rand, round int, st *step) {
	changes := []change{s.changeSet(round), s.rolloutStep(round, st), s.revocation(round)}
	retire, disconnect := s.connectRetiringProvider(round, st.node)
	defer disconnect()
	time.Sleep(time.Second + time.Duration(r.Int64N(int64(5*time.Second))))

	s.t.Logf("%s: %s of node %d for %v", clock(), st.name, st.node, st.duration)
	s.beginFault(st)
	var operator sync.WaitGroup
	acknowledged := make([]bool, len(changes))
	for i, c := range changes {
		node, delay := r.IntN(len(s.up)), time.Duration(r.Int64N(int64(st.duration)))
		if r.IntN(3) == 0 { // let the fault interrupt the change
			delay = 0
		}
		operator.Go(func() {
			time.Sleep(delay)
			acknowledged[i] = c.attempt(node)
		})
	}
	via := (st.node + 1 + r.IntN(2)) % len(s.up)
	operator.Go(func() { retire(via) })
	time.Sleep(time.Duration(r.Int64N(int64(4*s.latency + 1))))

	heal := st.inject(s, st.node)
	time.Sleep(st.duration)
	heal()
	time.Sleep(healTime)
	s.endFault()
	operator.Wait()
	for i, c := range changes {
		s.checkChange(c, acknowledged[i])
	}
	time.Sleep(2 * time.Second) // the pollers check the instances that changed during the fault
}

const clockFormat = "04:05.000"

func clock() string { return time.Now().Format(clockFormat) }

// failf reports the first violation only, because later ones usually follow from it.
func (s *simulation) failf(format string, args ...any) {
	if !s.t.Failed() && !s.ending.Load() {
		s.t.Errorf("%s: violation: %s", clock(), fmt.Sprintf(format, args...))
	}
}

func (s *simulation) start(i int) {
	s.starting.Store(int32(i))
	s.lab.Nodes[i].Start()
	s.setReachable(i, true)
}

func (s *simulation) setReachable(i int, up bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.up[i] = nil
	if up {
		s.up[i] = new(*s.lab.Nodes[i])
	}
}

// call sends an administrator's HTTP request to a node. The status is 0 if the node is down.
func (s *simulation) call(node int, method, path string, pairs ...string) (int, string) {
	return s.callAs(s.admin, node, method, path, pairs...)
}

func (s *simulation) callAs(token string, node int, method, path string, pairs ...string) (int, string) {
	running := func() *nodetest.Member {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.up[node]
	}
	s.awaitResume(node)
	m := running()
	if m == nil {
		return 0, ""
	}
	status, body := m.Call(method, path, query(pairs...), "accessToken", token, "X-Console", "1")
	if running() != m { // the node went down before it sent the response
		return 0, ""
	}
	return status, body
}

// poll checks the instance lists and the clock config of a node every second.
func (s *simulation) poll(done <-chan struct{}, node int) {
	for pause(done, time.Second) {
		if status, list := s.call(node, http.MethodGet, "/v1/ns/instance/list", "serviceName", "x", "healthyOnly", "true"); status == http.StatusOK {
			s.checkList("the list", node, list)
		}
		if status, list := s.call(node, http.MethodGet, "/v1/ns/instance/list", "serviceName", mortalService); status == http.StatusOK {
			s.checkDeaths(node, list)
		}
		if status, _ := s.call(node, http.MethodGet, "/v1/console/health/readiness"); status != http.StatusOK {
			continue
		}
		if version, ok := s.readClock(node); ok {
			s.checkClock("a ready node", node, version, maxStaleness)
		}
	}
}
