package raftlog_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testCluster is an in-process cluster.
type testCluster struct {
	unresolved atomic.Value // the address that no node can dial, if any

	tb    testing.TB
	net   *peertest.Network
	cred  peer.Credentials
	dir   string
	nodes []*node
	tune  func(i int, o *raftlog.Options, m *cluster.Options)
}

// node is a cluster member. Its disk and directory survive a restart.
type node struct {
	*raftlog.Node // nil while the node is down

	live        atomic.Pointer[raftlog.Node] // the same Node, for concurrent clients
	cluster     *testCluster
	i           int
	id          string
	dir         string
	disk        *disk
	withoutRaft bool // runs the membership, but not Raft
	members     *cluster.Membership
	peer        *peer.Node
	cancel      context.CancelFunc
	done        chan struct{}
	err         error // the result of Run; read only after done is closed

	mu    sync.Mutex // guards the following field
	fatal error
}

func addr(i int) string { return fmt.Sprintf("10.0.0.%d:8848", i) }
func host(i int) string { return fmt.Sprintf("10.0.0.%d:7848", i) }

func newTestCluster(tb testing.TB, size int, tune func(i int, o *raftlog.Options, m *cluster.Options)) *testCluster {
	tb.Helper()
	c, err := peer.SharedSecret("raftlog test")
	if err != nil {
		tb.Fatal(err)
	}
	l := &testCluster{tb: tb, net: peertest.NewNetwork(), cred: c, dir: tb.TempDir(), tune: tune}
	for i := range size {
		l.nodes = append(l.nodes, l.newNode(i, fmt.Sprintf("id%d", i)))
	}
	tb.Cleanup(l.close)
	return l
}

func (c *testCluster) newNode(i int, id string) *node {
	return &node{cluster: c, i: i, id: id, dir: filepath.Join(c.dir, id), disk: newDisk()}
}

func (c *testCluster) close() {
	for _, n := range c.nodes {
		if n.Node != nil {
			n.stop()
		}
	}
}

func (c *testCluster) addrs() []string {
	var out []string
	for _, n := range c.nodes {
		out = append(out, addr(n.i))
	}
	return out
}

func (c *testCluster) startAll() {
	c.tb.Helper()
	for _, n := range c.nodes {
		n.start()
	}
}

// resolvingHost is a transport on which the cluster's unresolved address cannot be dialed. Unlike a
// cut link, this leaves the connections from that address working.
type resolvingHost struct {
	peertest.Host

	cluster *testCluster
}

func (h resolvingHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if h.cluster.unresolved.Load() == addr {
		return nil, &net.DNSError{Err: "no such host", Name: addr, IsNotFound: true}
	}
	return h.Host.Dial(ctx, addr)
}

