package lists_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestFindConfigs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		c.Start()
		n, all := c.Nodes[0], auth.Viewer{}
		a, b := servicetest.Config("dev", "a"), servicetest.Config("dev", "b")
		n.Publish(servicetest.Config("prod", "elsewhere"), "port: 80")
		c.Nodes[1].Listen(b, "10.1.0.1")
		for _, p := range []config.Publish{
			{Key: a, Content: "gray", Tag: "blue"},
			{Key: a, Content: "port: 80\npassword: hunter", Type: new("yaml"), Tags: new("x,y"), AppName: new("shop")},
			{Key: b, Content: "hunter", Tags: new("y"), Desc: new("Billing")},
		} {
			faketime.Pass(time.Second)
			servicetest.Must(t, n.Config.Publish(t.Context(), p))
		}
		c.Nodes[1].Listen(a, "10.1.0.1")
		find := func(viewer auth.Viewer, f lists.ConfigFilter, column string) []config.Found {
			found, err := lists.Configs{Config: n.Config, Listeners: n.Listeners}.FindIn(t.Context(), viewer, c.Masker.Viewer(viewer.Allows, false), &f, "dev")
			servicetest.Must(t, err)
			slices.SortFunc(found, lists.CompareConfigs(column, listeners.Counts{}))
			return found
		}
		for name, x := range map[string]struct {
			viewer       auth.Viewer
			filter       lists.ConfigFilter
			column, want string
		}{
			"all":         {want: "a, b"},
			"by size":     {column: "size", want: "b, a"},
			"by type":     {column: "type", want: "b, a"},
			"permissions": {viewer: c.User("r", "dev:G:config/b"), want: "b"},
			"any field":   {filter: lists.ConfigFilter{Any: service.SearchFor("bill")}, want: "b"},
			"application": {filter: lists.ConfigFilter{App: service.SearchFor("s*p")}, want: "a"},
			"any type":    {filter: lists.ConfigFilter{Types: []string{"json", "yaml"}}, want: "a"},
			"all tags":    {filter: lists.ConfigFilter{Tags: []string{"x", "y"}}, want: "a"},
			"changed":     {filter: lists.ConfigFilter{After: n.Config.Copy(b, "").Modified}, want: "b"},
			"gray":        {filter: lists.ConfigFilter{State: lists.ConfigGray}, want: "a"},
			"listened":    {filter: lists.ConfigFilter{State: lists.ConfigListened}, want: "a, b"},
			"behind":      {filter: lists.ConfigFilter{State: lists.ConfigBehind}, want: "b"},
			"content":     {filter: lists.ConfigFilter{Content: []byte("hunter")}, want: "a, b"},
			"a secret":    {viewer: c.User("r", "dev:*:*"), filter: lists.ConfigFilter{Content: []byte("hunter")}, want: "b"},
		} {
			servicetest.Equal(t, name, servicetest.Join(find(x.viewer, x.filter, x.column), func(f config.Found) string { return f.Key.DataID }), x.want)
		}
		servicetest.Equal(t, "facets", lists.Facets(find(all, lists.ConfigFilter{}, ""))["tags"], []lists.Facet{{Value: "y", Count: 2}, {Value: "x", Count: 1}})
	})
}

func TestCompareNamespaces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n := c.Nodes[0]
		for tenant, configs := range map[string]map[string]string{
			"dev":  {"a": "1", "b": "1", "d.yaml": "port: 1\npassword: x\nold: 1"},
			"prod": {"a": "1", "c": "1", "d.yaml": "port: 2\npassword: y\nnew: 1"},
		} {
			for name, content := range configs {
				n.Publish(servicetest.Config(tenant, name), content)
			}
		}
		what := lists.Comparing{Left: "dev", Right: "prod", To: 10, States: []string{lists.Different, lists.OnlyLeft, lists.OnlyRight}}
		servicetest.Must(t, what.Check())
		for want, viewer := range map[string]auth.Viewer{
			"d.yaml +[new] -[old] ~[password port], b left, c right": {},
			"d.yaml +[new] -[old] ~[port], b left, c right":          c.User("r", "dev:*:*", "dev:*:reveal/*", "prod:*:*"),
			"a left, b left, d.yaml left":                            c.User("r", "dev:*:*"),
		} {
			got, err := lists.Configs{Config: n.Config, Listeners: n.Listeners}.Compare(t.Context(), viewer, c.Masker.Viewer(viewer.Allows, false), &what)
			servicetest.Must(t, err)
			servicetest.Equal(t, "pairs", servicetest.Join(got.Pairs, func(p *lists.Pair) string {
				if p.KeyChanges == nil {
					return p.DataID + " " + p.State
				}
				return fmt.Sprintf("%s +%v -%v ~%v", p.DataID, p.Added, p.Removed, p.Changed)
			}), want)
		}
		servicetest.Refused(t, "one namespace", (&lists.Comparing{}).Check(), service.BadParam)
		servicetest.Refused(t, "unknown state", (&lists.Comparing{Left: "dev", States: []string{"x"}}).Check(), service.BadParam)
	})
}

