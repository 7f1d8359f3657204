package naming_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// startInMemory returns a service without a database.
func startInMemory(t *testing.T) *naming.Service {
	t.Helper()
	s, err := naming.New(naming.Options{})
	mustSucceed(t, err)
	return s
}

func TestRejectedBatchKeepsPreviousInstances(t *testing.T) {
	s := startInMemory(t)
	s.Connect("conn", "10.0.0.1")
	publish(t, s, "conn", "s", 1, 2)
	for _, tt := range []struct {
		name  string
		batch []naming.Registration
		code  service.Code
	}{
		{"too many instances", make([]naming.Registration, naming.MaxBatch+1), service.TooLarge},
		{"invalid last instance", []naming.Registration{*reg("s", "10.0.0.1", 3), *reg("s", "10.0.0.1", 4, cluster("a_b"))}, service.BadInstance},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := s.PublishBatch(t.Context(), "conn", keyOf("s"), tt.batch); !service.Is(err, tt.code) {
				t.Errorf("got error %v, want code %d", err, tt.code)
			}
			assertEqual(t, portsOf(s, "s"), []uint16{1, 2})
		})
	}
}

// A request that arrives after its connection has closed must not change the registry, because no
// later disconnect would undo the change.
func TestClosedConnectionIsRejected(t *testing.T) {
	s, k := startInMemory(t), keyOf("s")
	s.Connect("reconnecting", "10.0.0.1")
	publish(t, s, "reconnecting", "s", 1)
	s.Connect("closed", "10.0.0.1")
	publish(t, s, "closed", "s", 2)
	s.Disconnect("reconnecting", true)
	s.Disconnect("closed", false)
	for name, request := range map[string]func(id string) error{
		"publish":     func(id string) error { return s.Publish(id, k, []naming.Registration{*reg("s", "10.0.0.1", 3)}) },
		"withdraw":    func(id string) error { return s.Withdraw(t.Context(), id, reg("s", "10.0.0.1", 1)) },
		"subscribe":   func(id string) error { return s.Follow(id, naming.Subscriber{Key: k}) },
		"unsubscribe": func(id string) error { return s.Unfollow(id, k) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, id := range []string{"reconnecting", "closed"} {
				if err := request(id); !errors.Is(err, naming.ErrDisconnected) {
					t.Errorf("connection %q: got error %v, want %v", id, err, naming.ErrDisconnected)
				}
			}
			assertEqual(t, portsOf(s, "s"), []uint16{1})
		})
	}
}

func TestOversizedSubscriptionIsRejected(t *testing.T) {
	s := startInMemory(t)
	s.Connect("conn", "10.0.0.1")
	mustSucceed(t, s.Follow("conn", naming.Subscriber{Key: keyOf("s"), Clusters: strings.Repeat("c", 4096)}))
	wantCode(t, s.Follow("conn", naming.Subscriber{Key: keyOf("s"), Clusters: strings.Repeat("c", 4096), Agent: "a"}), service.BadParam,
		"the cluster names, application name and user agent of a subscription are limited to 4096 bytes in total")
}

func TestFullResponseCacheAcceptsNewQueries(t *testing.T) {
	s := startInMemory(t)
	s.Connect("conn", "10.0.0.1")
	publish(t, s, "conn", "s", 1)
	for i := range 100 {
		q := naming.List{Key: keyOf("s"), Clusters: strings.Repeat("c", i)}
		if first := s.Info(q, false); first.Answer != s.Info(q, false).Answer {
			t.Fatalf("query %d was rendered twice", i)
		}
	}
}

func TestUnsubscribingPreservesTheOrder(t *testing.T) {
	s, k, order := startInMemory(t), keyOf("s"), []string{}
	for id := range strings.SplitSeq("abcdefga", "") {
		s.Connect(id, "10.0.0.1")
		mustSucceed(t, s.Follow(id, naming.Subscriber{Key: k}))
	}
	mustSucceed(t, errors.Join(s.Unfollow("c", k), s.Unfollow("f", k)))
	for _, sub := range s.Subscribers(k) {
		order = append(order, sub.ClientID)
	}
	assertEqual(t, strings.Join(order, ""), "abdeg")
}

func TestPeersAreNotifiedOfWholeBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2)
		home, replica := c.node(0), c.node(1)
		sizes := make(chan int, 100)
		watch := func() { sizes <- len(replica.s.View(keyOf("s")).Instances) }
		replica.watch.Store(&watch)
		home.s.Connect("conn", "10.0.0.1")
		port := uint16(0)
		for _, size := range []int{3, 1, 1000, 2} {
			var batch []naming.Registration
			for range size {
				port++
				batch = append(batch, *reg("s", "10.0.0.1", port))
			}
			mustSucceed(t, home.s.PublishBatch(t.Context(), "conn", keyOf("s"), batch))
			time.Sleep(time.Second)
			assertEqual(t, len(sizes), 1)
			assertEqual(t, <-sizes, size)
		}
	})
}

func TestOnlyADeregisteringBatchWaitsForPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2)
		c.net.Delay(peerAt(0), peerAt(1), 50*time.Millisecond)
		s := c.node(0).s
		waits := func(id string, ports ...uint16) bool {
			var batch []naming.Registration
			for _, port := range ports {
				batch = append(batch, *reg("s", "10.0.0.1", port))
			}
			start := time.Now()
			s.Connect(id, "10.0.0.1")
			mustSucceed(t, s.PublishBatch(t.Context(), id, keyOf("s"), batch))
			return time.Since(start) > 0
		}
		assertEqual(t, []bool{waits("a", 1), waits("a", 1, 2), waits("a", 1, 3)}, []bool{false, false, true})
		s.Moving("a")
		assertEqual(t, waits("b", 1, 3), false)
		s.Moving("b")
		assertEqual(t, waits("c", 1), true)
	})
}

func TestReconnectNotifiesOnlyOfChanges(t *testing.T) {
	s, notified := startInMemory(t), false
	s.Observe(func(string, []naming.Key) { notified = true })
	a, b, heavy := *reg("s", "10.0.0.1", 1), *reg("s", "10.0.0.1", 2), *reg("s", "10.0.0.1", 2)
	heavy.Weight = 7
	var got []bool
	for i, batch := range [][]naming.Registration{{a}, {a}, {a, b}, {b, a}, {a, heavy}, {a}} {
		id := strings.Repeat("c", i+1)
		s.Connect(id, "10.0.0.1")
		notified = false
		mustSucceed(t, s.Publish(id, keyOf("s"), batch))
		got = append(got, notified)
		s.Moving(id)
	}
	assertEqual(t, got, []bool{true, false, true, false, true, true})
}
