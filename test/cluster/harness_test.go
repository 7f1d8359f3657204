//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// requestTimeout is how long a workload client waits for a response before it tries another node,
// as the SDKs do. A slower response does not fail the test.
const requestTimeout = 3 * time.Second

// harness is a cluster under test: its nodes, the network between them, and a log of the injected
// faults.
type harness struct {
	t    *recorder
	rand *rand.Rand // used only by the goroutine that injects faults
	mesh *mesh

	firewall  *firewall     // nil if no packets are dropped
	pollPause time.Duration // extra delay between polls in waitUntil, to save CPU
	balanced  bool          // clients reach only the nodes that pass the readiness probe

	cluster       *server.Cluster
	block         uint32       // second byte of the nodes' addresses
	net           int          // third byte of the nodes' addresses
	smallDiskNode *node        // the node on a small disk; nil if none could be mounted
	used          int          // number of addresses allocated
	token         string       // the administrator's access token; empty before login
	crashes       atomic.Int32 // number of processes killed without a graceful shutdown

	mu    sync.Mutex // guards nodes
	nodes []*node
}

// node is a cluster member. It outlives restarts of its process.
type node struct {
	*server.Server

	number     int
	advertised string       // the host in the member list
	pid        atomic.Int32 // 0 while the node is not running
	readyPID   atomic.Int32 // the process that passed the last readiness probe, or 0
	startedPID atomic.Int32 // the last process that has been ready; see hasStarted
	phase      atomic.Int32 // counts the starts and stops that have begun
	client     *http.Client

	unresponsive atomic.Bool // the node is paused or has lost power
	disk         stallableDisk
}

// harnessCount counts the harnesses in this process. Each gets its own addresses, because a power
// loss drops every packet of an address.
var harnessCount atomic.Uint32

// newEmptyHarness returns a harness without nodes.
func newEmptyHarness(t *testing.T, seed uint64) *harness {
	t.Helper()
	need.Process(t)
	l := &harness{t: newRecorder(t, seed), rand: rand.New(rand.NewPCG(seed, 1))}
	t.Cleanup(l.saveLogs)
	l.block, l.net = 2+harnessCount.Add(1)%250, 2*(1+os.Getpid()%120)
	l.mesh = newMesh(t, l.pidOf)
	return l
}

// newHarness starts n nodes with a mesh between them.
func newHarness(t *testing.T, n int, seed uint64, o server.ClusterOptions) *harness {
	t.Helper()
	return newHarnessWithFirewall(t, nil, n, seed, o)
}

// newHarnessWithFirewall is like newHarness, but f can drop the nodes' packets.
func newHarnessWithFirewall(t *testing.T, f *firewall, n int, seed uint64, o server.ClusterOptions) *harness {
	t.Helper()
	l := newEmptyHarness(t, seed)
	l.firewall = f
	o.Hosts, o.Known = nil, nil
	for range n {
		known, host := l.allocateAddresses()
		o.Known, o.Hosts = append(o.Known, known), append(o.Hosts, host)
	}
	l.cluster = server.NewCluster(t, n, o)
	for i, s := range l.cluster.Nodes {
		x := l.add(s, o.Known[i], o.Hosts[i])
		if i == n-1 && n > 1 && mountSmallDisk(t, s.Dir) {
			l.smallDiskNode = x
		}
	}
	t.Cleanup(l.shutdown)
	for _, x := range l.all() {
		l.launch(x)
	}
	for _, x := range l.all() {
		x.WaitReady(wait.Limit)
	}
	l.waitUntil("each knows that all are up", func() string { return l.findIncompleteView(n) })
	l.logf("%d nodes are ready", n)
	return l
}

// findIncompleteView describes a node that does not yet see n members as up, or returns "". Until
// all do, two nodes may both consider themselves the owner of a service, and miss each other's
// writes.
func (l *harness) findIncompleteView(n int) string {
	for _, x := range l.running() {
		r := x.callPatiently(context.Background(), http.MethodGet, "/v1/core/cluster/nodes", nil, l.bearer()...)
		if up := strings.Count(r.body, `"state":"UP"`); n > 1 && up != n {
			return fmt.Sprintf("node %d sees %d: %s", x.number, up, r)
		}
	}
	return ""
}

// allocateAddresses returns a new node's advertised address and its listen address.
func (l *harness) allocateAddresses() (known, host string) {
	l.used++
	return fmt.Sprintf("127.%d.%d.%d", l.block, l.net, l.used), fmt.Sprintf("127.%d.%d.%d", l.block, l.net+1, l.used)
}

// add adds a server to the harness without starting it. A server that listens on its advertised
// address bypasses the mesh.
func (l *harness) add(s *server.Server, known, host string) *node {
	l.t.Helper()
	n := &node{Server: s, advertised: known, client: &http.Client{
		Transport: &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: 5 * time.Second},
	}}
	l.mu.Lock()
	n.number = len(l.nodes)
	l.nodes = append(l.nodes, n)
	l.mu.Unlock()
	if l.firewall != nil {
		s.Change(func(o *server.Options) { o.Group, o.Start = l.firewall.group(n.number), n.disk.start })
	}
	if known != host {
		l.proxyPeerPort(n, known, host)
	}
	return n
}

