package live_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	"github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// startMonitors starts the cluster and returns the monitor of its first node.
func startMonitors(c *servicetest.Cluster) (first *live.Monitor) {
	for _, n := range slices.Backward(c.Nodes) {
		first = live.New(live.Options{
			Nodes: nodes.New(nodes.Options{Ops: n.Ops, Peers: n.Peers}), Peers: n.Peers, Config: n.Config, Naming: n.Naming,
			Auth: c.Auth, Namespaces: c.Namespaces, Pushes: new(push.Stats), Masker: c.Masker, Listeners: n.Listeners,
		})
	}
	c.Start()
	return first
}

func TestOverviewVerdict(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		m, n, app := startMonitors(c), c.Nodes[0], servicetest.Config("dev", "app")
		glance := func(viewer auth.Viewer, ns string) (g live.Glance, verdict string) {
			g, err := m.Glance(t.Context(), viewer, ns, "en")
			servicetest.Must(t, err)
			return g, g.Verdict.Level + ": " + servicetest.Join(g.Verdict.Reasons, func(r live.Reason) string { return r.Key })
		}
		for _, id := range []string{"dev", "prod"} {
			servicetest.Must(t, c.Namespaces.Create(t.Context(), id, id, nil))
		}
		n.Publish(app, "1")
		faketime.Pass(time.Second)
		n.Register(servicetest.Service("dev", "cart"), "h1")
		n.Register(servicetest.Service("dev", "cart"), "h2", servicetest.Unhealthy)
		n.Register(servicetest.Service("prod", "mail"), "h3", servicetest.Unhealthy)
		n.Register(servicetest.Service("prod", "pay"), "h4", servicetest.Disabled)
		for name, x := range map[string]struct {
			viewer   auth.Viewer
			ns, want string
			changes  int
		}{
			"all":       {want: "bad: no_healthy_instance, out_of_traffic, unhealthy_instances, setup_needed", changes: 1},
			"namespace": {ns: "dev", want: "warn: unhealthy_instances, setup_needed", changes: 1},
			"user":      {viewer: c.User("r", "prod:*:*"), want: "bad: no_healthy_instance, out_of_traffic, setup_needed"},
		} {
			g, verdict := glance(x.viewer, x.ns)
			servicetest.Equal(t, name, verdict, x.want)
			servicetest.Equal(t, name+": changes", len(g.Changes), x.changes)
		}
		g, _ := glance(auth.Viewer{}, "dev")
		servicetest.Equal[any](t, "instances", g.Tiles["instances"], map[string]int{"total": 2, "healthy": 1, "disabled": 0})
	})
}

func TestUnknownNamespaces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		m, n := startMonitors(c), c.Nodes[0]
		unknown := func(viewer auth.Viewer) string {
			g, err := m.Glance(t.Context(), viewer, "public", "en")
			servicetest.Must(t, err)
			return servicetest.Join(slices.DeleteFunc(g.Problems, func(p live.Problem) bool { return p.Kind != "unknown_namespace" }), func(p live.Problem) string {
				return p.Target.Name + " " + p.Params["configs"] + " " + p.Params["services"]
			})
		}
		n.Publish(servicetest.Config("", "a"), "1")
		n.Publish(servicetest.Config("prdo", "a"), "1")
		n.Register(servicetest.Service("public", "cart"), "h1")
		n.Register(servicetest.Service("prdo", "cart"), "h1")
		n.Register(servicetest.Service("dve", "cart"), "h1")
		servicetest.Equal(t, "all", unknown(auth.Viewer{}), "dve 0 1, prdo 1 1")
		servicetest.Equal(t, "a user", unknown(c.User("r", "dve:*:*")), "dve 0 1")
		servicetest.Must(t, c.Namespaces.Create(t.Context(), "prdo", "prdo", nil))
		servicetest.Equal(t, "once it is created", unknown(auth.Viewer{}), "dve 0 1")
	})
}

