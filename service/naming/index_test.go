package naming_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestIndexMatchesFullScan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, r := st.New(t, 1), rand.New(rand.NewPCG(1, 28))
		c.Start()
		n, viewers := c.Nodes[0].Naming, c.Viewers()
		for round := range 12 {
			st.Stir(t.Context(), n, r, []int{900, 5, 100}[round%3], true)
			compareCounts(t, n) // without waiting, because callers read their own writes
			time.Sleep(time.Duration(r.IntN(1+round*round)) * time.Second)
			synctest.Wait()
			compareCounts(t, n)
			for name, who := range viewers {
				compareScope(t, fmt.Sprint(round, " ", name), n, naming.Scope{Namespace: []string{"", "a", "", "b"}[round%4], Who: who})
			}
		}
	})
}

func TestTheIndexFollowsReplicasAndOwners(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, r := newTestCluster(t, 3), rand.New(rand.NewPCG(2, 28))
		compare := func(what string, nodes ...int) {
			synctest.Wait()
			for _, i := range nodes {
				compareCounts(t, l.nodes[i].s)
				compareScope(t, fmt.Sprint(what, " at node ", i), l.nodes[i].s, naming.Scope{})
			}
		}
		for _, n := range l.nodes {
			st.Stir(t.Context(), n.s, r, 200, false)
		}
		time.Sleep(2 * time.Second)
		compare("replicated", 0, 1, 2)
		before := l.nodes[0].s.Counts()
		l.nodes[2].stop()
		time.Sleep(20 * time.Second)
		compare("a node is lost", 0, 1)
		if after := l.nodes[0].s.Counts(); after.Owned <= before.Owned {
			t.Errorf("it has taken over nothing: %+v, then %+v", before, after)
		}
		l.startAgain(2)
		for range 4 {
			time.Sleep(10 * time.Second)
			compare("it is back", 0, 1, 2)
		}
	})
}

func anyService(naming.Key) bool { return true }

func compareCounts(t *testing.T, n *naming.Service) {
	t.Helper()
	want, unhealthy := naming.Counts{Services: len(n.Shown(anyService))}, 0
	for _, id := range n.Clients() {
		info, _ := n.Client(id)
		published, _ := n.Published(id)
		subscribed, _ := n.Subscribed(id)
		want.Clients, want.Instances, want.Subscribers = want.Clients+1, want.Instances+len(published), want.Subscribers+len(subscribed)
		if n.AnswersFor(id) {
			want.Owned, want.OwnedInstances = want.Owned+1, want.OwnedInstances+len(published)
		}
		switch {
		case info.Connected:
			want.Connected, want.Streams = want.Connected+1, want.Streams+len(subscribed)
		case info.Ephemeral:
			want.Ephemeral++
		default:
			want.Persistent++
		}
		unhealthy += len(slices.DeleteFunc(published, func(p naming.Publication) bool { return p.Instance.Healthy }))
	}
	st.Equal(t, "counts", n.Counts(), want)
	st.Equal(t, "unhealthy", n.Unhealthy(), unhealthy)
	st.Equal(t, "subscribers", len(n.FindSubscribers(anyService)), want.Subscribers)

	var grouped, names []string
	n.EachGrouped("a", func(b *naming.Brief) bool { grouped = append(grouped, b.Key().Grouped()); return true })
	views := n.Views(func(k naming.Key) bool { return k.Namespace == "a" })
	st.Equal(t, "by grouped name", strings.Join(grouped, ", "), st.Join(views, func(v *naming.View) string { return v.Grouped }))
	hidden := map[string]bool{"s1": true, "never": true}
	for _, v := range views {
		if v.Key.Group == "G" && !hidden[v.Key.Service] {
			names = append(names, v.Key.Service)
		}
	}
	first, total := n.FirstNames("a", "G", 7, hidden)
	st.Equal(t, "names", fmt.Sprint(first, total), fmt.Sprint(names[:min(7, len(names))], len(names)))
}

