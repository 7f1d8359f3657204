package cluster_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a running member.
type node struct {
	*cluster.Membership

	peer *peer.Node
	addr string
	host string
	stop func()
	seen []string // member states passed to OnChange; read only after stop
}

type testCluster struct {
	t    *testing.T
	net  *peertest.Network
	cred peer.Credentials
	log  *slog.Logger // used by nodes started from now on
}

func newTestCluster(t *testing.T) *testCluster {
	t.Helper()
	c, err := peer.SharedSecret("cluster test")
	if err != nil {
		t.Fatal(err)
	}
	return &testCluster{t: t, net: peertest.NewNetwork(), cred: c, log: slog.New(slog.DiscardHandler)}
}

func addr(i int) string { return fmt.Sprintf("10.0.0.%d:8848", i) }
func host(i int) string { return fmt.Sprintf("10.0.0.%d:7848", i) }

func addrs(is ...int) []string {
	out := make([]string, 0, len(is))
	for _, i := range is {
		out = append(out, addr(i))
	}
	return out
}

func (c *testCluster) start(i int, id string, o cluster.Options) *node {
	c.t.Helper()
	p, err := peer.New(peer.Options{
		Self: peer.Ident{ID: id, Member: addr(i)}, Listen: host(i), Credentials: c.cred, Transport: c.net.Host(host(i)), Logger: c.log,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	o.ID, o.Self, o.Peer, o.Logger = id, addr(i), p, c.log
	if o.Meta == nil {
		o.Meta = func() cluster.Meta { return cluster.Meta{Version: "1", LogVersion: i} }
	}
	m, err := cluster.New(o)
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := p.Listen(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	if err := m.Load(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	n := &node{Membership: m, peer: p, addr: addr(i), host: host(i)}
	m.OnChange(func(_, after *cluster.View) { n.seen = append(n.seen, stateLine(after)) })
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.t.Context()))
	done := make(chan error, 2)
	m.SetState(cluster.Up)
	go func() { done <- p.Run(ctx) }()
	go func() { done <- m.Run(ctx) }()
	n.stop = func() {
		cancel()
		for range 2 {
			if err := <-done; err != nil {
				c.t.Error(err)
			}
		}
		n.stop = func() {}
	}
	c.t.Cleanup(func() { n.stop() })
	return n
}

func (c *testCluster) startThree() []*node {
	c.t.Helper()
	out := make([]*node, 0, 3)
	for i := range 3 {
		out = append(out, c.start(i, fmt.Sprintf("id%d", i), cluster.Options{Source: cluster.Static(addrs(0, 1, 2))}))
	}
	for _, n := range out {
		c.waitForStates(n, "UP UP UP", 2*time.Second)
		met := func(v *cluster.View) bool {
			return !slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.ID == "" })
		}
		if _, err := n.Wait(c.t.Context(), met); err != nil {
			c.t.Fatal(err)
		}
	}
	return out
}

// waitForStates waits until n sees the member states want, and returns the elapsed time.
func (c *testCluster) waitForStates(n *node, want string, within time.Duration) time.Duration {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), within)
	defer cancel()
	began := time.Now()
	if v, err := n.Wait(ctx, func(v *cluster.View) bool { return stateLine(v) == want }); err != nil {
		c.t.Fatalf("%s sees %q after %v, want %q", n.addr, stateLine(v), within, want)
	}
	return time.Since(began)
}

func stateLine(v *cluster.View) string {
	out := make([]string, 0, len(v.Members))
	for i := range v.Members {
		out = append(out, v.Members[i].State.String())
	}
	return strings.Join(out, " ")
}
