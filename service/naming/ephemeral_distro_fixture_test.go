package naming_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	members "github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// testCluster is a cluster of registries in one process.
type testCluster struct {
	tb    testing.TB
	net   *peertest.Network
	cred  peer.Credentials
	dir   string // holds the checkpoint files
	nodes []*node

	swap sync.Mutex // guards nodes against reads from other goroutines
}

// node is one run of a server. Its in-memory state is lost when it stops.
type node struct {
	lab           *testCluster
	i             int
	peer          *peer.Node
	members       *members.Membership
	syncer        *distro.Syncer
	s             *naming.Service
	up            atomic.Bool // the initial load has finished
	notifications atomic.Int64
	changed       chan struct{}          // signaled on each change; capacity 1
	watch         atomic.Pointer[func()] // called on each change
	cancel        context.CancelFunc
	wg            sync.WaitGroup
}

func addr(i int) string   { return fmt.Sprintf("10.0.0.%d:8848", i) }
func peerAt(i int) string { return fmt.Sprintf("10.0.0.%d:7848", i) }

func newTestCluster(tb testing.TB, size int) *testCluster {
	tb.Helper()
	c, err := peer.SharedSecret("naming test")
	if err != nil {
		tb.Fatal(err)
	}
	l := &testCluster{tb: tb, net: peertest.NewNetwork(), cred: c, dir: tb.TempDir(), nodes: make([]*node, size)}
	for i := range size {
		l.nodes[i] = l.start(i)
	}
	tb.Cleanup(func() {
		for _, n := range l.nodes {
			n.stop()
		}
	})
	l.waitReady()
	return l
}

// waitReady waits until all nodes are up and see each other.
func (c *testCluster) waitReady() {
	c.tb.Helper()
	all := make([]*members.Membership, 0, len(c.nodes))
	for _, n := range c.nodes {
		all = append(all, n.members)
	}
	faketime.Meet(c.tb, all...)
}

func (c *testCluster) start(i int) *node {
	c.tb.Helper()
	log := slog.New(slog.DiscardHandler)
	id := fmt.Sprintf("id%d", i)
	p, err := peer.New(peer.Options{
		Self: peer.Ident{ID: id, Member: addr(i)}, Listen: peerAt(i), Credentials: c.cred,
		Transport: c.net.Host(peerAt(i)), Logger: log,
	})
	if err != nil {
		c.tb.Fatal(err)
	}
	list := members.Static{}
	for j := range c.nodes {
		list = append(list, addr(j))
	}
	m, err := members.New(members.Options{
		ID: id, Self: addr(i), Peer: p, Source: list, Logger: log,
		Meta: func() members.Meta { return members.Meta{} },
	})
	if err != nil {
		c.tb.Fatal(err)
	}
	n := &node{lab: c, i: i, peer: p, members: m, changed: make(chan struct{}, 1)}
	if n.s, err = naming.New(naming.Options{Expire: true, Log: log}); err != nil {
		c.tb.Fatal(err)
	}
	memory := n.s.Remember(filepath.Join(c.dir, id), false)
	o := n.s.DistroOptions(distro.Options{Peer: p, Members: m, Logger: log, Recall: memory.Rejoin})
	if n.syncer, err = distro.New(o); err != nil {
		c.tb.Fatal(err)
	}
	n.s.Replicate(naming.Spread{Syncer: n.syncer, Ring: distro.NewRing(m), Members: m, Peer: p, Outdated: stallRequest})
	n.s.ServePeers(peers.New(addr(i), m, p))
	n.s.Observe(func(string, []naming.Key) {
		n.notifications.Add(1)
		if fn := n.watch.Load(); fn != nil {
			(*fn)()
		}
		select {
		case n.changed <- struct{}{}:
		default:
		}
	})
	peer.Handle(p, callRequest, func(ctx context.Context, r request) (string, error) { return n.handle(ctx, r) })
	if _, err := p.Listen(c.tb.Context()); err != nil {
		c.tb.Fatal(err)
	}
	if err := m.Load(c.tb.Context()); err != nil {
		c.tb.Fatal(err)
	}
	var ctx context.Context
	ctx, n.cancel = context.WithCancel(context.WithoutCancel(c.tb.Context()))
	n.wg.Go(func() { _ = p.Run(ctx) })
	n.wg.Go(func() { _ = m.Run(ctx) })
	n.wg.Go(func() { _ = n.syncer.Run(ctx) })
	n.wg.Go(func() { _ = n.s.Run(ctx) })
	n.wg.Go(func() {
		if n.syncer.WarmUp(ctx) == nil {
			m.SetState(members.Up)
			n.up.Store(true)
			_ = memory.Run(ctx)
		}
	})
	return n
}

