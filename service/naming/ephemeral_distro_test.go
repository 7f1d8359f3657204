package naming_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func node0() int { return 0 }

func TestRegistrationIsOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(1)
		r := reg("x", ip, 80, meta(`{"v":"1"}`), cluster("c1"))
		r.Weight = 2.5
		r.Enabled = false
		if err := l.nodes[1].s.Register(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		if took := l.waitForList("x", ip, time.Second); took > 50*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		synctest.Wait() // observers are notified after the list has changed
		first := l.nodes[1].s.View(keyOf("x"))
		for _, n := range l.nodes {
			if n.notifications.Load() == 0 {
				t.Errorf("no subscriber was notified at %d", n.i)
			}
			v := n.s.View(keyOf("x"))
			if diff := cmp.Diff(fmt.Sprintf("%s", first.List(first.Instances)), fmt.Sprintf("%s", v.List(v.Instances))); diff != "" {
				t.Errorf("node %d: %s", n.i, diff)
			}
			if v.Digest() != first.Digest() {
				t.Errorf("digest of node %d is %x, not %x", n.i, v.Digest(), first.Digest())
			}
		}
		if err := l.nodes[1].s.Deregister(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		if took := l.waitForList("x", "", time.Second); took > 50*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

func TestExpiryOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(2)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		faketime.Pass(14 * time.Second)
		l.waitForList("x", ip, 0)
		l.waitForList("x", ip+"!", 3*time.Second)
		faketime.Pass(12 * time.Second)
		l.waitForList("x", ip+"!", 0)
		l.waitForList("x", "", 5*time.Second)
	})
}

// A partitioned node keeps all instances for ClientExpired, and then expires those that it does not
// hear from. They come back when the partition heals.
func TestIsolatedNodeRejoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		var ips []string
		for i := range l.nodes {
			ip := l.ownedBy(i)
			l.send(0, "put", "x", ip)
			ips = append(ips, ip)
			stop := l.startHeartbeats(node0, "x", ip)
			defer stop()
		}
		want := sorted(ips)
		l.waitForList("x", want, time.Second)
		l.net.Isolate(peerAt(2), peerAt(0), peerAt(1))
		faketime.Pass(2 * time.Minute)
		l.waitForList("x", want, 0)
		faketime.Pass(2 * time.Minute)
		for _, n := range l.nodes[:2] {
			if got := n.list("x"); got != want {
				t.Errorf("node %d lists %q", n.i, got)
			}
		}
		if got := l.nodes[2].list("x"); got != "" {
			t.Errorf("alone, it lists %q", got)
		}
		l.net.HealAll()
		l.waitForList("x", want, 15*time.Second)
		faketime.Pass(2 * time.Minute)
		l.waitForList("x", want, 0)
	})
}

// When a node fails, its instances move to new owners and stay registered while their heartbeats
// continue.
func TestInstancesSurvivePeerFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(1)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		stop := l.startHeartbeats(node0, "x", ip)
		defer stop()
		notifications := l.nodes[0].notifications.Load()
		for _, i := range []int{1, 2} {
			l.nodes[i].stop()
			for range 60 {
				time.Sleep(time.Second)
				if got := l.nodes[0].list("x"); got != ip {
					t.Fatalf("without %d, node 0 lists %q", i, got)
				}
			}
		}
		if got := l.nodes[0].notifications.Load(); got != notifications {
			t.Errorf("subscribers were notified %d times of nothing", got-notifications)
		}
	})
}

func TestRestartedNodeLoadsAllInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(1)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		stop := l.startHeartbeats(node0, "x", ip)
		defer stop()
		l.restart(1, 10*time.Second)
		l.waitReady()
		l.waitForList("x", ip, 0)
		l.restart(2, 0)
		l.waitReady()
		l.waitForList("x", ip, 0)
		faketime.Pass(time.Minute)
		l.waitForList("x", ip, 0)
	})
}

