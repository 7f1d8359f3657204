package clients_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// caller holds the arguments of Limiter.Allow that identify a client.
type caller struct{ account, remote, reported string }

// send sends n requests now, and returns the number that were allowed.
func (c caller) send(l *clients.Limiter, n int) (allowed int) {
	for range n {
		if l.Allow(time.Now(), c.account, c.remote, c.reported, clients.StateRequest{}) {
			allowed++
		}
	}
	return allowed
}

func loudestOf(t *testing.T, l *clients.Limiter) []clients.LoudClient {
	t.Helper()
	return clients.New(clients.Options{Peers: peers.Alone("a:1"), Limiter: l}).Loudest(t.Context()).Clients
}

func TestLimiterRefillsAtTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, c := clients.NewLimiter(clients.LimiterOptions{Rate: 10, Burst: 30}), caller{remote: "10.0.0.1:1"}
		var rejected int
		for _, step := range []struct {
			idle time.Duration
			want int
		}{{0, 30}, {99 * time.Millisecond, 0}, {time.Millisecond, 1}, {time.Second, 10}, {time.Hour, 30}} {
			time.Sleep(step.idle)
			if got := c.send(l, 100); got != step.want {
				t.Errorf("after %v: allowed %d requests, want %d", step.idle, got, step.want)
			}
			rejected += 100 - step.want
		}
		if got := l.Rejected(); got != uint64(rejected) {
			t.Errorf("Rejected() = %d, want %d", got, rejected)
		}
	})
}

// A request with a slow body is counted long after it arrived.
func TestLimiterAcceptsRequestsOutOfOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, c, early := clients.NewLimiter(clients.LimiterOptions{Rate: 1}), caller{remote: "10.0.0.1:1"}, time.Now()
		time.Sleep(time.Minute)
		c.send(l, 1)
		if !l.Allow(early, "", c.remote, "", clients.StateRequest{}) {
			t.Error("the slow request was rejected")
		}
		if got := c.send(l, 100); got != 8 {
			t.Errorf("allowed %d more requests, want the remaining 8 of the default burst", got)
		}
	})
}

func TestLimiterIdentifiesClients(t *testing.T) {
	proxies, err := egress.Parse([]string{"10.9.0.0/16"})
	st.Must(t, err)
	const a, b, proxy = "10.0.0.1:1", "10.0.0.2:1", "10.9.0.1:1"
	for _, tc := range []struct {
		name          string
		byAccount     bool
		first, second caller
		shared        bool
	}{
		{"two ports", false, caller{"", a, ""}, caller{"", "10.0.0.1:2", ""}, true},
		{"two addresses", false, caller{"", a, ""}, caller{"", b, ""}, false},
		{"two IPv6 ports", false, caller{"", "[fd00::1]:1", ""}, caller{"", "[fd00::1]:2", ""}, true},
		{"two accounts", false, caller{"ann", a, ""}, caller{"bob", a, ""}, false},
		{"anonymous beside an account", false, caller{"", a, ""}, caller{"ann", a, ""}, false},
		{"an account at two addresses", false, caller{"ann", a, ""}, caller{"ann", b, ""}, false},
		{"by account: two addresses", true, caller{"ann", a, ""}, caller{"ann", b, ""}, true},
		{"by account: anonymous", true, caller{"", a, ""}, caller{"", b, ""}, false},
		{"by account: named like an address", true, caller{"", a, ""}, caller{"10.0.0.1", b, ""}, false},
		{"long names", true, caller{strings.Repeat("x", 300) + "1", a, ""}, caller{strings.Repeat("x", 300) + "2", a, ""}, false},
		{"forged address to evade", false, caller{"", a, "10.1.1.1"}, caller{"", a, "10.1.1.2"}, true},
		{"forged address of another client", false, caller{"", a, "10.0.0.2"}, caller{"", b, ""}, false},
		{"two clients of a proxy", false, caller{"", proxy, "10.1.1.1"}, caller{"", proxy, "10.1.1.2"}, false},
		{"direct and through a proxy", false, caller{"", proxy, "10.0.0.1"}, caller{"", a, ""}, true},
		{"invalid address from a proxy", false, caller{"", proxy, "x"}, caller{"", proxy, ""}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := clients.NewLimiter(clients.LimiterOptions{Rate: 1, Burst: 1, ByAccount: tc.byAccount, Proxies: proxies})
			tc.first.send(l, 1)
			if shared := tc.second.send(l, 1) == 0; shared != tc.shared {
				t.Errorf("%s: limit shared = %v, want %v", tc.name, shared, tc.shared)
			}
		})
	}
}