func (l *harness) proxyPeerPort(n *node, known, host string) {
	peer := n.Port - 1000
	l.mesh.proxy(n.number, fmt.Sprintf("%s:%d", known, peer), fmt.Sprintf("%s:%d", host, peer))
}

func (l *harness) all() []*node {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]*node(nil), l.nodes...)
}

// running returns the nodes whose process is running.
func (l *harness) running() []*node {
	var out []*node
	for _, n := range l.all() {
		if n.pid.Load() != 0 {
			out = append(out, n)
		}
	}
	return out
}

func (l *harness) pidOf(number int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if number >= len(l.nodes) {
		return 0
	}
	return int(l.nodes[number].pid.Load())
}

func (l *harness) launch(n *node) {
	l.t.Helper()
	n.phase.Add(1)
	n.Launch()
	n.pid.Store(int32(n.PID()))
}

// start launches a node and waits until it is ready.
func (l *harness) start(n *node) {
	l.t.Helper()
	l.launch(n)
	n.WaitReady(wait.Limit)
	l.logf("node %d is ready after %v", n.number, n.Ready.Round(time.Millisecond))
}

func (l *harness) kill(n *node) {
	l.logf("kill -9 node %d", n.number)
	n.phase.Add(1)
	n.pid.Store(0)
	n.Kill()
	l.crashes.Add(1)
	n.client.CloseIdleConnections()
}

func (l *harness) stop(n *node) {
	l.logf("stop node %d", n.number)
	n.phase.Add(1)
	n.Stop()
	n.pid.Store(0)
	n.client.CloseIdleConnections()
}

// bearer returns the administrator's Authorization header, or nil before login.
func (l *harness) bearer() []string {
	if l.token == "" {
		return nil
	}
	return []string{"Authorization", "Bearer " + l.token}
}

// console returns the headers of the administrator for the console API.
func (l *harness) console() []string { return append(l.bearer(), "X-Console", "1") }

// must sends a request as the administrator, and returns the body. It fails the test unless the
// request succeeds. A 503 is retried, because the cluster may still be recovering.
func (l *harness) must(n *node, method, path string, form url.Values) string {
	l.t.Helper()
	var r reply
	wait.True(l.t, method+" "+path+" gets a status other than 503", func() bool {
		r = n.callPatiently(context.Background(), method, path, form, l.console()...)
		return r.status != http.StatusServiceUnavailable
	})
	if !r.ok() {
		l.t.Fatalf("%s %s at node %d: %v", method, path, n.number, r)
	}
	return r.body
}

// memberAddr returns the node's address in the member list.
func (n *node) memberAddr() string { return fmt.Sprintf("%s:%d", n.advertised, n.Port) }

var leaderPattern = regexp.MustCompile(`"leader":\s*\\*"([0-9.]+):(\d+)`)

// leader waits for a Raft leader and returns it.
func (l *harness) leader() *node {
	l.t.Helper()
	var found *node
	l.waitUntil("there is a leader", func() string {
		up := l.running()
		r := up[l.rand.IntN(len(up))].call(context.Background(), http.MethodGet, "/v1/core/cluster/nodes", nil, l.bearer()...)
		m := leaderPattern.FindStringSubmatch(r.body)
		if m == nil {
			return r.String()
		}
		for _, n := range up {
			if m[1] == n.advertised && m[2] == strconv.Itoa(n.Port-1000) {
				found = n
				return ""
			}
		}
		return m[0] + " is none of the running nodes"
	})
	l.logf("node %d leads", found.number)
	return found
}

// shutdown heals the network and stops all nodes.
func (l *harness) shutdown() {
	l.mesh.heal()
	if l.firewall != nil {
		l.firewall.heal()
	}
	var wg sync.WaitGroup
	for _, n := range l.running() {
		wg.Go(func() { l.stop(n) })
	}
	wg.Wait()
}

// saveLogs saves the nodes' logs beside the record, if the test has failed.
func (l *harness) saveLogs() {
	if !l.t.Failed() {
		return
	}
	for _, n := range l.all() {
		_ = os.WriteFile(filepath.Join(l.t.dir, fmt.Sprintf("node-%d.log", n.number)), []byte(n.Log()), 0o600) // the test has already failed
	}
}

// logf adds a line to the record.
func (l *harness) logf(format string, args ...any) { l.t.record(fmt.Sprintf(format, args...)) }

// waitUntil polls holds until it returns "", and logs how long that took. A nonempty result
// explains why the condition does not hold yet.
func (l *harness) waitUntil(what string, holds func() string) {
	l.t.Helper()
	began, last := time.Now(), ""
	wait.Eventually(l.t, func() error {
		reason := holds()
		if reason == "" {
			return nil
		}
		last = ", at last because " + reason
		sleep(l.pollPause)
		return errors.New(what + ": " + reason)
	})
	l.logf("%s: after %v%s", what, time.Since(began).Round(10*time.Millisecond), last)
}

// sleep lets the workload run for d, usually during a fault. No check depends on what happens
// meanwhile.
func sleep(d time.Duration) { time.Sleep(d) }

func values(pairs ...string) url.Values {
	v := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		v.Set(pairs[i], pairs[i+1])
	}
	return v
}