// stop simulates killing the process.
func (n *node) stop() {
	n.up.Store(false)
	n.cancel()
	n.wg.Wait()
}

// restart kills node i and starts it again after the given downtime.
func (c *testCluster) restart(i int, down time.Duration) {
	c.nodes[i].stop()
	time.Sleep(down)
	c.startAgain(i)
}

// startAgain starts node i, which must be stopped.
func (c *testCluster) startAgain(i int) {
	c.tb.Helper()
	n := c.start(i)
	c.swap.Lock()
	defer c.swap.Unlock()
	c.nodes[i] = n
}

// node returns the current node i. It is safe to call from any goroutine.
func (c *testCluster) node(i int) *node {
	c.swap.Lock()
	defer c.swap.Unlock()
	return c.nodes[i]
}

// request is a simulated client request.
type request struct {
	Op, Service, IP string
	Port            uint16
	Metadata        string
}

const callRequest = "test.request"

// route dispatches a client request as the middleware does. It handles the request locally on the
// owner, or on a replica for a heartbeat, and forwards it to the owner otherwise.
func (n *node) route(ctx context.Context, r request) (string, error) {
	v := n.members.View()
	tag := naming.Address(r.IP, r.Port)
	if distro.Responsible(v, tag) || (r.Op == "beat" && n.s.Answers(keyOf(r.Service), r.IP, r.Port)) {
		return n.handle(ctx, r)
	}
	m, ok := v.Member(distro.Owner(v, tag))
	if !ok {
		return "", peer.ErrUnreachable
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return peer.Call[request, string](ctx, n.peer, m.PeerAddr(), callRequest, r)
}

func (n *node) handle(ctx context.Context, r request) (string, error) {
	switch r.Op {
	case "put":
		return "", n.s.Register(ctx, reg(r.Service, r.IP, r.Port, meta(r.Metadata)))
	case "del":
		return "", n.s.Deregister(ctx, reg(r.Service, r.IP, r.Port))
	default:
		b, err := n.s.Beat(ctx, &naming.Beat{Key: keyOf(r.Service), IP: r.IP, Port: r.Port})
		return string(b), err
	}
}

// send sends a request to node i and fails the test on error.
func (c *testCluster) send(i int, op, name, ip string) string {
	c.tb.Helper()
	out, err := c.nodes[i].route(c.tb.Context(), request{Op: op, Service: name, IP: ip, Port: 80})
	if err != nil {
		c.tb.Fatalf("%s %s %s at %d: %v", op, name, ip, i, err)
	}
	return out
}

// list returns the IPs that the node lists for a service. Unhealthy instances end in "!".
func (n *node) list(name string) string {
	var out []string
	for _, in := range n.s.View(keyOf(name)).Instances {
		s := in.IP
		if !in.Healthy {
			s += "!"
		}
		out = append(out, s)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// waitForList waits until every node lists want and returns the time taken. It fails the test after
// within.
func (c *testCluster) waitForList(name, want string, within time.Duration) time.Duration {
	c.tb.Helper()
	began := time.Now()
	for {
		ok := true
		for _, n := range c.nodes {
			ok = ok && n.list(name) == want
		}
		if ok {
			return time.Since(began)
		}
		if time.Since(began) > within {
			for _, n := range c.nodes {
				c.tb.Logf("%s: %s; sees %v", addr(n.i), n.list(name), n.members.View().Alive())
			}
			c.tb.Fatalf("after %v not all list %q", within, want)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// ownedBy returns an IP that node i owns while all nodes are alive.
func (c *testCluster) ownedBy(i int) string {
	for k := range 10_000 {
		ip := fmt.Sprintf("1.1.%d.%d", k/256, k%256)
		if distro.Owner(c.nodes[i].members.View(), naming.Address(ip, 80)) == addr(i) {
			return ip
		}
	}
	c.tb.Fatalf("node %d owns nothing among %v", i, c.nodes[i].members.View().Alive())
	return ""
}

// startHeartbeats sends a heartbeat to node i() every 5 s until stop is called. It registers the
// instance whenever the node reports it as unknown.
func (c *testCluster) startHeartbeats(i func() int, name, ip string) (stop func()) {
	ctx, cancel := context.WithCancel(c.tb.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			n := c.node(i())
			r := request{Op: "beat", Service: name, IP: ip, Port: 80}
			if out, err := n.route(ctx, r); err == nil && !strings.Contains(out, "10200") {
				r.Op = "put"
				_, _ = n.route(ctx, r)
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(5 * time.Second):
			}
		}
	}()
	return func() { cancel(); <-done }
}
