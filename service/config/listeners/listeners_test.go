package listeners_test

import (
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/servicetest"
)

var app, db = servicetest.Config("dev", "app"), servicetest.Config("prod", "db")

// addListeners adds a current, an outdated and a canary listener of app. The canary listener also
// listens to db.
func addListeners(t *testing.T, c *servicetest.Cluster) {
	t.Helper()
	c.Start()
	a, b := c.Nodes[0], c.Nodes[1]
	a.Publish(app, "1")
	a.Publish(db, "1")
	b.Listen(app, "10.1.0.2")
	a.Publish(app, "2")
	servicetest.Must(t, a.Config.Publish(t.Context(), config.Publish{Key: app, Content: "3", BetaIPs: "10.1.0.3"}))
	a.Listen(app, "10.1.0.1")
	b.Listen(app, "10.1.0.3")
	b.Listen(db, "10.1.0.3")
}

func TestListenersOfAllNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		addListeners(t, c)
		n, ctx := c.Nodes[0], t.Context()
		lines, _ := n.Listeners.Of(ctx, app)
		servicetest.Equal(t, "lines", servicetest.Join(lines, func(l listeners.Line) string { return l.IP + " " + l.State + " " + l.Node }),
			"10.1.0.2 behind 10.0.0.1:8848, 10.1.0.1 current 10.0.0.0:8848, 10.1.0.3 gray 10.0.0.1:8848")
		watchers, _ := n.Listeners.Watchers(ctx, app)
		watched, _ := n.Listeners.WatchedBy(ctx, "10.1.0.3")
		servicetest.Equal(t, "watchers", watchers, map[string]string{"10.1.0.1": n.Config.MD5(app, ""), "10.1.0.3": n.Config.MD5(app, "beta")})
		servicetest.Equal(t, "configs of an address", len(watched), 2)
		servicetest.Equal(t, "those that a user sees", c.Nodes[1].Listeners.Listened(c.User("r", "prod:*:*"), "10.1.0.3"),
			[]listeners.Listened{{Namespace: "prod", Group: "G", DataID: "db", MD5: n.Config.MD5(db, ""), State: listeners.Current}})

		counts := n.Listeners.CountsHere()
		n.Listeners.AddOthers(ctx, counts, "dev", nil)
		servicetest.Equal(t, "counts", counts, listeners.Counts{All: map[config.Key]int{app: 3}, Behind: map[config.Key]int{app: 1}})
	})
}

func TestListFilters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		addListeners(t, c)
		for name, x := range map[string]struct {
			filter listeners.Filter
			viewer auth.Viewer
			total  int
			want   string
		}{
			"the first row of each node": {total: 4, want: "10.1.0.1 app, 10.1.0.2 app"},
			"namespace":                  {filter: listeners.Filter{Namespace: new("prod")}, total: 1, want: "10.1.0.3 db"},
			"state":                      {filter: listeners.Filter{State: listeners.Gray}, total: 1, want: "10.1.0.3 app"},
			"address":                    {filter: listeners.Filter{IP: "*.3"}, total: 2, want: "10.1.0.3 app"},
			"text":                       {filter: listeners.Filter{Text: "DB"}, total: 1, want: "10.1.0.3 db"},
			"permissions on each node":   {viewer: c.User("r", "prod:*:*"), total: 1, want: "10.1.0.3 db"},
		} {
			got, _ := c.Nodes[0].Listeners.List(t.Context(), x.filter, x.viewer, 1)
			servicetest.Equal(t, name, got.Total, x.total)
			servicetest.Equal(t, name, servicetest.Join(got.Rows, func(l listeners.Line) string { return l.IP + " " + l.DataID }), x.want)
		}
	})
}

func TestRepush(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		c.Start()
		a, b := c.Nodes[0], c.Nodes[1]
		local, remote, other := a.Listen(app, "10.1.0.1"), b.Listen(app, "10.1.0.2"), b.Listen(app, "10.1.0.3")
		got := a.Listeners.Repush(t.Context(), app, []string{"10.1.0.9:1000", "10.1.0.2:1000", "10.1.0.1:1000"})
		servicetest.Equal(t, "results", got.Results, []listeners.Repushed{
			{Address: "10.1.0.1:1000", Node: a.Address, Result: "told"},
			{Address: "10.1.0.2:1000", Node: b.Address, Result: "told"},
			{Address: "10.1.0.9:1000", Result: "absent"},
		})
		synctest.Wait()
		servicetest.Equal(t, "notifications", []int{local.Notified, remote.Notified, other.Notified, got.Told}, []int{1, 1, 0, 2})
	})
}
