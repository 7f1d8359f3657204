package raftlog_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/need"
)

// A standalone node's data becomes the cluster's first snapshot.
func TestBootstrapWithExistingData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, func(i int, o *raftlog.Options, _ *cluster.Options) { o.OwnData = i == 2 })
		l.nodes[2].disk.state.Values["old"] = "data"
		l.startAll()
		l.leader()
		l.nodes[0].set("new", "1")
		l.waitConverged(5 * time.Second)
		for _, n := range l.nodes {
			if n.disk.get("old") != "data" {
				t.Errorf("%s lacks the data from before", n.id)
			}
		}
		n := l.nodes[1]
		n.crash(nil)
		n.start()
		n.set("newer", "1")
		l.waitConverged(5 * time.Second)
	})
}

func TestForeignDataIsRejected(t *testing.T) {
	t.Run("into a cluster", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := newTestCluster(t, 3, func(i int, o *raftlog.Options, _ *cluster.Options) { o.OwnData = i == 2 })
			l.nodes[0].start()
			l.nodes[1].start()
			l.leader()
			l.nodes[2].disk.state.Values["old"] = "data"
			l.nodes[2].start()
			<-l.nodes[2].done
			if !errors.Is(l.nodes[2].err, raftlog.ErrForeignData) {
				t.Error(l.nodes[2].err)
			}
			if l.nodes[2].disk.get("old") != "data" {
				t.Error("its data is gone")
			}
		})
	})
	t.Run("two of them", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := newTestCluster(t, 3, func(i int, o *raftlog.Options, _ *cluster.Options) { o.OwnData = i > 0 })
			l.startAll()
			for _, n := range l.nodes[1:] {
				<-n.done
				if !errors.Is(n.err, raftlog.ErrForeignData) || !strings.Contains(n.err.Error(), host(1)+", "+host(2)) {
					t.Error(n.err)
				}
			}
		})
	})
	t.Run("told to join", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := newTestCluster(t, 1, func(_ int, o *raftlog.Options, _ *cluster.Options) { o.OwnData, o.Joining = true, true })
			l.startAll()
			<-l.nodes[0].done
			if !errors.Is(l.nodes[0].err, raftlog.ErrForeignData) {
				t.Error(l.nodes[0].err)
			}
		})
	})
}

// Empty nodes wait for a node with data that reaches them, although they cannot reach it. They form
// their own cluster only after that node has stopped.
func TestEmptyNodesWaitForUnreachableData(t *testing.T) {
	for _, stops := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var emptyClusters atomic.Int32
			l := newTestCluster(t, 3, func(i int, o *raftlog.Options, _ *cluster.Options) {
				o.OwnData = i == 2
				o.Seed = func(context.Context) error { emptyClusters.Add(1); return nil }
			})
			l.nodes[2].disk.state.Values["old"] = "data"
			l.unresolved.Store(host(2))
			l.startAll()
			faketime.Pass(time.Minute)
			if n := emptyClusters.Load(); n != 0 {
				t.Fatalf("%d empty clusters were bootstrapped, want none", n)
			}
			if stops {
				l.nodes[2].stop()
				faketime.Pass(30 * time.Second)
				l.nodes[0].set("new", "data")
				return
			}
			l.unresolved.Store("")
			faketime.Pass(30 * time.Second)
			if s := l.waitConverged(10 * time.Second); s.Values["old"] != "data" {
				t.Errorf("the cluster has %v, want the node's data", s.Values)
			}
		})
	}
}

// Exactly one cluster is bootstrapped, regardless of startup order and partitions.
func TestOnlyOneClusterBootstraps(t *testing.T) {
	for seed := range need.Size[uint64](9, 20) { // Nine seeds partition each pair of nodes.
		synctest.Test(t, func(t *testing.T) {
			l := newTestCluster(t, 3, nil)
			a, b := int(seed%3), int(seed/3%3)
			l.net.Part(host(a), host(b))
			for i := range 3 {
				l.nodes[(i+int(seed))%3].start()
				time.Sleep(time.Duration(seed*379%4000) * time.Millisecond)
			}
			time.Sleep(10 * time.Second)
			l.net.HealAll()
			l.leader()
			for _, n := range l.nodes {
				n.set(n.id, "1")
			}
			if s := l.waitConverged(10 * time.Second); len(s.Values) != 3 {
				t.Errorf("seed %d: %v", seed, s.Values)
			}
		})
	}
}

// A node that reaches the others, but that they cannot reach yet, does not bootstrap a second cluster.
// A DNS server that has cached the absence of a pod's name has this effect.
func TestUnreachableNodeDoesNotBootstrap(t *testing.T) {
	for unresolved := range 3 {
		synctest.Test(t, func(t *testing.T) {
			var bootstraps atomic.Int32
			l := newTestCluster(t, 3, func(_ int, o *raftlog.Options, _ *cluster.Options) {
				o.Seed = func(context.Context) error { bootstraps.Add(1); return nil }
			})
			l.unresolved.Store(host(unresolved))
			l.startAll()
			faketime.Pass(30 * time.Second)
			l.unresolved.Store("")
			if n := bootstraps.Load(); n != 1 {
				t.Fatalf("node %d is unreachable: %d bootstraps, want 1", unresolved, n)
			}
			for _, n := range l.nodes {
				n.set(n.id, "1")
			}
			if s := l.waitConverged(10 * time.Second); len(s.Values) != 3 {
				t.Errorf("node %d was unreachable: %v", unresolved, s.Values)
			}
		})
	}
}

// A minority of the listed members does not bootstrap.
func TestMinorityWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.nodes[0].start()
		faketime.Pass(time.Minute)
		if l.nodes[0].HasLeader() {
			t.Error("one of three began a cluster")
		}
		if _, err := l.nodes[0].propose(2*time.Second, op{Key: "k"}); !isUnavailable(err) {
			t.Error(err)
		}
		l.nodes[1].start()
		l.leader()
		l.nodes[0].set("k", "v")
		l.nodes[2].start() // A late node is added.
		l.nodes[2].set("l", "v")
		l.waitConverged(5 * time.Second)
		if n := len(l.leader().Stats().Servers); n != 3 {
			t.Errorf("%d servers", n)
		}
	})
}

// Nodes with Follows set never bootstrap, even if they form a quorum. They become voters when an
// eligible node starts.
func TestFollowsPreventsBootstrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, func(i int, o *raftlog.Options, _ *cluster.Options) { o.Follows = i != 1 })
		l.nodes[0].start()
		l.nodes[2].start()
		faketime.Pass(time.Minute)
		for _, i := range []int{0, 2} {
			if l.nodes[i].HasLeader() {
				t.Errorf("node %d began a cluster", i)
			}
		}
		l.nodes[1].start()
		l.leader()
		l.nodes[0].set("a", "1")
		l.waitConverged(5 * time.Second)
	})
}
