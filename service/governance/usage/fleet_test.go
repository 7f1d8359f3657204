package usage_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/need"
)

const fleetServices, fleetReplicas, fleetConfigs = 500, 10, 40

// fleet generates usage events and tracks the edges that they should produce.
type fleet struct {
	*rand.Rand

	nodes    []*node
	calls    [fleetServices][]int
	expected map[[2]usage.Party]*usage.Edge
}

func fleetKey(i int) naming.Key    { return key(fmt.Sprintf("s%03d", i)) }
func fleetConfig(i int) config.Key { return st.Config("", fmt.Sprintf("c%02d", i)) }
func fleetIP(i, n int) string      { return fmt.Sprintf("10.%d.%d.%d", n+1, i/250, i%250) }

func newFleet(t *testing.T, c *st.Cluster) *fleet {
	t.Helper()
	f := &fleet{Rand: rand.New(rand.NewPCG(17, 1)), expected: map[[2]usage.Party]*usage.Edge{}}
	for _, n := range c.Nodes {
		f.nodes = append(f.nodes, newNode(t, n))
	}
	for i := range fleetServices {
		for range 3 { // call mostly later services in the same block of 25, and sometimes earlier ones
			if to := i - 2 + f.IntN(14); to >= 0 && to != i && to/25 == i/25 {
				f.calls[i] = append(f.calls[i], to)
			}
		}
		for n := range fleetReplicas * len(f.nodes) {
			f.nodes[n/fleetReplicas].connect(fleetIP(i, n%fleetReplicas), fleetKey(i))
		}
	}
	for i := range fleetConfigs {
		c.Nodes[0].Publish(fleetConfig(i), "a")
	}
	return f
}

func (f *fleet) expect(from, to usage.Party, via string, queries int64) {
	now, ends := time.Now().UnixMilli(), [2]usage.Party{from, to}
	if f.expected[ends] == nil {
		f.expected[ends] = &usage.Edge{From: from, To: to, First: now, Inferred: true}
	}
	e := f.expected[ends]
	e.Last, e.Queries, e.Inferred = now, e.Queries+queries, e.Inferred && via != usage.ViaSubscription && from.Kind == usage.KindService
	e.Via = slices.Compact(slices.Sorted(slices.Values(append(e.Via, via))))
}

// randomEvent makes a random instance use a service or config on a random node. It returns a
// function that ends the subscription or listener, or nil.
func (f *fleet) randomEvent() (end func()) {
	i, n := f.IntN(fleetServices), f.nodes[f.IntN(len(f.nodes))]
	if len(f.calls[i]) == 0 {
		return nil
	}
	from, ip := usage.OfService(fleetKey(i)), fleetIP(i, f.IntN(fleetReplicas))
	to, conf := fleetKey(f.calls[i][f.IntN(len(f.calls[i]))]), fleetConfig(i%(fleetConfigs-5))
	switch f.IntN(6) {
	case 0:
		n.queries.Service(to, ip, "unknown", "")
		f.expect(from, usage.OfService(to), usage.ViaQuery, 1)
	case 1:
		n.queries.DNS(to, netip.MustParseAddr(ip))
		f.expect(from, usage.OfService(to), usage.ViaDNS, 1)
	case 2:
		n.queries.Config(conf, ip, "", "")
		f.expect(from, usage.OfConfig(conf), usage.ViaQuery, 1)
	case 3:
		n.queries.Service(to, "192.0.2.1", "batch", "")
		f.expect(usage.Party{Kind: usage.KindApplication, Name: "batch"}, usage.OfService(to), usage.ViaQuery, 1)
	case 4:
		w, l := new(config.Waiter), new(st.Listener)
		l.Client().IP = ip
		n.Config.Cache().WatchAny(w, conf, l)
		f.expect(from, usage.OfConfig(conf), usage.ViaListener, 0)
		return w.Cancel
	default:
		st.Must(n.t, n.Naming.Follow(ip, naming.Subscriber{Key: to}))
		f.expect(from, usage.OfService(to), usage.ViaSubscription, 0)
		return func() { st.Must(n.t, n.Naming.Unfollow(ip, to)) }
	}
	return nil
}