// A restarted owner may have missed an instance's last heartbeats. Learning of them from peers must
// not restart the timeout.
func TestOwnerRestartDoesNotResetExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(0)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		l.nodes[0].stop()
		faketime.Pass(10 * time.Second)
		other := 2 // receives the last heartbeat; node 0 loads from node 1 first
		if distro.Owner(l.nodes[1].members.View(), naming.Address(ip, 80)) != addr(other) {
			t.Fatalf("%s is not node %d's", ip, other)
		}
		for range 4 {
			l.send(other, "beat", "x", ip)
			faketime.Pass(5 * time.Second)
		}
		l.startAgain(0)
		l.waitReady()
		faketime.Pass(14 * time.Second)
		l.waitForList("x", ip, 0)
		l.waitForList("x", ip+"!", 5*time.Second)
		if took := l.waitForList("x", "", time.Minute); took > 18*time.Second {
			t.Errorf("removed %v after it was found silent", took)
		}
	})
}

// A deregistration reaches all nodes, even if it was made during a partition or on a node that
// never had the instance. No replica restores the instance.
func TestDeregistrationWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(0)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		l.net.Isolate(peerAt(2), peerAt(0), peerAt(1))
		faketime.Pass(10 * time.Second)
		l.send(0, "del", "x", ip)
		if l.nodes[2].list("x") == "" {
			t.Fatal("the node that is alone heard of it")
		}
		l.net.HealAll()
		l.waitForList("x", "", 15*time.Second)
		for range 24 {
			faketime.Pass(10 * time.Second)
			l.waitForList("x", "", 0)
		}

		// Deregister on a node that has no replica.
		l.net.Isolate(peerAt(2), peerAt(0), peerAt(1))
		faketime.Pass(10 * time.Second)
		l.send(0, "put", "y", ip)
		time.Sleep(time.Millisecond) // give the two requests different timestamps
		if err := l.nodes[2].s.Deregister(t.Context(), reg("y", ip, 80)); err != nil {
			t.Fatal(err)
		}
		l.net.HealAll()
		l.waitForList("y", "", 15*time.Second)
	})
}

// stallKey is the context key for how long a request stalls right after the Outdated check.
type stallKey struct{}

func stallRequest(ctx context.Context) error {
	d, _ := ctx.Value(stallKey{}).(time.Duration)
	time.Sleep(d)
	return nil
}

func TestStalledRegistrationLosesToLaterDeregistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip, done := l.ownedBy(0), make(chan error)
		for _, name := range []string{"gone", "kept"} {
			go func() {
				done <- l.nodes[0].s.Register(context.WithValue(t.Context(), stallKey{}, 2500*time.Millisecond), reg(name, ip, 80))
			}()
		}
		time.Sleep(time.Second)
		if err := errors.Join(l.nodes[2].s.Deregister(t.Context(), reg("gone", ip, 80)), <-done, <-done); err != nil {
			t.Fatal(err)
		}
		l.waitForList("gone", "", 100*time.Millisecond) // before anti-entropy runs
		l.waitForList("kept", ip, time.Second)
	})
}

// A registration wins over an earlier deregistration on another node.
func TestReregistrationWinsOverDeregistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(0)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		l.net.Isolate(peerAt(2), peerAt(0), peerAt(1))
		faketime.Pass(10 * time.Second)
		l.send(0, "del", "x", ip)
		faketime.Pass(time.Second)
		l.send(2, "put", "x", ip) // this node never saw the deregistration
		l.net.HealAll()
		l.waitForList("x", ip, 15*time.Second)
	})
}

func TestManyServicesOfOneClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(1)
		const n = 40
		for i := range n {
			l.send(0, "put", fmt.Sprintf("s%d", i), ip)
		}
		stop := l.startHeartbeats(node0, "s0", ip) // only one service gets heartbeats
		defer stop()
		faketime.Pass(time.Minute)
		l.waitForList("s0", ip, 0)
		for i := 1; i < n; i++ {
			l.waitForList(fmt.Sprintf("s%d", i), "", time.Second)
		}
		for _, n := range l.nodes {
			if c := n.s.Counts(); c.Instances != 1 || c.Clients != 1 {
				t.Errorf("node %d has %+v", n.i, c)
			}
		}
	})
}

