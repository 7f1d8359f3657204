package live_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/live"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestCriticalIncidentsAreNeverOmitted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		m, n := startMonitors(c), c.Nodes[0]
		for i := range 110 {
			degraded := st.Service("public", fmt.Sprint("degraded", i))
			n.Register(degraded, "h1")
			n.Register(degraded, "h2", st.Unhealthy)
			n.Register(st.Service("public", fmt.Sprint("down", i)), "h3", st.Unhealthy)
		}
		g, err := m.Glance(t.Context(), auth.Viewer{}, "", "en")
		st.Must(t, err)
		counts := map[string]int{}
		for _, x := range g.Incidents {
			counts[x.Severity]++
		}
		st.Equal(t, "incidents", counts, map[string]int{"bad": 110, "warn": 100})
		st.Equal(t, "omitted, with the missing administrator", g.OmittedIncidents, 11)
	})
}

func TestOtherIncidentsDoNotHideUnknownNamespaces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		m, n := startMonitors(c), c.Nodes[0]
		for i := range 110 {
			degraded := st.Service(fmt.Sprint("uncreated", i), "pay")
			n.Register(degraded, "h1")
			n.Register(degraded, "h2", st.Unhealthy)
		}
		g, err := m.Glance(t.Context(), auth.Viewer{}, "", "en")
		st.Must(t, err)
		counts := map[string]int{}
		for _, x := range g.Incidents {
			counts[x.Problems[0].Kind]++
		}
		st.Equal(t, "unknown namespaces", counts["unknown_namespace"], 100)
		st.Equal(t, "incidents", len(g.Incidents), 200)
	})
}

func TestOverviewAndHealthMapRespectPermissions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		m, n, user := startMonitors(c), c.Nodes[0], c.User("r", "dev:*:*")
		st.Must(t, c.Namespaces.Create(t.Context(), "dev", "dev", nil))
		n.Register(st.Service("dev", "cart"), "h1")
		n.Register(st.Service("public", "pay"), "h2", st.Unhealthy)
		for name, x := range map[string]struct {
			viewer                  auth.Viewer
			ns, incidents, services string
			serviceTrend            bool
		}{
			"all":       {incidents: "service/public/G/pay, setup", services: "pay bad, cart ok", serviceTrend: true},
			"namespace": {ns: "dev", incidents: "setup", services: "cart ok"},
			"user":      {viewer: user, incidents: "setup", services: "cart ok"},
		} {
			g, err := m.Glance(t.Context(), x.viewer, x.ns, "en")
			st.Must(t, err)
			st.Equal(t, name+": incidents", st.Join(g.Incidents, func(x live.Incident) string { return x.ID }), x.incidents)
			st.Equal(t, name+": trend of services", g.Trends.Services != nil, x.serviceTrend)
			st.Equal(t, name+": health map", st.Join(m.HealthMap(x.viewer, x.ns).Services, func(h live.ServiceHealth) string { return h.Name + " " + h.Level }), x.services)
		}
	})
}

func TestOverviewOfSelectedNamespaces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		m, n := startMonitors(c), c.Nodes[0]
		for _, ns := range []string{"public", "dev", "prod"} {
			if ns != "public" {
				st.Must(t, c.Namespaces.Create(t.Context(), ns, ns, nil))
			}
			n.Register(st.Service(ns, "pay"), "h1", st.Unhealthy)
			n.Publish(st.Config(ns, "pay.yaml"), "1")
		}
		for _, x := range []struct {
			viewer    auth.Viewer
			incidents string
			count     int
		}{
			{auth.Viewer{}, "service/prod/G/pay, service/public/G/pay, setup", 2},
			{c.User("r", "*:*:*"), "service/prod/G/pay, service/public/G/pay, setup", 2},
			{c.User("r", "dev:*:*"), "setup", 0},
		} {
			viewer := x.viewer.Within([]string{"prod", "public"})
			g, err := m.Glance(t.Context(), viewer, "", "en")
			st.Must(t, err)
			st.Equal(t, "incidents", st.Join(g.Incidents, func(x live.Incident) string { return x.ID }), x.incidents)
			st.Equal[any](t, "configs", g.Tiles["configs"], config.Counts{Total: x.count})
			services, _ := g.Tiles["services"].(map[string]int)
			st.Equal(t, "services", services["total"], x.count)
			st.Equal(t, "health map", m.HealthMap(viewer, "").Total, x.count)
		}
	})
}
