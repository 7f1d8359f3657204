package node

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/naming"
)

type topologyResponse struct {
	Nodes []struct {
		ID, Health                  string
		Instances, Healthy, Members int
	}
	Edges []struct {
		From, To    string
		Subscribers int
	}
	Alone    int
	Impact   *struct{ Services, Subscribers int }
	Answered []struct{ OK bool }
}

func (r *topologyResponse) describe() (nodes, edges []string) {
	for _, n := range r.Nodes {
		nodes = append(nodes, n.ID+" "+n.Health)
	}
	for _, e := range r.Edges {
		edges = append(edges, fmt.Sprintf("%s > %s %d", e.From, e.To, e.Subscribers))
	}
	slices.Sort(edges)
	return nodes, edges
}

// subscribeUDP subscribes to a service as a Nacos 1.x client does.
func subscribeUDP(t *testing.T, g testNode, service, ip, app string) {
	t.Helper()
	w := g.call(http.MethodGet, "/nacos/v1/ns/instance/list?"+form("serviceName", service, "udpPort", "4000", "clientIP", ip, "app", app).Encode(), func(r *http.Request) {
		r.RemoteAddr = ip + ":50000"
		r.Header.Set("User-Agent", "Nacos-Java-Client:v1.4.6")
	})
	if w.Code != http.StatusOK {
		t.Fatal(w.Code, w.Body)
	}
}

func TestTopology(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	register(t, g, "order", "192.0.2.1", "")
	register(t, g, "stock", "192.0.2.2", "")
	register(t, g, "stock", "192.0.2.3", "&healthy=false")
	register(t, g, "price", "192.0.2.4", "&healthy=false")
	register(t, g, "lone", "192.0.2.5", "")
	subscribeUDP(t, g, "stock", "192.0.2.1", "shop") // the IP address of order
	subscribeUDP(t, g, "price", "192.0.2.2", "shop") // the IP address of stock
	subscribeUDP(t, g, "order", "192.0.2.77", "web")
	subscribeUDP(t, g, "order", "192.0.2.78", "web")
	subscribeUDP(t, g, "nowhere", "192.0.2.79", "unknown")
	const at = "service:DEFAULT_GROUP@@"
	line := func(from, to string, n int) string { return fmt.Sprintf("%s > %s%s %d", from, at, to, n) }
	for name, tt := range map[string]struct {
		ask          []string
		nodes, edges []string
	}{
		"all": {
			nil,
			[]string{"application:web unknown", "client:192.0.2.79 unknown", at + "lone ok", at + "nowhere empty", at + "order ok", at + "price bad", at + "stock warn"},
			[]string{line("application:web", "order", 2), line("client:192.0.2.79", "nowhere", 1), line(at+"order", "stock", 1), line(at+"stock", "price", 1)},
		},
		"around one": {[]string{"focus", at + "stock"}, []string{at + "order ok", at + "price bad", at + "stock warn"}, []string{line(at+"order", "stock", 1), line(at+"stock", "price", 1)}},
		"deeper":     {[]string{"focus", at + "price", "depth", "2"}, []string{at + "order ok", at + "price bad", at + "stock warn"}, []string{line(at+"order", "stock", 1), line(at+"stock", "price", 1)}},
		"alone":      {[]string{"focus", at + "lone"}, []string{at + "lone ok"}, nil},
		"addresses": {
			[]string{"groupBy", "client", "focus", at + "order"},
			[]string{"client:192.0.2.77 unknown", "client:192.0.2.78 unknown", at + "order ok"},
			[]string{line("client:192.0.2.77", "order", 1), line("client:192.0.2.78", "order", 1)},
		},
		"groups":    {[]string{"groupBy", "group"}, []string{"application:web unknown", "client:192.0.2.79 unknown", "group:DEFAULT_GROUP unknown"}, []string{"application:web > group:DEFAULT_GROUP 2", "client:192.0.2.79 > group:DEFAULT_GROUP 1"}},
		"elsewhere": {[]string{"namespaceId", "other"}, nil, nil},
	} {
		var seen topologyResponse
		if status, key := g.callConsole(t, http.MethodGet, "/topology", form(tt.ask...), &seen); status != 200 || len(seen.Answered) != 1 {
			t.Fatal(name, status, key)
		}
		nodes, edges := seen.describe()
		slices.Sort(tt.edges)
		if d := cmp.Diff(tt.nodes, nodes) + cmp.Diff(tt.edges, edges); d != "" {
			t.Errorf("%s: -want +got\n%s", name, d)
		}
		if name == "deeper" && (seen.Impact == nil || seen.Impact.Services != 2 || seen.Impact.Subscribers != 1) {
			t.Errorf("of price depend %+v", seen.Impact)
		}
	}
	for _, wrong := range [][]string{{"depth", "0"}, {"depth", "9"}, {"groupBy", "zone"}} {
		if status, _ := g.callConsole(t, http.MethodGet, "/topology", form(wrong...), nil); status != http.StatusBadRequest {
			t.Errorf("%v: %d", wrong, status)
		}
	}
	if status, key := g.callConsole(t, http.MethodGet, "/topology", form("focus", at+"none"), nil); status != http.StatusNotFound || key != "not_found" {
		t.Errorf("%d %s", status, key)
	}
}