// simulateWeek generates a week of events. Every node restarts once or twice a day.
func (f *fleet) simulateWeek() {
	daily := need.Size(1, 2)
	for range 7 * daily {
		faketime.Pass(24 * time.Hour / time.Duration(daily))
		var ends []func()
		for range 1000 {
			if end := f.randomEvent(); end != nil {
				ends = append(ends, end)
			}
		}
		for _, n := range f.nodes {
			n.restart()
		}
		for _, end := range ends {
			end()
		}
	}
}

// After a week with 500 services and 5,000 instances on three nodes, reports have no missing or
// spurious edges.
func TestFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 3)
		f, began := newFleet(t, c), time.Now().UnixMilli()
		st.Must(t, c.DB.Close()) // the database is no longer needed, and its timers would run for a week
		f.simulateWeek()
		for _, n := range f.nodes {
			n.open(n.Peers)
		}
		c.Start()
		for i, days := range []int{7, 3, 1} {
			start := time.Now().AddDate(0, 0, -days).UnixMilli()
			maps.DeleteFunc(f.expected, func(_ [2]usage.Party, e *usage.Edge) bool { return e.Last < start })
			r := f.nodes[i].usage.Report(t.Context(), "public", days, auth.Viewer{})
			st.Equal(t, "edges, since, lossy", fmt.Sprint(len(r.Edges), r.Since, r.Lossy), fmt.Sprint(len(f.expected), began, false))
			for _, e := range r.Edges {
				want := f.expected[[2]usage.Party{e.From, e.To}]
				if want == nil || e.Last != want.Last || (days == 7 && (e.Seen != want.Seen || !slices.Equal(e.Via, want.Via))) {
					t.Fatalf("%d days: %+v, want %+v", days, e, want)
				}
			}
			f.checkFindings(t, f.nodes[i].usage, r)
		}
	})
}

// dependents returns the transitive closure of the expected edges, computed by iterating to a fixed
// point.
func (f *fleet) dependents() map[string]map[string]bool {
	of := map[string]map[string]bool{}
	for grown := true; grown; {
		grown = false
		for _, e := range f.expected {
			if of[e.To.Name] == nil {
				of[e.To.Name] = map[string]bool{}
			}
			all := of[e.To.Name]
			before := len(all)
			all[e.From.Name] = true
			maps.Copy(all, of[e.From.Name])
			grown = grown || len(all) > before
		}
	}
	return of
}

func (f *fleet) checkFindings(t *testing.T, s *usage.Service, r *usage.Report) {
	t.Helper()
	of := f.dependents()
	var all []usage.Party
	var cycles [][]usage.Party
	for i := range fleetServices {
		all = append(all, usage.OfService(fleetKey(i)))
	}
	for i := range fleetConfigs {
		all = append(all, usage.OfConfig(fleetConfig(i)))
	}
	for i, p := range all {
		if of[p.Name][p.Name] {
			if cycle := slices.DeleteFunc(slices.Clone(all), func(o usage.Party) bool { return !of[p.Name][o.Name] || !of[o.Name][p.Name] }); cycle[0] == p {
				cycles = append(cycles, cycle)
			}
		}
		if i%23 == 0 {
			got, want := map[string]bool{p.Name: true}, map[string]bool{p.Name: true}
			maps.Copy(want, of[p.Name])
			for _, a := range r.Impact(p) {
				got[a.Name] = true
			}
			st.Equal(t, "impact of "+p.Name, got, want)
		}
	}
	unused := slices.DeleteFunc(all, func(p usage.Party) bool { return of[p.Name] != nil })
	t.Logf("%d edges, %d cycles, %d unused", len(r.Edges), len(cycles), len(unused))
	st.Equal(t, "cycles", r.Cycles(), cycles) // nil is not equal to empty, so the generator must produce cycles
	st.Equal(t, "unused", s.Unused(r), unused)
}
