package raftlog_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

func TestWriteOnAnyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.startAndSettle()
		lead := l.leader()
		for i, n := range l.nodes {
			n.set("k"+strconv.Itoa(i), "v")
			if a, err := n.propose(time.Second, op{Key: "k0", Value: "w", CAS: true, Old: "other"}); err != nil || a.Code != codeCASFailed || string(a.Body) != "v" {
				t.Errorf("cas on %s: %d %q %v", n.id, a.Code, a.Body, err)
			}
		}
		s := l.waitConverged(time.Second)
		if s.Count != 6 {
			t.Errorf("%d commands", s.Count)
		}
		for _, n := range l.nodes {
			if err := n.Read(t.Context()); err != nil {
				t.Error(err)
			}
			st := n.Stats()
			if st.LeaderID != lead.id || st.Leader != host(lead.i) || len(st.Servers) != 3 || st.Applied != s.Applied || st.Term == 0 || st.Failure != nil {
				t.Errorf("%+v", st)
			}
		}
		if _, err := lead.Propose(t.Context(), raftlog.KindDB, 1, make([]byte, raftlog.MaxCommand+1)); !errors.Is(err, raftlog.ErrTooLarge) {
			t.Error(err)
		}
	})
}

// After a long downtime, a node catches up as soon as it is reachable.
func TestCatchUpAfterLongDowntime(t *testing.T) {
	for name, start := range map[string]func(*testCluster){"met": (*testCluster).startAndSettle, "hardly met": (*testCluster).startAll} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3, nil)
				start(l)
				lead := l.leader()
				offline := l.nodes[(lead.i+1)%3]
				for _, seconds := range []int{12, 15, 18, 23, 60} {
					offline.stop()
					var last string
					for i := range seconds {
						last = fmt.Sprintf("%d of %d", i, seconds)
						for err := errors.New("not written"); err != nil; { // An election may still be in progress.
							_, err = l.leader(offline).propose(time.Second, op{Key: "k", Value: last})
						}
						time.Sleep(time.Second)
					}
					offline.start()
					began := time.Now()
					for offline.disk.get("k") != last {
						time.Sleep(100 * time.Millisecond)
						if time.Since(began) > 3*time.Second {
							t.Fatalf("away for %d s, behind for more than %v", seconds, time.Since(began))
						}
					}
				}
			})
		})
	}
}

// A single write through a follower does not wait for the commit timeout.
func TestFollowerWriteLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.startAndSettle()
		lead := l.leader()
		f := l.nodes[(lead.i+1)%3]
		f.set("warm", "up")
		for i := range 5 {
			time.Sleep(time.Second)
			began := time.Now()
			f.set("k", strconv.Itoa(i))
			if took := time.Since(began); took > 5*time.Millisecond {
				t.Errorf("a write took %v on a network without delay", took)
			}
		}
	})
}

// Concurrent writes share log entries, and each receives its own result.
func TestPacking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3, nil)
		l.startAndSettle()
		lead := l.leader()
		var wg sync.WaitGroup
		const writers = 1500
		for i := range writers {
			wg.Go(func() { l.nodes[i%3].set("k"+strconv.Itoa(i), "v") })
		}
		wg.Wait()
		if s := l.waitConverged(time.Second); s.Count != writers {
			t.Errorf("%d commands", s.Count)
		}
		if e := lead.Stats().Entries; e > writers/4 {
			t.Errorf("%d entries for %d writes", e, writers)
		}
	})
}

// Writes that arrive during a commit share the next entry, unless that commit is slow.
func TestPackingWaitsForPreviousEntry(t *testing.T) {
	const writers = 10
	for _, tt := range []struct {
		name    string
		latency time.Duration // one way; a commit takes twice as long
		between time.Duration // between the writes
		entries uint64
	}{
		{"fast commit", 20 * time.Millisecond, time.Millisecond, 2},
		{"slow commit", 90 * time.Millisecond, 110 * time.Millisecond, writers},
		{"idle", time.Millisecond, 10 * time.Millisecond, writers},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3, func(_ int, o *raftlog.Options, _ *cluster.Options) { o.ElectionTimeout = 2 * time.Second })
				l.startAndSettle()
				lead := l.leader()
				for _, n := range l.nodes {
					if n != lead {
						l.net.Delay(host(lead.i), host(n.i), tt.latency)
						l.net.Delay(host(n.i), host(lead.i), tt.latency)
					}
				}
				before := lead.Stats().Entries
				var wg sync.WaitGroup
				for i := range writers {
					wg.Go(func() { lead.set("k"+strconv.Itoa(i), "v") })
					time.Sleep(tt.between)
				}
				wg.Wait()
				if got := lead.Stats().Entries - before; got != tt.entries {
					t.Errorf("got %d entries for %d writes, want %d", got, writers, tt.entries)
				}
			})
		})
	}
}

func TestLeaderFailure(t *testing.T) {
	for _, tt := range []struct {
		name    string
		settled bool
		lose    func(*node)
	}{
		{"stops", true, func(n *node) { n.stop() }},
		{"crashes", true, func(n *node) { n.crash(nil) }},
		{"is isolated", true, func(n *node) {
			n.cluster.net.Isolate(host(n.i), host(0), host(1), host(2))
		}},
		{"is isolated at once", false, func(n *node) {
			n.cluster.net.Isolate(host(n.i), host(0), host(1), host(2))
		}},
		{"cannot send", true, func(n *node) {
			for j := range 3 {
				n.cluster.net.Cut(host(n.i), host(j))
			}
		}},
		{"cannot receive", true, func(n *node) {
			for j := range 3 {
				n.cluster.net.Cut(host(j), host(n.i))
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3, nil)
				l.startAll()
				l.nodes[0].set("before", "1")
				lead := l.leader()
				limit := 15 * time.Second // The followers may still be receiving a snapshot from the leader.
				if tt.settled {
					limit = 8 * time.Second
					l.waitConverged(5 * time.Second)
				}
				tt.lose(lead)
				began := time.Now()
				other := l.nodes[(lead.i+1)%3]
				_, err := other.propose(10*time.Second, op{Key: "during", Value: "1"})
				if errors.Is(err, raftlog.ErrUnknown) { // The write was in flight, and is safe to repeat.
					_, err = other.propose(10*time.Second, op{Key: "during", Value: "1"})
				}
				if err != nil {
					t.Errorf("write after %v: %v", time.Since(began), err)
				}
				if took := time.Since(began); took > limit {
					t.Errorf("no writes for %v", took)
				}
				if lead.Node != nil { // The old leader must no longer serve reads or writes.
					ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
					if err := lead.Read(ctx); err == nil {
						t.Error("a leader cut off confirms a read")
					}
					cancel()
					if a, err := lead.propose(3*time.Second, op{Key: "alone", Value: "1"}); err == nil {
						t.Errorf("a leader cut off wrote: %v", a)
					} else if !isUnavailable(err) {
						t.Error(err)
					}
				}
				l.net.HealAll()
				if lead.Node == nil {
					lead.start()
				}
				l.leader()
				other.set("after", "1")
				s := l.waitConverged(15 * time.Second)
				for _, k := range []string{"before", "during", "after"} {
					if s.Values[k] != "1" {
						t.Errorf("%s is lost", k)
					}
				}
			})
		})
	}
}