// With many services, the topology omits those without dependencies and limits the number of graph
// nodes.
func TestTopologyIsBounded(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	for i := range 200 {
		register(t, g, fmt.Sprint("s", i), fmt.Sprint("192.0.2.", i), "")
	}
	var seen topologyResponse
	g.callConsole(t, http.MethodGet, "/topology", nil, &seen)
	if len(seen.Nodes) != 0 || seen.Alone != 200 {
		t.Errorf("%d nodes, %d alone", len(seen.Nodes), seen.Alone)
	}
	for i := range 180 {
		subscribeUDP(t, g, fmt.Sprint("s", i), "198.51.100.7", "busy")
	}
	g.callConsole(t, http.MethodGet, "/topology", nil, &seen)
	if len(seen.Nodes) > 150 || len(seen.Nodes) < 140 || seen.Alone != 20 {
		t.Errorf("%d nodes, %d alone", len(seen.Nodes), seen.Alone)
	}
	members, subscribers := 0, 0
	for _, n := range seen.Nodes {
		members += n.Members
	}
	for _, e := range seen.Edges {
		subscribers += e.Subscribers
	}
	if members != 181 || subscribers != 180 {
		t.Errorf("%d things and %d subscribers are drawn", members, subscribers)
	}
}

// Twenty applications each register 8 services, and subscribe to the same 100 others.
func TestTopologyCountsEveryDependent(t *testing.T) {
	t.Parallel()
	g := newNode(t, withoutAuth)
	registry := g.naming.service
	for ns, x := range map[string]struct {
		prefix  string
		callers int
	}{"plain": {"", 160}, "dubbo": {"providers:", 20}} {
		key := func(name ...any) naming.Key {
			return naming.Key{Namespace: ns, Group: "G", Service: fmt.Sprint(name...)}
		}
		for i := range 20 {
			app := fmt.Sprint(ns, i)
			registry.Connect(app, app)
			var err error
			for j := range 8 {
				k, metadata := key(x.prefix, app, ".", j), "application="+app
				err = errors.Join(err, registry.Publish(app, k, []naming.Registration{{Key: k, IP: app, Port: 80, Cluster: "DEFAULT", Weight: 1, Ephemeral: true, Metadata: metadata}}))
			}
			for j := range 100 {
				err = errors.Join(err, registry.Follow(app, naming.Subscriber{Key: key("s", j)}))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, days := range []string{"", "7"} {
			var seen topologyResponse
			g.callConsole(t, http.MethodGet, "/topology", form("namespaceId", ns, "focus", "service:G@@s7", "days", days), &seen)
			callers := 0
			for _, e := range seen.Edges {
				callers += e.Subscribers
			}
			if callers != x.callers || seen.Impact == nil || seen.Impact.Services != 160 || seen.Impact.Subscribers != 0 {
				t.Errorf("%s, days=%s: %d callers, impact %+v", ns, days, callers, seen.Impact)
			}
		}
	}
}
