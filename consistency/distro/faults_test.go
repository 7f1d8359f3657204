package distro_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// If the owner is partitioned for longer than every timeout, the other nodes take over the
// instance. The old owner's expiry does not remove it after the partition heals.
func TestOwnerPartitioned(t *testing.T) {
	for _, cut := range []struct {
		name string
		do   func(l *testCluster)
	}{
		{"both ways", func(l *testCluster) { l.net.Isolate(host(0), host(1), host(2)) }},
		{"cannot send", func(l *testCluster) { l.net.Cut(host(0), host(1)); l.net.Cut(host(0), host(2)) }},
		{"cannot receive", func(l *testCluster) { l.net.Cut(host(1), host(0)); l.net.Cut(host(2), host(0)) }},
	} {
		t.Run(cut.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3)
				id := l.idOwnedBy(0)
				l.request(0, "put", id)
				l.waitForList(id, time.Second)
				cut.do(l)
				for range 24 { // two minutes of heartbeats to the majority side
					time.Sleep(5 * time.Second)
					_, _ = l.nodes[1].handle(t.Context(), write{Op: "beat", ID: id})
					if l.nodes[1].list() != id || l.nodes[2].list() != id {
						t.Fatalf("the majority lists %q and %q", l.nodes[1].list(), l.nodes[2].list())
					}
				}
				if got := l.nodes[0].list(); got != "" {
					t.Errorf("the one cut off lists %q", got)
				}
				l.net.HealAll()
				for range 300 {
					if l.nodes[1].list() != id || l.nodes[2].list() != id {
						t.Fatalf("after the cut the majority lists %q and %q", l.nodes[1].list(), l.nodes[2].list())
					}
					time.Sleep(50 * time.Millisecond)
				}
				l.waitForList(id, 0)
				l.request(2, "beat", id)
				l.waitForList(id, 0)
			})
		})
	}
}

// A partitioned node expires an instance that the other nodes keep alive. The expiry does not
// spread when the partition heals.
func TestExpiryOnPartitionedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		id := l.idOwnedBy(1)
		l.request(1, "put", id)
		l.net.Isolate(host(0), host(1), host(2))
		for range 24 {
			time.Sleep(5 * time.Second)
			l.request(1, "beat", id)
		}
		if l.nodes[0].list() != "" {
			t.Error("the lonely node keeps what it cannot know")
		}
		l.net.HealAll()
		for range 300 {
			if l.nodes[1].list() != id || l.nodes[2].list() != id {
				t.Fatalf("others list %q and %q", l.nodes[1].list(), l.nodes[2].list())
			}
			time.Sleep(50 * time.Millisecond)
		}
		l.waitForList(id, 0)
	})
}

// A node that missed a deregistration receives it later, and does not resurrect the instance.
func TestMissedDeregistration(t *testing.T) {
	for away := 5 * time.Second; away <= 10*time.Minute; away += away/2 + 3*time.Second {
		t.Run(away.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestCluster(t, 3)
				id := l.idOwnedBy(1)
				l.request(1, "put", id)
				l.waitForList(id, time.Second)
				l.net.Isolate(host(0), host(1), host(2))
				l.request(1, "del", id)
				time.Sleep(away)
				l.net.HealAll()
				for range 15 * 20 {
					if l.nodes[1].list()+l.nodes[2].list() != "" {
						t.Fatalf("it came back: %q %q", l.nodes[1].list(), l.nodes[2].list())
					}
					time.Sleep(50 * time.Millisecond)
				}
				l.waitForList("", 0)
			})
		})
	}
}

// A restarted node loads all records before it becomes ready, so no node serves an incomplete list.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		var ids []string
		for i := range 300 {
			id := fmt.Sprintf("id%03d", i)
			ids = append(ids, id)
			l.request(i%3, "put", id)
		}
		want := strings.Join(ids, " ")
		l.waitForList(want, time.Second)
		for i := range 3 {
			l.restart(i, time.Second)
			for !l.nodes[i].up.Load() {
				time.Sleep(10 * time.Millisecond)
			}
			if l.nodes[i].list() != want {
				t.Errorf("node %d is up and lists %d bytes of %d", i, len(l.nodes[i].list()), len(want))
			}
			l.waitReady()
			l.waitForList(want, 0)
			for k, id := range ids {
				l.request(k%3, "beat", id)
			}
		}
	})
}

// On a graceful shutdown, pending changes are sent and the peers take over immediately. Connections
// closed by the shutdown do not remove their records.
func TestHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		synctest.Wait() // The response to a ping in flight would override the announcement.
		id := l.idOwnedBy(0)
		l.nodes[0].put("conn", "v", addr(0), false)
		l.request(0, "put", id)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		l.nodes[0].syncer.Handover(ctx)
		l.nodes[0].members.Leave(ctx)
		l.nodes[0].del("conn") // The shutdown closes the stream.
		l.nodes[0].stop()
		want := id + " conn"
		if l.nodes[1].list() != want || l.nodes[2].list() != want {
			t.Errorf("others list %q and %q", l.nodes[1].list(), l.nodes[2].list())
		}
		if got := l.nodes[1].members.View().Alive(); len(got) != 2 {
			t.Errorf("alive %v", got)
		}
		if !l.request(1, "beat", id) {
			t.Error("the new owner does not know it")
		}
	})
}

// Anti-entropy restores a node's lost records within one interval.
func TestAntiEntropyRestoresRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		var ids []string
		for i := range 50 {
			ids = append(ids, fmt.Sprintf("id%02d", i))
			l.request(0, "put", ids[i])
		}
		want := strings.Join(ids, " ")
		l.waitForList(want, time.Second)
		l.nodes[1].store.mu.Lock()
		clear(l.nodes[1].store.items)
		l.nodes[1].store.mu.Unlock()
		l.waitForList(want, 7*time.Second) // Peers offer back its own records and resend theirs.
		if s := l.nodes[1].syncer.Stats(); s.Adopted == 0 {
			t.Errorf("%+v", s)
		}
	})
}