func (n *node) start() {
	tb := n.cluster.tb
	tb.Helper()
	log := slog.New(slog.DiscardHandler)
	if testing.Verbose() && tb.Name() == debugTest {
		log = slog.New(slog.NewTextHandler(tb.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", n.id)
	}
	p, err := peer.New(peer.Options{
		Self: peer.Ident{ID: n.id, Member: addr(n.i)}, Listen: host(n.i), Credentials: n.cluster.cred,
		Transport: resolvingHost{n.cluster.net.Host(host(n.i)), n.cluster}, Logger: log,
	})
	if err != nil {
		tb.Fatal(err)
	}
	mo := cluster.Options{
		ID: n.id, Self: addr(n.i), Peer: p, Source: cluster.Static(n.cluster.addrs()), Logger: log,
		Meta: func() cluster.Meta { return cluster.Meta{} },
	}
	ro := raftlog.Options{
		Dir: n.dir, Peer: p, Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: n.disk}, Logger: log, NoSync: true,
		Fatal: func(err error) {
			n.mu.Lock()
			n.fatal = err
			n.mu.Unlock()
		},
	}
	if n.cluster.tune != nil {
		n.cluster.tune(n.i, &ro, &mo)
	}
	if n.members, err = cluster.New(mo); err != nil {
		tb.Fatal(err)
	}
	ro.Members = n.members
	if n.Node, err = raftlog.New(ro); err != nil {
		tb.Fatal(err)
	}
	n.peer = p
	if _, err := p.Listen(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	if err := n.members.Load(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	n.members.SetState(cluster.Up)
	var ctx context.Context
	ctx, n.cancel = context.WithCancel(context.WithoutCancel(tb.Context()))
	n.done = make(chan struct{})
	n.live.Store(n.Node)
	pctx, pcancel := context.WithCancel(context.WithoutCancel(tb.Context()))
	var wg sync.WaitGroup
	wg.Go(func() { _ = p.Run(pctx) })
	wg.Go(func() { _ = n.members.Run(pctx) })
	go func() {
		if n.withoutRaft {
			<-ctx.Done()
		} else {
			n.err = n.Run(ctx)
		}
		pcancel()
		wg.Wait()
		close(n.done)
	}()
}

// stop shuts the node down gracefully.
func (n *node) stop() {
	n.live.Store(nil)
	n.cancel()
	<-n.done
	n.Node = nil
}

// crash stops the node without notifying its peers. If pick is not nil, the disk also loses its
// last transactions.
func (n *node) crash(pick func(int) int) {
	for _, o := range n.cluster.nodes {
		if o != n {
			n.cluster.net.Part(host(n.i), host(o.i))
		}
	}
	n.stop()
	for _, o := range n.cluster.nodes {
		if o != n {
			n.cluster.net.Join(host(n.i), host(o.i))
			n.cluster.net.Reset(host(n.i), host(o.i))
		}
	}
	if pick != nil {
		n.disk.rollBack(pick)
	}
}

// startAndSettle starts all nodes, and waits for a leader and for any competing election to finish.
func (c *testCluster) startAndSettle() {
	c.tb.Helper()
	c.startAll()
	c.leader()
	time.Sleep(5 * time.Second)
}

// leader waits for a leader other than the excluded nodes.
func (c *testCluster) leader(excluded ...*node) *node {
	c.tb.Helper()
	for range 600 {
	next:
		for _, n := range c.nodes {
			for _, b := range excluded {
				if b == n {
					continue next
				}
			}
			if n.Node != nil && n.Leads() {
				return n
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.tb.Fatal("no leader within a minute")
	return nil
}

// set writes a key, and checks that the node reads its own write.
func (n *node) set(key, value string) {
	n.cluster.tb.Helper()
	if a, err := n.propose(10*time.Second, op{Key: key, Value: value}); err != nil || a.Code != 0 || string(a.Body) != key {
		n.cluster.tb.Fatalf("set %s on %s: %d %q %v", key, n.id, a.Code, a.Body, err)
	}
	if got := n.disk.get(key); got != value {
		n.cluster.tb.Fatalf("%s does not read its own write: %q, not %q", n.id, got, value)
	}
}

func (n *node) propose(within time.Duration, o op) (raftlog.Answer, error) {
	return propose(n.Node, within, o)
}

func propose(n *raftlog.Node, within time.Duration, o op) (raftlog.Answer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	b, err := o.encode()
	if err != nil {
		return raftlog.Answer{}, err
	}
	return n.Propose(ctx, raftlog.KindDB, 1, b)
}

// waitConverged waits until all running nodes have the same state, and returns that state.
func (c *testCluster) waitConverged(within time.Duration) diskState {
	c.tb.Helper()
	deadline := time.Now().Add(within)
	for {
		var states []diskState
		for _, n := range c.nodes {
			if n.Node != nil {
				states = append(states, n.disk.currentState())
			}
		}
		same := true
		for _, s := range states {
			same = same && s.Chain == states[0].Chain && s.Applied == states[0].Applied
		}
		if same {
			return states[0]
		}
		if time.Now().After(deadline) {
			for _, n := range c.nodes {
				if n.Node != nil {
					s := n.disk.currentState()
					c.tb.Logf("%s: applied %d, %d commands, chain %x, %+v", n.id, s.Applied, s.Count, s.Chain, n.Stats())
				}
			}
			c.tb.Fatalf("nodes differ after %v", within)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func isUnavailable(err error) bool {
	return errors.Is(err, raftlog.ErrNoLeader) || errors.Is(err, raftlog.ErrUnknown) || errors.Is(err, raftlog.ErrStopped)
}

const debugTest = "" // Set this to a test's name to see its node logs with -v.

// offlineOptions returns the options for accessing the files of the stopped node n.
func offlineOptions(tb testing.TB, l *testCluster, n *node) raftlog.Options {
	tb.Helper()
	log := slog.New(slog.DiscardHandler)
	p, err := peer.New(peer.Options{
		Self: peer.Ident{ID: n.id, Member: addr(n.i)}, Listen: host(n.i), Credentials: l.cred, Transport: l.net.Host(host(n.i)), Logger: log,
	})
	if err != nil {
		tb.Fatal(err)
	}
	m, err := cluster.New(cluster.Options{
		ID: n.id, Self: addr(n.i), Peer: p, Logger: log, Meta: func() cluster.Meta { return cluster.Meta{} },
	})
	if err != nil {
		tb.Fatal(err)
	}
	return raftlog.Options{
		Dir: n.dir, Peer: p, Members: m, Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: n.disk}, Logger: log,
		Fatal: func(error) {}, NoSync: true,
	}
}

// offlineNode returns a Node for the files of n, without running it.
func offlineNode(tb testing.TB, l *testCluster, n *node) *raftlog.Node {
	tb.Helper()
	x, err := raftlog.New(offlineOptions(tb, l, n))
	if err != nil {
		tb.Fatal(err)
	}
	return x
}