func compareScope(t *testing.T, what string, n *naming.Service, in naming.Scope) {
	t.Helper()
	isVisible := func(k naming.Key) bool {
		return (in.Namespace == "" || k.Namespace == in.Namespace) && in.Who.Sees(k.Resource())
	}
	views := n.Shown(isVisible)
	want, faulty := map[string]int{"placed": len(n.Placed(isVisible))}, 0
	for _, v := range views {
		for name, so := range map[string]bool{
			"services": true, "empty": len(v.Instances) == 0, "offline": isOffline(v), "ailing": v.Healthy() < len(v.Instances) && !isOffline(v),
			"down": len(v.Instances) > 0 && v.Healthy() == 0, "protected": v.Overridden(), "kept": len(v.Instances) > 0 || v.Meta != nil,
		} {
			if so {
				want[name]++
			}
		}
		want["instances"], want["healthy"] = want["instances"]+len(v.Instances), want["healthy"]+v.Healthy()
		want["disabled"], want["serving"] = want["disabled"]+v.Disabled(), want["serving"]+v.Serving()
		if slices.ContainsFunc(v.Instances, func(in *naming.Instance) bool { return !in.Healthy || !in.Enabled || in.Weight <= 0 }) {
			faulty++
		}
	}
	s := n.Sum(in)
	for name, got := range map[string]int{
		"services": s.Services, "empty": s.Empty, "offline": s.Offline, "ailing": s.Ailing, "down": s.Down, "protected": s.Protected, "kept": s.Kept,
		"instances": s.Instances, "healthy": s.Healthy, "disabled": s.Disabled, "serving": s.Serving, "placed": s.Placed,
	} {
		st.Equal(t, what+": "+name, got, want[name])
	}
	st.Equal(t, what+": faulty", len(n.Faulty(in)), faulty)
	owned := slices.DeleteFunc(n.ClientsHere(func(*naming.ClientInfo) bool { return true }, isVisible), func(id string) bool { return !n.AnswersFor(id) })
	st.Equal(t, what+": clients and subscribers", fmt.Sprint(n.ClientCounts(in)), fmt.Sprint(len(owned), len(n.FindSubscribers(isVisible))))

	slices.SortFunc(views, func(a, b *naming.View) int {
		return cmp.Or(cmp.Compare(a.Key.Service, b.Key.Service), cmp.Compare(a.Key.Group, b.Key.Group), cmp.Compare(a.Key.Namespace, b.Key.Namespace))
	})
	st.Equal(t, what+": by name", st.Join(n.FirstByName(in, 150), func(b *naming.Brief) string { return fmt.Sprint(b.Key()) }),
		st.Join(views[:min(150, len(views))], func(v *naming.View) string { return fmt.Sprint(v.Key) }))

	for _, match := range []func(*naming.ClientInfo) bool{nil, func(c *naming.ClientInfo) bool { return c.Port == 9 }} {
		all := n.ClientsHere(func(c *naming.ClientInfo) bool { return match == nil || match(c) }, isVisible)
		slices.Sort(all)
		ids, total := n.FirstClients(in, 150, match)
		st.Equal(t, what+": clients", fmt.Sprint(ids, total), fmt.Sprint(all[:min(150, len(all))], len(all)))
	}
}

func TestAListByAddressVisitsFewClients(t *testing.T) {
	t.Parallel()
	n := start(t, "")
	for i := range 2000 {
		register(t, n, reg(fmt.Sprint("s", i/10), fmt.Sprintf("10.0.%d.%d", i/500, i/2%250), uint16(80+i%2)))
	}
	ids, more := n.Roll(&naming.Roll{First: 20})
	st.Equal(t, "clients, and further addresses", fmt.Sprint(len(ids), more), "40 980")
}

func TestClientCountsOfANamespaceVisitNoInstance(t *testing.T) {
	n := start(t, "")
	for i := range 20_000 {
		register(t, n, reg("s", fmt.Sprintf("10.0.%d.%d", i/250, i%250), 80))
	}
	if allocs := testing.AllocsPerRun(100, func() { n.ClientCounts(naming.Scope{Namespace: naming.DefaultNamespace}) }); allocs > 20 {
		t.Errorf("%v allocations, want at most 20", allocs)
	}
}

// isOffline reports whether v has healthy instances, but none of them is serving.
func isOffline(v *naming.View) bool { return v.Healthy() > 0 && v.Serving() == 0 }
