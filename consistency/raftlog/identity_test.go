package raftlog_test

import (
	"context"
	"crypto/rand"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

// ClusterID implements raftlog.Identity.
func (d *disk) ClusterID(context.Context) (string, error) { return d.currentState().Cluster, nil }

// BeginCluster implements raftlog.Identity.
func (d *disk) BeginCluster() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.state.Cluster = rand.Text()
	return nil
}

// expectVoters lets the leader reconcile, and checks that exactly these nodes form the Raft group.
func (c *testCluster) expectVoters(want ...*node) {
	c.tb.Helper()
	time.Sleep(30 * time.Second)
	got := c.leader().Stats().Servers
	for _, n := range want {
		if len(got) != len(want) || !slices.Contains(got, raftlog.Server{ID: n.id, Addr: host(n.i), Voter: true}) {
			c.tb.Fatalf("the Raft group is %v, want %d voters including %s", got, len(want), n.id)
		}
	}
}

func TestClusterIDAfterCompaction(t *testing.T) {
	for _, tt := range []struct {
		name                      string
		oldHasID, newHasID, joins bool
	}{
		{"another cluster", true, true, false},
		{"another cluster without an ID", false, true, false},
		{"only the other cluster has an ID", true, false, false},
		{"the same cluster", true, true, true},
		{"the same cluster without an ID", false, false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, hasID := newTestCluster(t, 3, nil), tt.oldHasID
				c.tune = func(i int, o *raftlog.Options, _ *cluster.Options) {
					o.TrailingLogs = 1
					if hasID {
						o.Identity = c.nodes[i].disk
					}
				}
				c.startAndSettle()
				returning := c.nodes[2]
				returning.set("key", "old")
				c.close()
				hasID = tt.newHasID
				if !tt.joins {
					c.nodes[0], c.nodes[1] = c.newNode(0, "new0"), c.newNode(1, "new1")
				}
				c.nodes[0].start()
				c.nodes[1].start()
				time.Sleep(20 * time.Second)
				if tt.joins {
					if err := c.leader().RemoveServer(t.Context(), host(2)); err != nil {
						t.Fatal(err)
					}
				}
				for range 20 {
					c.leader().set("key", "new")
				}
				if err := c.leader().TakeSnapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
				hasID = true
				returning.start()
				voters, want := c.nodes[:2], "old"
				if tt.joins {
					voters, want = c.nodes, "new"
				}
				c.expectVoters(voters...)
				if got := returning.disk.get("key"); got != want {
					t.Errorf("the returning node has the value %q, want %q", got, want)
				}
				if d := returning.Diagnose(t.Context()); (d == raftlog.Foreign) != (tt.newHasID && !tt.joins) {
					t.Errorf("unexpected diagnosis %d", d)
				}
			})
		})
	}
}

func TestConversionAssignsNewClusterID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.tune = func(i int, o *raftlog.Options, _ *cluster.Options) { o.Identity, o.OwnData = c.nodes[i].disk, i == 1 }
		c.nodes[1].disk.state = diskState{Cluster: "earlier", Values: map[string]string{"key": "kept"}}
		c.startAll()
		c.expectVoters(c.nodes...)
		id := c.nodes[1].disk.currentState().Cluster
		for _, n := range c.nodes {
			if s := n.disk.currentState(); s.Cluster != id || id == "earlier" || s.Values["key"] != "kept" {
				t.Errorf("%s has the state %+v; the founder has the cluster ID %s", n.id, s, id)
			}
		}
	})
}

func TestRecoveredClusterAdmitsOnlyEmptyNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.tune = func(i int, o *raftlog.Options, _ *cluster.Options) { o.Identity = c.nodes[i].disk }
		c.startAndSettle()
		survivor := c.nodes[0]
		survivor.set("key", "kept")
		c.waitConverged(10 * time.Second)
		c.close()
		found, err := offlineNode(t, c, survivor).Inspect()
		if err != nil {
			t.Fatal(err)
		}
		r := raftlog.Recovery{Options: offlineOptions(t, c, survivor), LastIndex: found.LastIndex, Reachable: func(string) bool { return false }}
		r.Options.Identity = survivor.disk
		if err := raftlog.Recover(r); err != nil {
			t.Fatal(err)
		}
		c.nodes[1] = c.newNode(1, "empty")
		c.startAll()
		c.expectVoters(c.nodes[:2]...)
		if got := c.nodes[1].disk.get("key"); got != "kept" {
			t.Errorf("the new node has the value %q", got)
		}
	})
}