// A burst of registrations replicates quickly, and each node notifies its observers once per
// change, not once per peer.
func TestRegistrationStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		const n = 3_000
		for i := range n {
			ip := fmt.Sprintf("10.%d.%d.1", i/250, i%250)
			if _, err := l.nodes[i%3].route(t.Context(), request{Op: "put", Service: "x", IP: ip, Port: 80}); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		for _, nd := range l.nodes {
			for len(nd.s.View(keyOf("x")).Instances) < n {
				if time.Since(began) > time.Second {
					t.Fatalf("node %d has %d of them", nd.i, len(nd.s.View(keyOf("x")).Instances))
				}
				time.Sleep(time.Millisecond)
			}
			synctest.Wait() // observers are notified after the list has changed
			if got := nd.notifications.Load(); got != n {
				t.Errorf("node %d notified of %d changes", nd.i, got)
			}
		}
	})
}

// A subscription exists, and expires, only on the node where it was made.
func TestSubscriptionsAreLocal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		ip := l.ownedBy(1)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		stop := l.startHeartbeats(node0, "x", ip)
		defer stop()
		l.nodes[2].s.Subscribe(naming.Subscriber{Key: keyOf("x"), IP: ip, Port: 80, Agent: "Nacos-Java-Client:v1.4.6"})
		faketime.Pass(time.Minute)
		for i, want := range []int{0, 0, 1} {
			if got := l.nodes[i].s.Counts().Subscribers; got != want {
				t.Errorf("node %d has %d subscribers", i, got)
			}
		}
		for i := range l.nodes {
			if got, _ := l.nodes[i].s.SubscribersLike(t.Context(), keyOf("x"), true); len(got) != 1 || got[0].IP != ip {
				t.Errorf("node %d knows of %+v", i, got)
			}
		}
		if got, _ := l.nodes[0].s.SubscribersLike(t.Context(), keyOf("x"), false); len(got) != 0 {
			t.Errorf("node 0 itself has %+v", got)
		}
		faketime.Pass(5 * time.Minute)
		if got := l.nodes[2].s.Counts(); got.Subscribers != 0 || got.Instances != 1 {
			t.Errorf("at the end: %+v", got)
		}
	})
}

func TestMergeIgnoresMalformedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		ip := l.ownedBy(0)
		l.send(0, "put", "x", ip)
		l.waitForList("x", ip, time.Second)
		rec, ok := l.nodes[0].s.Encode(ip + ":80#true\x00public\x00DEFAULT_GROUP\x00x")
		if !ok {
			t.Fatal("no record")
		}
		for cut := range len(rec.Data) {
			bad := rec
			bad.ID = "9.9.9.9:80#true\x00public\x00DEFAULT_GROUP\x00y"
			bad.Data = rec.Data[:cut]
			if later := l.nodes[1].s.Merge(addr(0), []distro.Record{bad}); len(later) != 0 {
				t.Fatalf("cut at %d: %q stayed", cut, later)
			}
		}
		for _, id := range []string{"", "a", "a\x00b", "1.1.1.1:80#false\x00public\x00g\x00s", "1.1.1.1:80#true\x00public\x00g\x00s\x00t"} {
			bad := rec
			bad.ID = id
			l.nodes[1].s.Merge(addr(0), []distro.Record{bad})
			if _, ok := l.nodes[1].s.Encode(id); ok {
				t.Errorf("%q was taken in", id)
			}
		}
		if got := l.nodes[1].s.Counts(); got.Instances != 1 {
			t.Errorf("there are %+v", got)
		}
	})
}

func sorted(ips []string) string {
	return strings.Join(slices.Sorted(slices.Values(ips)), " ")
}
