package bulk_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/servicetest"
)

// operator plans and applies actions as one user.
type operator struct {
	t    *testing.T
	acts *bulk.Acts
	who  *bulk.Actor
}

func newOperator(t *testing.T, c *servicetest.Cluster, actor auth.Viewer) operator {
	t.Helper()
	n := c.Nodes[0]
	may := func(r auth.Resource, do auth.Action) error {
		if actor.User == nil {
			return nil
		}
		return c.Auth.Authorize(*actor.User, r, do)
	}
	owns := func(ip string, _ uint16) bool { return ip != "remote" }
	acts := bulk.NewActs(bulk.Options{Config: n.Config, Listeners: n.Listeners, Naming: n.Naming, IsOwner: owns})
	return operator{t, acts, &bulk.Actor{Viewer: actor, Secrets: c.Masker.Viewer(actor.Allows, false), May: may}}
}

// plan plans actions, and checks the effect and warnings of each.
func (o operator) plan(want string, acts ...bulk.Act) *bulk.Plan[bulk.Act] {
	o.t.Helper()
	v, err := o.acts.Plan(o.t.Context(), o.who, "test", "", acts)
	servicetest.Must(o.t, err)
	servicetest.Equal(o.t, "plan", servicetest.Join(v.Items, func(it bulk.Item) string {
		words := []string{string(it.Effect)}
		for _, w := range it.Warnings {
			words = append(words, w.Key)
		}
		if !it.Allowed {
			words = append(words, "refused")
		}
		return strings.Join(words, " ")
	}), want)
	p, err := o.acts.Get("", v.ID)
	servicetest.Must(o.t, err)
	return p
}

// apply applies a plan, checks the recorded outcomes, and returns the actions that undo it.
func (o operator) apply(p *bulk.Plan[bulk.Act], want ...bulk.Outcome) []bulk.Act {
	o.t.Helper()
	var got []bulk.Outcome
	servicetest.Must(o.t, o.acts.Apply(o.t.Context(), o.who, p, func(_ bulk.Record, outcome bulk.Outcome, _ string) { got = append(got, outcome) }))
	servicetest.Equal(o.t, "outcomes", got, want)
	undo, err := p.Undo()
	servicetest.Must(o.t, err)
	return undo
}

func TestConfigActions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n, o := c.Nodes[0], newOperator(t, c, auth.Viewer{})
		a, b, absent := servicetest.Config("dev", "a"), servicetest.Config("dev", "b"), servicetest.Config("dev", "c")
		servicetest.Must(t, n.Config.Publish(t.Context(), config.Publish{Key: a, Content: "1", Tags: new("x")}))
		servicetest.Must(t, n.Config.Publish(t.Context(), config.Publish{Key: b, Content: "2", Tags: new("y")}))
		n.Listen(b, "10.1.0.1")
		state := func() string {
			return servicetest.Join([]config.Key{a, b, absent}, func(k config.Key) string {
				r, err := n.Config.Detail(t.Context(), k)
				servicetest.Must(t, err)
				if r == nil {
					return "-"
				}
				return r.Content + *r.Tags
			})
		}
		relabel := bulk.Relabel{Add: []string{"z"}, Remove: []string{"x"}}
		for _, x := range []struct {
			act               bulk.Act
			plan, after, undo string
		}{
			{bulk.RemoveConfig(a, ""), "delete", "-, 2y, -", "create"},
			{bulk.RemoveConfig(b, "stale"), "delete changed listened", "1x, -, -", "create listened"},
			{bulk.CopyConfig(a, absent, false), "create", "1x, 2y, 1x", "delete"},
			{bulk.CopyConfig(a, b, true), "update listened", "1x, 1x, -", "update listened"},
			{bulk.LabelConfig(a, relabel, ""), "update", "1z, 2y, -", "update"},
		} {
			undo := o.apply(o.plan(x.plan, x.act), bulk.Done)
			servicetest.Equal(t, x.plan, state(), x.after)
			o.apply(o.plan(x.undo, undo...), bulk.Done)
			servicetest.Equal(t, x.plan+", undone", state(), "1x, 2y, -")
		}
		o.apply(o.plan("none missing, none exists, none same, none tags_full",
			bulk.RemoveConfig(absent, ""), bulk.CopyConfig(a, b, false), bulk.CopyConfig(a, a, true), bulk.LabelConfig(a, bulk.Relabel{Add: strings.Fields("1 2 3 4 5")}, "")))

		p := o.plan("delete, create, update, update", bulk.RemoveConfig(a, ""), bulk.CopyConfig(a, absent, false), bulk.CopyConfig(b, a, true), bulk.LabelConfig(a, relabel, ""))
		n.Publish(a, "3")
		o.apply(p, bulk.Conflict, bulk.Conflict, bulk.Conflict, bulk.Conflict)
		servicetest.Equal(t, "after conflicts", state(), "3x, 2y, -")
	})
}

