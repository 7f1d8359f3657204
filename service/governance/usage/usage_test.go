package usage_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

type node struct {
	*st.Node

	t       *testing.T
	file    string
	queries *usage.Queries
	usage   *usage.Service
}

func key(name string) naming.Key { return st.Service("public", name) }

func newNode(t *testing.T, of *st.Node) *node {
	t.Helper()
	n := &node{Node: of, t: t, file: filepath.Join(t.TempDir(), "usage.bin")}
	n.open(peers.Alone(""))
	return n
}

func (n *node) open(others *peers.Nodes) {
	n.queries = usage.NewQueries()
	n.usage = usage.New(usage.Options{Queries: n.queries, Naming: n.Naming, Config: n.Config, Peers: others, File: n.file, Log: slog.New(slog.DiscardHandler)})
}

func (n *node) restart() {
	ctx, stop := context.WithCancel(n.t.Context())
	stop()
	st.Must(n.t, n.usage.Run(ctx))
	n.open(peers.Alone(""))
}

func (n *node) run(d time.Duration) {
	ctx, stop := context.WithTimeout(n.t.Context(), d+time.Second)
	defer stop()
	st.Must(n.t, n.usage.Run(ctx))
}

// connect opens a connection with ip as its ID, and registers an instance of k through it.
func (n *node) connect(ip string, k naming.Key) {
	n.Naming.Connect(ip, ip)
	st.Must(n.t, n.Naming.Publish(ip, k, []naming.Registration{{Key: k, IP: ip, Port: 80, Cluster: "DEFAULT", Weight: 1, Healthy: true, Enabled: true, Ephemeral: true}}))
}

func (n *node) report() *usage.Report {
	return n.usage.Report(n.t.Context(), "public", 365, auth.Viewer{})
}

func formatEdges(edges []usage.Edge) string {
	return st.Join(edges, func(e usage.Edge) string {
		return fmt.Sprintf("%s:%s>%s %d/%d", e.From.Kind, e.From.Name, e.To.Name, e.Clients, e.Queries)
	})
}

func TestCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		n := newNode(t, c.Nodes[0])
		n.connect("10.1.0.1", key("web"))
		n.Register(key("sidecar"), "10.1.0.1")
		n.Register(key("db"), "10.1.0.2")
		for _, name := range []string{"web", "db"} {
			st.Must(t, n.Naming.Follow("10.1.0.1", naming.Subscriber{Key: key(name)}))
		}
		n.queries.Service(key("db"), "10.1.0.1", "-", "") // ambiguous: two services share this address
		n.queries.Service(key("gone"), "10.1.0.3", `a"\`, "")
		n.queries.Service(key("gone"), "10.1.0.3", "two\nlines", "")
		n.queries.Service(st.Service("dev", "db"), "10.1.0.3", "", "")
		n.Listen(st.Config("", "absent"), "10.1.0.2")
		r := n.report()
		st.Equal(t, "edges", formatEdges(r.Edges), `others:>gone 0/1, client:10.1.0.1>db 0/1, application:a"\>gone 0/1, service:web>db 1/0`)
		st.Equal(t, "unused", n.usage.Unused(r), []usage.Party{usage.OfService(key("sidecar")), usage.OfService(key("web"))})
		st.Equal(t, "quoted in DOT", strings.Contains(string(r.DOT()), `"application:a\"\\" -> "service:public/G@@gone"`), true)
		r = n.usage.Report(t.Context(), "public", 1, c.User("r", "public:G:naming/db"))
		st.Equal(t, "edges of a user", formatEdges(r.Edges), "others:>db 1/0, client:10.1.0.1>db 0/1")
		st.Equal(t, "unused of a user", len(n.usage.Unused(r)), 0)
	})
}

func TestSavedPeriodically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, st.New(t, 1).Nodes[0])
		st.Must(t, os.WriteFile(n.file, []byte("damaged"), 0o600))
		n.open(peers.Alone(""))
		n.connect("10.1.0.1", key("web"))
		st.Must(t, n.Naming.Follow("10.1.0.1", naming.Subscriber{Key: key("db")}))
		var running sync.WaitGroup
		first := *n
		running.Go(func() { first.run(15 * time.Minute) })
		faketime.Pass(61 * time.Second)
		st.Must(t, n.Naming.Unfollow("10.1.0.1", key("db")))
		faketime.Pass(10 * time.Minute)
		n.open(peers.Alone(""))
		st.Equal(t, "after a crash", formatEdges(n.report().Edges), "service:web>db 0/0")
		running.Wait()
	})
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, &st.Node{}) // no database, whose timers would run for 90 days
		n.queries.Service(key("db"), "", "old", "")
		n.restart()
		faketime.Pass(usage.MaxDays * 24 * time.Hour)
		n.queries.Service(key("db"), "", "new", "")
		n.run(time.Minute)
		st.Equal(t, "in the end", formatEdges(n.report().Edges), "application:new>db 0/1")
	})
}

func TestFullTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, st.New(t, 1).Nodes[0])
		for i := range 100_000 {
			n.queries.Service(st.Service("dev", "busy"), "", strconv.Itoa(i), "")
			if (i+1)%5000 == 0 {
				n.report()
			}
		}
		n.queries.Service(key("rare"), "", "first", "")
		st.Equal(t, "without room", formatEdges(n.report().Edges), "others:>rare 0/1")
		faketime.Pass(time.Hour)
		n.run(time.Minute)
		n.queries.Service(key("rare"), "", "second", "")
		st.Equal(t, "after idle edges made room", formatEdges(n.report().Edges), "others:>rare 0/1, application:second>rare 0/1")
		st.Equal(t, "lossy", n.report().Lossy, false)
		st.Equal(t, "evicted", formatEdges(n.usage.Report(t.Context(), "dev", 1, auth.Viewer{}).Edges[:1]), "others:>busy 0/10000")
		for i := range usage.MaxEdges { // overflow the stripes without draining them
			n.queries.Service(st.Service("dev", "busy"), "", strconv.Itoa(i), "")
		}
		st.Equal(t, "lossy after a flood", n.report().Lossy, true)
	})
}

func TestConcurrentQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, st.New(t, 1).Nodes[0])
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for i := range 5000 {
					n.queries.Service(key("db"), "", "web", "")
					if i%1000 == 0 {
						n.report()
					}
				}
			})
		}
		all.Wait()
		st.Equal(t, "edges", formatEdges(n.report().Edges), "application:web>db 0/20000")
	})
}

// liveHeapBytes returns the size of the live heap, which does not depend on machine load. No other
// test may run concurrently.
func liveHeapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, st.New(t, 1).Nodes[0])
		for i := range 500 {
			n.connect(fleetIP(i, 0), fleetKey(i%50))
			for to := range 20 {
				st.Must(t, n.Naming.Follow(fleetIP(i, 0), naming.Subscriber{Key: fleetKey(100 + to)}))
			}
		}
		sample := func() { n.usage.Report(t.Context(), "none", 1, auth.Viewer{}) }
		before := liveHeapBytes()
		sample()
		size, allocations := liveHeapBytes()-before, testing.AllocsPerRun(2, sample)
		t.Logf("1,000 edges take %d bytes; a sample of 10,000 subscriptions allocates %v times", size, allocations)
		if size > 300_000 || allocations > 100 || len(n.report().Edges) != 1000 {
			t.Fail()
		}
		client := netip.MustParseAddr("2001:db8::1")
		st.Equal(t, "allocations of queries", testing.AllocsPerRun(100, func() {
			n.queries.Service(key("db"), "10.1.0.1", "web", "")
			n.queries.Config(st.Config("", "a"), "10.1.0.1", "web", "")
			n.queries.DNS(key("db"), client)
		}), 0)
	})
}

// BenchmarkQuery includes the background work. With many callers, no query repeats before it is
// moved to the table.
func BenchmarkQuery(b *testing.B) {
	for _, callers := range []int{1, 100_000} {
		b.Run(strconv.Itoa(callers), func(b *testing.B) {
			q, ips := usage.NewQueries(), make([]string, callers)
			for i := range ips {
				ips[i] = fleetIP(i, 0)
			}
			s := usage.New(usage.Options{Queries: q, Peers: peers.Alone(""), File: filepath.Join(b.TempDir(), "usage.bin")})
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				q.Service(key("orders"), ips[i%callers], "checkout", "")
				if i%6000 == 0 {
					s.Report(b.Context(), "none", 1, auth.Viewer{})
				}
			}
		})
	}
}

func TestFailedServiceIsNotMistakenForItsNeighbor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := st.New(t, 1)
		cluster.Start()
		const ip = "127.0.0.9"
		n := newNode(t, cluster.Nodes[0])
		n.connect(ip, key("gateway"))
		n.connect(ip, key("orders"))
		name := func() string { return n.usage.Namer(auth.Viewer{})(ip, "app") }
		st.Equal(t, "with two services", name(), "app")
		st.Must(t, n.Naming.Publish(ip, key("orders"), nil))
		st.Equal(t, "after one has failed", name(), "app")
		time.Sleep(61 * time.Minute)
		st.Equal(t, "an hour later", name(), "gateway")
	})
}
