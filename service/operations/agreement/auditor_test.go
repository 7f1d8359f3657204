package agreement_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/service/operations/agreement"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// testCluster is a cluster whose nodes each hold a map of digests.
type testCluster struct {
	t     *testing.T
	net   *peertest.Network
	nodes []*node
}

type node struct {
	*agreement.Auditor

	mu      sync.Mutex
	digests map[string]uint64

	off, starting atomic.Bool
	canRepair     atomic.Bool // if set, Repair copies the state of node 0
	repairCalls   atomic.Int64
}

func addr(i int) string { return fmt.Sprintf("10.0.0.%d:8848", i) }
func host(i int) string { return fmt.Sprintf("10.0.0.%d:7848", i) }

func (n *node) set(key string, digest uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if digest == 0 {
		delete(n.digests, key)
	} else {
		n.digests[key] = digest
	}
}

// withCluster runs fn against a running cluster in fake time.
func withCluster(t *testing.T, size int, fn func(l *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(context.Background())
		var group sync.WaitGroup
		l := &testCluster{t: t, net: peertest.NewNetwork()}
		list := cluster.Static{}
		for i := range size {
			list = append(list, addr(i))
		}
		for i := range size {
			l.start(ctx, &group, i, list)
		}
		faketime.Pass(12 * time.Second)
		fn(l)
		stop()
		group.Wait()
	})
}

func (c *testCluster) start(ctx context.Context, group *sync.WaitGroup, i int, list cluster.Static) {
	c.t.Helper()
	log := slog.New(slog.DiscardHandler)
	cred, err := peer.SharedSecret("a secret of the test")
	if err != nil {
		c.t.Fatal(err)
	}
	id := fmt.Sprint("id", i)
	p, err := peer.New(peer.Options{Self: peer.Ident{ID: id, Member: addr(i)}, Listen: host(i), Credentials: cred, Transport: c.net.Host(host(i)), Logger: log})
	if err != nil {
		c.t.Fatal(err)
	}
	m, err := cluster.New(cluster.Options{ID: id, Self: addr(i), Peer: p, Source: list, Meta: func() cluster.Meta { return cluster.Meta{} }, Logger: log})
	if err != nil {
		c.t.Fatal(err)
	}
	n := &node{digests: map[string]uint64{}}
	for k := range 500 {
		n.digests[fmt.Sprint("key", k)] = uint64(k + 1)
	}
	n.Auditor = agreement.New(agreement.Options{
		Peer: p, Members: m, Log: log, Ready: func() bool { return !n.starting.Load() },
		Sources: []agreement.Source{{
			Kind: "map",
			Each: func(yield func(string, uint64) bool) {
				n.mu.Lock()
				defer n.mu.Unlock()
				for k, d := range n.digests {
					if !yield(k, d) {
						return
					}
				}
			},
			Off: n.off.Load,
			Repair: func(_ context.Context, _ string, keys []string) (int, error) {
				n.repairCalls.Add(1)
				if !n.canRepair.Load() {
					return 0, errors.New("cannot")
				}
				for _, k := range keys {
					c.nodes[0].mu.Lock()
					d := c.nodes[0].digests[k]
					c.nodes[0].mu.Unlock()
					n.set(k, d)
				}
				return len(keys), nil
			},
		}},
	})
	c.nodes = append(c.nodes, n)
	if err := m.Load(ctx); err != nil {
		c.t.Fatal(err)
	}
	m.SetState(cluster.Up)
	for _, run := range []func(context.Context) error{p.Run, m.Run, n.Run} {
		group.Go(func() { _ = run(ctx) })
	}
}

// differences formats each difference that n reports as "key local remote peer".
func (n *node) differences() []string {
	out := []string{}
	for _, d := range n.Report().Differences {
		out = append(out, fmt.Sprint(d.Key, " ", d.Mine, " ", d.Theirs, " ", d.Addr))
	}
	return out
}

func (c *testCluster) wantDifferences(i int, want ...string) {
	c.t.Helper()
	if want == nil {
		want = []string{}
	}
	if d := cmp.Diff(want, c.nodes[i].differences()); d != "" {
		c.t.Errorf("node %d: %s", i, d)
	}
}

// Both nodes report a difference from the second comparison until it is resolved.
func TestDifferences(t *testing.T) {
	withCluster(t, 3, func(l *testCluster) {
		for i := range 3 {
			l.wantDifferences(i)
			if r := l.nodes[i].Report(); len(r.Peers) != 2 || r.Peers[0].Err != nil || r.Peers[0].At.IsZero() {
				t.Errorf("node %d compares with %+v", i, r.Peers)
			}
		}
		l.nodes[1].set("key7", 1000)
		l.nodes[1].set("key8", 0)
		l.nodes[1].set("new", 5)
		faketime.Pass(4 * time.Second)
		l.wantDifferences(0) // one comparison does not confirm a difference
		faketime.Pass(5 * time.Second)
		l.wantDifferences(0, "key7 8 1000 "+addr(1), "key8 9 0 "+addr(1), "new 0 5 "+addr(1))
		l.wantDifferences(1, "key7 1000 8 "+addr(0), "key7 1000 8 "+addr(2), "key8 0 9 "+addr(0), "key8 0 9 "+addr(2), "new 5 0 "+addr(0), "new 5 0 "+addr(2))
		if l.nodes[1].repairCalls.Load() == 0 {
			t.Error("nothing was tried to mend it")
		}
		l.nodes[1].set("key7", 8)
		l.nodes[1].set("key8", 9)
		l.nodes[1].set("new", 0)
		faketime.Pass(6 * time.Second)
		for i := range 3 {
			l.wantDifferences(i)
		}
	})
}