// Far more clients than the table holds neither reset the loud client's bucket nor inherit it.
func TestLimiterWithManyAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, loud := clients.NewLimiter(clients.LimiterOptions{Rate: 1, Burst: 5}), caller{remote: "192.0.2.1:1"}
		loud.send(l, 10)
		for i := range 100_000 {
			if quiet := (caller{remote: fmt.Sprintf("10.%d.%d.%d:1", i>>16, i>>8&255, i&255)}); quiet.send(l, 1) != 1 {
				t.Fatalf("the first request of %s was rejected", quiet.remote)
			}
		}
		if loud.send(l, 1) != 0 {
			t.Error("the loud client got a new bucket")
		}
		got, want := loudestOf(t, l), clients.LoudClient{Address: "192.0.2.1", Requests: 11, Rejected: 6, Peak: 11}
		if len(got) != 50 || got[0] != want {
			t.Errorf("got %d clients, starting with %+v; want 50, starting with %+v", len(got), got[0], want)
		}
	})
}

func TestLimiterIsExactUnderConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := clients.NewLimiter(clients.LimiterOptions{Rate: 100})
		var allowed atomic.Int64
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() { allowed.Add(int64(caller{remote: "10.0.0.1:1"}.send(l, 5000))) })
		}
		wg.Go(func() { l.Rejected(); loudestOf(t, l) })
		wg.Wait()
		if allowed.Load() != 1000 {
			t.Errorf("allowed %d requests, want 1000", allowed.Load())
		}
	})
}

func TestLimiterDoesNotAllocate(t *testing.T) {
	remotes := make([]string, 10_000)
	for i := range remotes {
		remotes[i] = fmt.Sprintf("10.0.%d.%d:1", i>>8, i&255)
	}
	l, now := clients.NewLimiter(clients.LimiterOptions{Rate: 1}), time.Now()
	if n := testing.AllocsPerRun(3, func() {
		for _, remote := range remotes {
			l.Allow(now, "ann", remote, "10.1.1.1", clients.StateRequest{})
		}
	}); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}

func TestLoudestCoversTheLastMinuteWithoutALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := clients.NewLimiter(clients.LimiterOptions{})
		steady, bursty := caller{"ann", "10.0.0.1:1", ""}, caller{"", "10.0.0.2:1", ""}
		if got := bursty.send(l, 200); got != 200 {
			t.Errorf("allowed %d requests, want all 200", got)
		}
		for range 90 {
			steady.send(l, 5)
			time.Sleep(time.Second)
		}
		want := []clients.LoudClient{
			{Address: "10.0.0.1", Account: "ann", Requests: 300, Peak: 5},
			{Address: "10.0.0.2", Requests: 100, Peak: 100}, // half of the previous minute
		}
		if diff := cmp.Diff(want, loudestOf(t, l)); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		time.Sleep(90 * time.Second)
		if got := loudestOf(t, l); len(got) != 0 {
			t.Errorf("idle clients are still listed: %+v", got)
		}
	})
}

func BenchmarkLimiter(b *testing.B) {
	l, now := clients.NewLimiter(clients.LimiterOptions{}), time.Now()
	for b.Loop() {
		l.Allow(now, "orders", "10.20.30.40:51234", "10.20.30.40", clients.StateRequest{})
	}
}

func TestAllowanceIsBounded(t *testing.T) {
	l, now := clients.NewLimiter(clients.LimiterOptions{Rate: 1, Burst: 5}), time.Now()
	connections := 0
	connect := func(requests, names int) (allowed int) {
		connections++
		var own clients.Allowance
		for i := range requests {
			if l.Allow(now, "", "127.0.0.1:1", "", clients.StateRequest{Key: fmt.Sprint(connections, i%names), Connection: &own}) {
				allowed++
			}
		}
		return allowed
	}
	got := []int{connect(100, 1), connect(100, 1), connect(3000, 3000), 0}
	for range 20 {
		got[3] += connect(1000, 1000)
	}
	now = now.Add(7 * time.Second)
	got = append(got, connect(100, 100))
	// The burst; one first request; one connection; the rest for the client; both buckets refilled.
	if diff := cmp.Diff([]int{5, 1, 1000, 8999, 5 + 7}, got); diff != "" {
		t.Error(diff)
	}
}