func TestSearch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		m, n, dev := startMonitors(c), c.Nodes[0], c.User("r", "dev:*:*")
		servicetest.Must(t, c.Namespaces.Create(t.Context(), "prod", "Shopping", nil))
		n.Publish(servicetest.Config("dev", "a-shop"), "password: hunter\n  \nHost: db1")
		n.Publish(servicetest.Config("prod", "long"), strings.Repeat("Ⱥ", 300)+"end") // its lowercase form has more bytes
		n.Register(servicetest.Service("prod", "shop"), "10.1.0.7")
		servicetest.Must(t, n.Config.Publish(t.Context(), config.Publish{Key: servicetest.Config("dev", "a-shop"), Content: "password: hunter\npool: 9", Tag: "blue"}))
		content := []string{"content"}
		for name, x := range map[string]struct {
			q      live.Query
			viewer auth.Viewer
			want   string
			more   bool
		}{
			"prefixes first": {q: live.Query{Text: "shop"}, want: "service shop, namespace Shopping", more: true},
			"permissions":    {q: live.Query{Text: "shop"}, viewer: dev, want: "config a-shop"},
			"namespace":      {q: live.Query{Text: "shop", Kinds: []string{"config", "service"}, Namespace: new("dev")}, want: "config a-shop"},
			"address":        {q: live.Query{Text: "0.7:80"}, want: "instance shop"},
			"users":          {q: live.Query{Text: "user"}, want: "user user1"},
			"users, denied":  {q: live.Query{Text: "user"}, viewer: dev},
			"names only":     {q: live.Query{Text: "host"}},
			"content":        {q: live.Query{Text: "host", Kinds: content}, want: "line 3 Host: db1"},
			"a gray release": {q: live.Query{Text: "pool", Kinds: content}, want: "tag_blue line 2 pool: 9"},
			"a secret":       {q: live.Query{Text: "hunter", Kinds: content}},
			"a long line":    {q: live.Query{Text: "end", Kinds: content}, want: "line 1 " + strings.Repeat("Ⱥ", 100) + "end"},
		} {
			hits, more, err := m.Search(t.Context(), x.viewer, x.q, 2)
			servicetest.Must(t, err)
			servicetest.Equal(t, name+": more", more, x.more)
			servicetest.Equal(t, name, servicetest.Join(hits, func(h live.Hit) string {
				if h.Line > 0 {
					return strings.TrimSpace(fmt.Sprintf("%s line %d %s", h.Gray, h.Line, h.Snippet))
				}
				return h.Kind + " " + h.Name
			}), x.want)
		}
	})
}

func TestOverviewCountsOnlyVisibleClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		m, n := startMonitors(c), c.Nodes[1]
		for ns, ip := range map[string]string{"dev": "10.1.0.1", "prod": "10.1.0.2"} {
			n.Register(servicetest.Service(ns, "cart"), ip)
			n.Listen(servicetest.Config(ns, "cart"), ip) // does not exist
			for _, name := range []string{"cart.yaml", "db.yaml"} {
				n.Listen(servicetest.Config(ns, name), ip)
				n.Publish(servicetest.Config(ns, name), "1")
			}
		}
		for _, x := range []struct {
			viewer     auth.Viewer
			ns         string
			namespaces int
		}{{auth.Viewer{}, "", 2}, {auth.Viewer{}, "dev", 1}, {c.User("r", "prod:*:*"), "", 1}, {c.User("r", "other:*:*"), "", 0}} {
			g, err := m.Glance(t.Context(), x.viewer, x.ns, "en")
			servicetest.Must(t, err)
			servicetest.Equal[any](t, "listeners", g.Tiles["listeners"], map[string]int{"clients": 3 * x.namespaces, "configs": 2 * x.namespaces, "behind": x.namespaces})
			servicetest.Equal[any](t, "clients", g.Tiles["clients"], x.namespaces)
			servicetest.Equal(t, "has trends", g.Trends.Clients != nil || g.Trends.Listeners != nil, x.namespaces == 2)
		}
	})
}