// A key that changes faster than the comparison interval is not reported.
func TestIgnoresChangingKeys(t *testing.T) {
	withCluster(t, 2, func(l *testCluster) {
		for v := range uint64(40) {
			l.nodes[0].set("key1", 100+v)
			time.Sleep(time.Second)
			l.nodes[1].set("key1", 100+v)
			if s := l.nodes[0].differences(); len(s) > 0 {
				t.Fatal(s)
			}
		}
	})
}

// Swapping the digests of two keys is detected, although a plain sum would not change.
func TestDetectsSwappedDigests(t *testing.T) {
	withCluster(t, 2, func(l *testCluster) {
		l.nodes[1].set("key1", 3)
		l.nodes[1].set("key2", 2)
		faketime.Pass(11 * time.Second)
		l.wantDifferences(0, "key1 2 3 "+addr(1), "key2 3 2 "+addr(1))
	})
}

func TestRepair(t *testing.T) {
	withCluster(t, 3, func(l *testCluster) {
		l.nodes[2].canRepair.Store(true)
		l.nodes[2].set("key3", 77)
		faketime.Pass(20 * time.Second)
		if d := cmp.Diff(l.nodes[0].digests, maps.Clone(l.nodes[2].digests)); d != "" {
			t.Error(d)
		}
		l.wantDifferences(0)
		l.wantDifferences(2)
		if n := l.nodes[2].Report().Repairs["map"]; n == 0 {
			t.Error("no repair is counted")
		}
	})
}

// A node is the outlier only if all others agree with each other, and only after the grace period.
func TestOutlierDetection(t *testing.T) {
	withCluster(t, 3, func(l *testCluster) {
		odd := func(want ...bool) {
			t.Helper()
			for i, n := range l.nodes {
				if err := n.Odd(time.Now()); (err != nil) != want[i] {
					t.Errorf("node %d: %v", i, err)
				}
			}
		}
		l.nodes[1].set("key1", 50)
		faketime.Pass(50 * time.Second)
		odd(false, false, false)
		faketime.Pass(20 * time.Second)
		odd(false, true, false)
		l.net.Isolate(host(1), host(0), host(2)) // an isolated node cannot tell whether it is the outlier
		faketime.Pass(20 * time.Second)
		odd(false, false, false)
		l.net.HealAll()
		faketime.Pass(2 * time.Minute)
		odd(false, true, false)
		l.nodes[2].set("key1", 60) // with three different states, no node is known to be correct
		faketime.Pass(2 * time.Minute)
		odd(false, false, false)
	})
	withCluster(t, 2, func(l *testCluster) {
		l.nodes[1].set("key1", 50)
		faketime.Pass(5 * time.Minute)
		for i, n := range l.nodes {
			if err := n.Odd(time.Now()); err != nil {
				t.Errorf("one of two, node %d: %v", i, err)
			}
		}
	})
}

// Nodes that are not ready, and sources that are suspended, are not compared.
func TestNotCompared(t *testing.T) {
	withCluster(t, 2, func(l *testCluster) {
		l.nodes[1].starting.Store(true)
		l.nodes[1].set("key1", 50)
		faketime.Pass(30 * time.Second)
		l.wantDifferences(0)
		l.wantDifferences(1)
		if r := l.nodes[0].Report(); len(r.Peers) != 1 || r.Peers[0].Err == nil {
			t.Errorf("a peer that starts: %+v", r.Peers)
		}
		l.nodes[1].starting.Store(false)
		l.nodes[1].off.Store(true)
		faketime.Pass(30 * time.Second)
		l.wantDifferences(0)
		l.wantDifferences(1)
		l.nodes[1].off.Store(false)
		faketime.Pass(30 * time.Second)
		l.wantDifferences(0, "key1 2 50 "+addr(1))
	})
}

// A long list of differences is truncated and marked as such.
func TestManyDifferences(t *testing.T) {
	withCluster(t, 2, func(l *testCluster) {
		for i := range 3000 {
			l.nodes[1].set(fmt.Sprint("only here ", i), 9)
		}
		faketime.Pass(11 * time.Second)
		if r := l.nodes[0].Report(); !r.More || len(r.Differences) != 1000 {
			t.Errorf("%d differences, more: %v", len(r.Differences), r.More)
		}
	})
}

func TestLargeNodesCompareLessOftenWhileTheyAgree(t *testing.T) {
	withCluster(t, 2, func(l *testCluster) {
		roundsInAMinute := func() int64 {
			faketime.Pass(30 * time.Second)
			before := l.nodes[0].Report().Rounds
			faketime.Pass(time.Minute)
			return l.nodes[0].Report().Rounds - before
		}
		for k := range 40_000 {
			l.nodes[0].set(fmt.Sprint("more", k), 1)
			l.nodes[1].set(fmt.Sprint("more", k), 1)
		}
		agreeing := roundsInAMinute()
		l.nodes[1].set("key7", 1000)
		if differing := roundsInAMinute(); agreeing != 4 || differing != 12 {
			t.Errorf("%d comparisons a minute while the nodes agree and %d while they differ, want 4 and 12", agreeing, differing)
		}
	})
}