func TestServiceAndInstanceFilters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n := c.Nodes[0]
		n.Register(servicetest.Service("dev", "cart"), "h1", func(r *naming.Registration) { r.Metadata, r.Weight = `{"zone":"a"}`, 5 })
		n.Register(servicetest.Service("dev", "cart"), "h10", servicetest.Unhealthy)
		n.Register(servicetest.Service("dev", "mail"), "h2", servicetest.Unhealthy)
		n.Register(servicetest.Service("prod", "pay"), "h3", servicetest.Disabled)
		servicetest.Must(t, n.Naming.CreateService(t.Context(), &naming.Spec{Key: servicetest.Service("dev", "new")}))
		prod := c.User("r", "prod:*:*")
		for _, x := range []struct {
			filter       lists.InstanceFilter
			viewer       auth.Viewer
			column, want string
		}{
			{filter: lists.InstanceFilter{Namespace: "dev"}, want: "h1, h10, h2"},
			{filter: lists.InstanceFilter{All: true}, column: "weight", want: "h10, h2, h3, h1"},
			{filter: lists.InstanceFilter{All: true}, viewer: prod, want: "h3"},
			{filter: lists.InstanceFilter{All: true, Health: "unhealthy"}, want: "h10, h2"},
			{filter: lists.InstanceFilter{All: true, Enabled: "false"}, want: "h3"},
			{filter: lists.InstanceFilter{All: true, Host: "h1"}, want: "h1"},
			{filter: lists.InstanceFilter{All: true, IP: service.SearchFor("h1")}, want: "h1, h10"},
			{filter: lists.InstanceFilter{All: true, Any: service.SearchFor("mail")}, want: "h2"},
			{filter: lists.InstanceFilter{All: true, Metadata: "zone"}, want: "h1"},
			{filter: lists.InstanceFilter{All: true, Metadata: "zone=b"}},
		} {
			got := lists.Instances(n.Naming, x.viewer, &x.filter)
			slices.SortFunc(got, lists.CompareInstances(x.column))
			servicetest.Equal(t, fmt.Sprintf("%+v", x.filter), servicetest.Join(got, func(p naming.Placed) string { return p.Shown.IP }), x.want)
		}
		for _, x := range []struct {
			filter       lists.ServiceFilter
			viewer       auth.Viewer
			column, want string
		}{
			{filter: lists.ServiceFilter{Namespace: "dev"}, column: "instances", want: "new, mail, cart"},
			{filter: lists.ServiceFilter{All: true}, viewer: prod, want: "pay"},
			{filter: lists.ServiceFilter{All: true, Kind: lists.Persistent}, want: "new"},
			{filter: lists.ServiceFilter{All: true, State: "unhealthy"}, want: "cart, mail"},
			{filter: lists.ServiceFilter{All: true, State: "down"}, want: "mail"},
			{filter: lists.ServiceFilter{All: true, State: "offline"}, want: "pay"},
			{filter: lists.ServiceFilter{All: true, State: "empty"}, want: "new"},
		} {
			got := lists.Services(n.Naming, x.viewer, &x.filter)
			slices.SortFunc(got, lists.CompareServices(n.Naming, x.column))
			servicetest.Equal(t, fmt.Sprintf("%+v", x.filter), servicetest.Join(got, func(v *naming.View) string { return v.Key.Service }), x.want)
		}
	})
}

func TestSearchAndCompareIncludeCanaryVersions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n, viewer, k := c.Nodes[0], auth.Viewer{}, servicetest.Config("prod", "a")
		all, secrets := lists.Configs{Config: n.Config, Listeners: n.Listeners}, c.Masker.Viewer(viewer.Allows, false)
		n.Publish(servicetest.Config("dev", "a"), "host: new")
		n.Publish(k, "host: new")
		servicetest.Must(t, n.Config.Publish(t.Context(), config.Publish{Key: k, Content: "host: old", Tag: "blue"}))
		for _, text := range []string{"old", "host"} {
			found, err := all.FindIn(t.Context(), viewer, secrets, &lists.ConfigFilter{Content: []byte(text)}, "prod")
			servicetest.Must(t, err)
			servicetest.Equal(t, text, len(found), 1)
		}
		got, err := all.Compare(t.Context(), viewer, secrets, &lists.Comparing{Left: "dev", Right: "prod", To: 10, States: []string{lists.Different}})
		servicetest.Must(t, err)
		servicetest.Equal(t, "different", servicetest.Join(got.Pairs, func(p *lists.Pair) string { return p.Left.Gray + "|" + p.Right.Gray }), "|tag_blue")
	})
}
