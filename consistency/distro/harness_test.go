package distro_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type testCluster struct {
	tb    testing.TB
	net   *peertest.Network
	cred  peer.Credentials
	size  int
	nodes []*node

	withSnapshots []int // the nodes that support snapshots from their next start
}

// node simulates a server process. It loses its state when it stops.
type node struct {
	cluster *testCluster
	i       int
	peer    *peer.Node
	members *cluster.Membership
	syncer  *distro.Syncer
	ring    *distro.Ring
	store   *testStore
	up      atomic.Bool // the initial load has finished
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	sweptAt time.Time
}

func addr(i int) string { return fmt.Sprintf("10.0.0.%d:8848", i) }
func host(i int) string { return fmt.Sprintf("10.0.0.%d:7848", i) }

func newTestCluster(tb testing.TB, size int) *testCluster {
	tb.Helper()
	c, err := peer.SharedSecret("distro test")
	if err != nil {
		tb.Fatal(err)
	}
	l := &testCluster{tb: tb, net: peertest.NewNetwork(), cred: c, size: size, nodes: make([]*node, size)}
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

// waitReady waits until every node sees all nodes as up.
func (c *testCluster) waitReady() {
	c.tb.Helper()
	all := make([]*cluster.Membership, 0, len(c.nodes))
	for _, n := range c.nodes {
		all = append(all, n.members)
	}
	faketime.Meet(c.tb, all...)
}

func (c *testCluster) start(i int) *node {
	c.tb.Helper()
	log := slog.New(slog.DiscardHandler)
	p, err := peer.New(peer.Options{
		Self: peer.Ident{ID: fmt.Sprintf("id%d", i), Member: addr(i)}, Listen: host(i), Credentials: c.cred,
		Transport: c.net.Host(host(i)), Logger: log,
	})
	if err != nil {
		c.tb.Fatal(err)
	}
	list := cluster.Static{}
	for j := range c.size {
		list = append(list, addr(j))
	}
	m, err := cluster.New(cluster.Options{
		ID: fmt.Sprintf("id%d", i), Self: addr(i), Peer: p, Source: list, Logger: log,
		Meta: func() cluster.Meta { return cluster.Meta{} },
	})
	if err != nil {
		c.tb.Fatal(err)
	}
	n := &node{cluster: c, i: i, peer: p, members: m, store: newTestStore()}
	o := distro.Options{Peer: p, Members: m, Store: n.store, Logger: log, Subjects: n.store}
	if slices.Contains(c.withSnapshots, i) {
		o.Snapshots = emptySnapshots{}
	}
	if n.syncer, err = distro.New(o); err != nil {
		c.tb.Fatal(err)
	}
	n.ring = distro.NewRing(m)
	peer.Handle(p, rpcWrite, func(_ context.Context, w write) (bool, error) { return n.applyLocally(w), nil })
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
	n.wg.Go(func() { n.runSweeper(ctx) })
	n.wg.Go(func() {
		if n.syncer.WarmUp(ctx) == nil {
			m.SetState(cluster.Up)
			n.up.Store(true)
		}
	})
	return n
}

// stop simulates a crash.
func (n *node) stop() {
	n.up.Store(false)
	n.cancel()
	n.wg.Wait()
}

// restart crashes node i, and starts it again without state after the given downtime.
func (c *testCluster) restart(i int, down time.Duration) {
	c.nodes[i].stop()
	time.Sleep(down)
	c.nodes[i] = c.start(i)
}

// list returns the node's sorted instance IDs, with "!" appended to unhealthy ones.
func (n *node) list() string {
	var out []string
	for id, x := range n.store.snapshot() {
		if !x.healthy {
			id += "!"
		}
		out = append(out, id)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// waitForList waits until every node lists want, and returns the elapsed time. It fails the test
// after within.
func (c *testCluster) waitForList(want string, within time.Duration) time.Duration {
	c.tb.Helper()
	began := time.Now()
	for {
		ok := true
		for _, n := range c.nodes {
			ok = ok && n.list() == want
		}
		if ok {
			return time.Since(began)
		}
		if time.Since(began) > within {
			for _, n := range c.nodes {
				c.tb.Logf("%s: %s; sees %v", addr(n.i), n.list(), n.members.View().Alive())
			}
			c.tb.Fatalf("after %v not all list %q", within, want)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// request sends a client request to node i.
func (c *testCluster) request(i int, op, id string) bool {
	c.tb.Helper()
	ok, err := c.nodes[i].handle(c.tb.Context(), write{Op: op, ID: id, Value: "v"})
	if err != nil {
		c.tb.Fatalf("%s %s at %d: %v", op, id, i, err)
	}
	return ok
}

// idOwnedBy returns an ID that node i currently owns.
func (c *testCluster) idOwnedBy(i int) string {
	for k := range 10_000 {
		id := fmt.Sprintf("1.1.1.%d:80", k)
		if distro.Owner(c.nodes[i].members.View(), id) == addr(i) {
			return id
		}
	}
	c.tb.Fatalf("node %d owns nothing among %v", i, c.nodes[i].members.View().Alive())
	return ""
}
