package distro_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// encodedRecord is the wire form of a healthy record with ID "x" and revision 1.
const encodedRecord = "\x01x\x00\x01\x01\x01\x03\x01v"

func TestMalformedRequestChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		for _, tt := range []struct{ name, kind, body string }{
			{"unknown wire version", "distro.sync", "\x02" + encodedRecord},
			{"valid record before a truncated one", "distro.sync", "\x01" + encodedRecord + encodedRecord[:8]},
			{"truncated digest", "distro.digest", "\x01\x01\x00"},
			{"truncated bucket set", "distro.list", "\x01\x01\x00"},
			{"truncated ID", "distro.fetch", "\x01\x05x"},
			{"no bucket", "distro.dump", "\x01"},
			{"bucket out of range", "distro.dump", "\x01\x80\x08"},
		} {
			if _, err := l.nodes[0].peer.Call(t.Context(), host(1), tt.kind, []byte(tt.body)); peer.CodeOf(err) != peer.BadRequest {
				t.Errorf("%s: got %v, want a bad request error", tt.name, err)
			}
			l.waitForList("", 0)
		}
		if _, err := l.nodes[0].peer.Call(t.Context(), host(1), "distro.sync", []byte("\x01"+encodedRecord)); err != nil || l.nodes[1].list() != "x" {
			t.Errorf("valid request: %v; the node lists %q", err, l.nodes[1].list())
		}
	})
}

func TestPullRepairsWithoutUndoingLocalChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		source, n := l.nodes[0], l.nodes[1]
		for _, id := range []string{"deleted", "missing", "updated"} {
			source.put(id, "old", "", false)
		}
		faketime.Pass(time.Second)
		n.store.mu.Lock() // Modify the store directly, so that nothing is replicated.
		delete(n.store.items, "missing")
		n.store.items["updated"].value, n.store.items["updated"].rev = "new", n.syncer.Clock().Next(0)
		n.store.mu.Unlock()
		l.net.Delay(host(1), host(0), 10*time.Millisecond)
		n.del("deleted")

		if _, err := n.syncer.Pull(t.Context(), addr(0)); err != nil {
			t.Fatal(err)
		}
		if got, value := n.list(), n.store.snapshot()["updated"].value; got != "missing updated" || value != "new" {
			t.Errorf("the node lists %q, and the updated value is %q", got, value)
		}
		l.net.HealAll()
		faketime.Pass(time.Second)
	})
}

func TestPullReportsUnusableSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		l.nodes[1].stop()
		synctest.Wait()
		for source, want := range map[string]string{addr(1): "peer unreachable", addr(9): "not a member"} {
			if _, err := l.nodes[0].syncer.Pull(t.Context(), source); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", source, err, want)
			}
		}
	})
}

func TestCanceledInitialLoadLeavesNodeUnready(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		l.net.Part(host(0), host(1))
		l.restart(1, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s := l.nodes[1].syncer
		if s.WaitReady(ctx) {
			t.Error("the node is ready without its peer's records")
		}
		if err := s.WarmUp(ctx); !errors.Is(err, context.DeadlineExceeded) || s.Ready() {
			t.Errorf("WarmUp = %v, and Ready = %t", err, s.Ready())
		}
	})
}

func TestPartitionDoesNotBlockShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		faketime.Pass(time.Second)
		n := l.nodes[0]
		l.net.Part(host(0), host(1))
		n.put("x", "v", "", false)
		if !n.syncer.Flush(t.Context()) {
			t.Error("Flush returned false before the handover")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		n.syncer.Handover(ctx)
		if pending := n.syncer.Stats().Pending[addr(1)]; pending != 1 {
			t.Errorf("%d changes are pending, want 1", pending)
		}
		if n.syncer.Flush(t.Context()) {
			t.Error("Flush returned true after the handover")
		}
	})
}

func TestNewRequiresOptions(t *testing.T) {
	if _, err := distro.New(distro.Options{Store: newTestStore()}); err == nil {
		t.Error("got a Syncer without a peer or a membership")
	}
}

// A node never adopts a record that is bound to itself. It removes the replica instead, once the
// client has had time to reconnect.
func TestReplicaOfUnknownConnectionIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		home, n := l.nodes[0], l.nodes[1]
		n.store.Merge(addr(0), []distro.Record{{ID: "stale", Home: addr(0), Rev: 1, Heard: time.Now(), Data: []byte{1}}})
		faketime.Pass(distro.DefaultLost - distro.DefaultVerify)
		if home.list() != "" || n.list() != "stale" {
			t.Errorf("during the grace period, the home lists %q and the replica %q", home.list(), n.list())
		}
		faketime.Pass(2 * distro.DefaultVerify)
		l.waitForList("", 0)
	})
}