func TestReplacementByName(t *testing.T) {
	for _, tt := range []struct {
		name      string
		hosts     string // one letter for each voter, and then for the new node
		stopFirst bool
		replaced  bool
	}{
		{"same name", "abca", true, true},
		{"another name", "abcd", true, false},
		{"the predecessor still runs", "abca", false, false},
		{"identical host names", "aaaa", true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, 0, nil)
				add := func(i int) { c.nodes = append(c.nodes, c.newNode(i, cluster.NewID(tt.hosts[i:i+1]))) }
				for i := range 3 {
					add(i)
				}
				c.startAndSettle()
				if tt.stopFirst {
					c.nodes[0].crash(nil)
				}
				add(3)
				c.nodes[3].start()
				want := c.nodes
				if tt.replaced {
					want = want[1:]
				}
				c.expectVoters(want...)
				for _, n := range c.nodes[1:] {
					if got := n.members.View().Members; len(got) != len(want) {
						t.Errorf("%s has the members %v, want %d", n.id, got, len(want))
					}
				}
			})
		})
	}
}

// fixedDNS resolves every name to the hosts of these member addresses.
type fixedDNS []string

// LookupHost implements cluster.Resolver.
func (d fixedDNS) LookupHost(context.Context, string) (ips []string, _ error) {
	for _, a := range d {
		ips = append(ips, strings.TrimSuffix(a, ":8848"))
	}
	return ips, nil
}

func TestFormerAddressOfPodIsRetired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		c.tune = func(_ int, _ *raftlog.Options, m *cluster.Options) {
			m.Source = cluster.DNS{Host: "pods", Port: 8848, Resolver: fixedDNS(c.addrs())}
			m.Roster = filepath.Join(c.dir, m.ID+".json")
		}
		c.startAndSettle()
		pod := c.newNode(2, "moved") // joins before the others find it in DNS, so they save its address
		c.nodes = append(c.nodes, pod)
		pod.start()
		c.expectVoters(c.nodes...)
		c.close()
		pod.i = 3
		for _, n := range c.nodes {
			c.net.Part(host(n.i), host(2)) // the new address responds before the former one is down
		}
		c.startAll()
		c.expectVoters(c.nodes...)
		for _, n := range c.nodes {
			if got := n.members.View().Members; len(got) != len(c.nodes) {
				t.Errorf("%s has the members %v, want %v", n.id, got, c.addrs())
			}
		}
	})
}

// Node 2 is added to one cluster while it is empty, and first receives the log of another.
func TestServerOfTwoClustersKeepsOneLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.tune = func(i int, o *raftlog.Options, _ *cluster.Options) { o.Identity = c.nodes[i].disk }
		c.startAndSettle()
		c.close()
		first := slices.Clone(c.nodes)
		c.nodes = []*node{c.newNode(0, "new0"), c.newNode(1, "new1"), c.newNode(2, "emptied")}
		shared := c.nodes[2]
		shared.id = first[2].id
		c.startAndSettle()
		shared.set("key", "second")
		c.nodes[0].stop()
		c.nodes[1].stop()
		for i := range 2 {
			c.nodes[i] = first[i]
			first[i].start()
		}
		time.Sleep(10 * time.Second)
		for range 20 {
			c.leader(shared).set("key", "first")
		}
		time.Sleep(30 * time.Second)
		if got := shared.disk.get("key"); got != "second" || shared.HasLeader() || shared.Failure() != nil {
			t.Errorf("the first cluster has reached the node: value %q, %+v", got, shared.Stats())
		}
	})
}