func TestInheritedTypesSurviveEdits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n, o := c.Nodes[0], newOperator(t, c, auth.Viewer{})
		for _, typ := range []string{"JSON", "nginx", ""} {
			k := servicetest.Config("dev", "a"+typ)
			expectType := func(what string) { servicetest.Equal(t, what, n.Config.Copy(k, "").Type, typ) }
			servicetest.Must(t, n.Config.Publish(t.Context(), config.Publish{Key: k, Content: "1", Type: &typ, ExactType: true}))
			undo := o.apply(o.plan("update", bulk.LabelConfig(k, bulk.Relabel{Add: []string{"x"}}, "")), bulk.Done)
			expectType("tagged")
			o.apply(o.plan("update", undo...), bulk.Done)
			undo = o.apply(o.plan("update", bulk.LabelConfig(k, bulk.Relabel{Type: new("yaml")}, "")), bulk.Done)
			o.apply(o.plan("update", undo...), bulk.Done)
			expectType("type change undone")
			undo = o.apply(o.plan("delete", bulk.RemoveConfig(k, "")), bulk.Done)
			o.apply(o.plan("create", undo...), bulk.Done)
			expectType("deletion undone")
			if typ != "" {
				servicetest.Must(t, n.Config.Publish(t.Context(), config.Publish{Key: k, Content: "2", Type: &typ}))
				expectType("edited")
			}
		}
	})
}

func instanceAt(ip string) bulk.Instance {
	return bulk.Instance{IP: ip, Port: 80, Cluster: naming.DefaultCluster, Ephemeral: true}
}

func TestServiceActions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n, o, ctx := c.Nodes[0], newOperator(t, c, auth.Viewer{}), t.Context()
		k, empty := servicetest.Service("dev", "orders"), servicetest.Service("dev", "empty")
		n.Register(k, "local")
		n.Register(k, "remote")
		set := func(ip string, change bulk.InstanceChange) bulk.Act {
			return bulk.SetInstance(k, instanceAt(ip), change)
		}
		off, remove := bulk.InstanceChange{Enabled: new(false)}, bulk.InstanceChange{Deregister: true}

		undo := o.apply(o.plan("update last, update last, none missing", set("local", off), set("remote", off), set("absent", off)), bulk.Done, bulk.Done)
		servicetest.Equal(t, "disabled", n.Naming.View(k).Disabled(), 2)
		o.apply(o.plan("update, update", undo...), bulk.Done, bulk.Done)
		servicetest.Equal(t, "disabled after undo", n.Naming.View(k).Disabled(), 0)

		p := o.plan("update", set("local", off))
		servicetest.Must(t, o.acts.Change(ctx, o.who, k, instanceAt("local"), bulk.InstanceChange{Weight: new(2.0)}))
		o.apply(p, bulk.Conflict)

		o.apply(o.plan("delete no_undo comes_back", set("remote", remove)), bulk.Failed)
		undo = o.apply(o.plan("delete no_undo comes_back", set("local", remove)), bulk.Done)
		servicetest.Equal(t, "instances and undos", []int{len(n.Naming.View(k).Instances), len(undo)}, []int{1, 0})

		servicetest.Must(t, n.Naming.CreateService(ctx, &naming.Spec{Key: empty, Threshold: 0.5}))
		undo = o.apply(o.plan("none not_empty, delete", bulk.DeleteService(k), bulk.DeleteService(empty)), bulk.Done)
		o.apply(o.plan("create", undo...), bulk.Done)
		servicetest.Equal(t, "restored threshold", n.Naming.View(empty).Threshold(), 0.5)

		servicetest.Must(t, n.Naming.UpdateCluster(ctx, &naming.ClusterSpec{Key: empty, Cluster: "c1", Checker: `{"type":"NONE"}`}))
		o.plan("delete clusters", bulk.DeleteService(empty))
	})
}

func TestActionsRequirePermissions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n, o := c.Nodes[0], newOperator(t, c, c.User("rw", "dev:*:*"))
		secret, foreign, orders := servicetest.Config("dev", "secret"), servicetest.Config("prod", "a"), servicetest.Service("prod", "orders")
		n.Publish(secret, "password: x")
		n.Publish(foreign, "1")
		n.Register(orders, "local")
		acts := []bulk.Act{
			bulk.RemoveConfig(foreign, ""),
			bulk.CopyConfig(secret, servicetest.Config("dev", "copy"), false),
			bulk.SetInstance(orders, instanceAt("local"), bulk.InstanceChange{Weight: new(2.0)}),
		}
		p := o.plan("delete refused, create refused, update refused", acts...)
		for _, it := range p.View().Items {
			servicetest.Equal(t, "what the plan shows", it.Before, nil)
		}
		o.apply(p, bulk.Denied, bulk.Denied, bulk.Denied)
		confirm, noted := bulk.Concerned(append(acts, bulk.DeleteService(servicetest.Service("test", "a"))))
		servicetest.Equal(t, "namespaces", [][]string{confirm, noted}, [][]string{{"prod", "dev", "test"}, {"prod", "dev"}})
	})
}
