package listeners_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestNearNames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		n := c.Nodes[0]
		n.Publish(st.Config("prod", "cart.yaml"), "1")
		n.Publish(st.Config("dev", "cart.yaml"), "1")
		near := func(k config.Key, viewer auth.Viewer) string {
			return st.Join(listeners.NearNames(n.Config.Cache(), viewer)(k), func(n listeners.Near) string { return n.Namespace + " " + strings.Join(n.Differs, "+") })
		}
		st.Equal(t, "the likelier namespace first", near(st.Config("production", "cart.yaml"), auth.Viewer{}), "prod namespace, dev namespace")
		member := c.User("r", "prod:*:*")
		st.Equal(t, "a group", near(config.Key{Tenant: "prod", Group: "H", DataID: "cart.yaml"}, member), "prod group")
		for name, want := range map[string]string{
			"cart.yml": "prod ending", "cart": "prod ending", "Cart.yaml": "prod case", "crat.yaml": "prod spelling", "carts.yml": "prod spelling",
			"card.yaml": "prod spelling", "cart.yamk": "prod spelling", "cart.yaml": "", "chats.yaml": "", "c": "",
		} {
			st.Equal(t, name, near(st.Config("prod", name), member), want)
		}
	})
}

func TestMissingConfigs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 2)
		c.Start()
		a, b := c.Nodes[0], c.Nodes[1]
		a.Publish(st.Config("prod", "cart.yaml"), "1")
		for _, name := range []string{"cart", "cart.yaml", "cart-eu.yaml"} {
			b.Listen(st.Config("prod", name), "10.1.0.1")
		}
		b.Listen(st.Config("production", "cart.yaml"), "10.1.0.10")
		b.Listen(st.Config("prod", "cart.yml"), "10.1.0.9")
		list := func(state string, viewer auth.Viewer) string {
			got, _ := a.Listeners.List(t.Context(), listeners.Filter{Namespace: new("prod"), State: state}, viewer, 10)
			return st.Join(got.Rows, func(l listeners.Line) string { return l.IP + " " + l.DataID })
		}
		st.Equal(t, "current", list(listeners.Current, auth.Viewer{}), "10.1.0.1 cart.yaml")
		st.Equal(t, "missing", list(listeners.Missing, auth.Viewer{}), "10.1.0.1 cart, 10.1.0.1 cart-eu.yaml, 10.1.0.9 cart.yml")
		st.Equal(t, "in trouble", list(listeners.Trouble, auth.Viewer{}), "10.1.0.9 cart.yml, 10.1.0.10 cart.yaml")
		st.Equal(t, "for a member", list(listeners.Trouble, c.User("r", "prod:*:*")), "10.1.0.9 cart.yml")

		a.Publish(st.Config("prod", "cart.yml"), "1")
		st.Equal(t, "each config once", st.Join(b.Listeners.Listened(auth.Viewer{}, "10.1.0.9"), func(l listeners.Listened) string { return l.State }), listeners.Behind)
	})
}

func TestOptionalNamesAreNotNearMisses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		c.Start()
		n := c.Nodes[0]
		n.Publish(st.Config("dev", "cart-dev.yaml"), "1")
		n.Publish(st.Config("prod", "cart.yaml"), "1")
		for _, name := range []string{"cart", "cart.yaml", "cart-dev.yaml", "cart-eu.yaml"} {
			n.Listen(st.Config("dev", name), "10.1.0.1")
		}
		n.Listen(st.Config("dev", "cart.yaml"), "10.1.0.2")
		st.Equal(t, "near misses", st.Join(n.Listeners.MissesHere(st.Config("prod", "cart.yaml"), auth.Viewer{}), func(r listeners.Row) string { return r.IP }), "10.1.0.2")
		troubled, _ := n.Listeners.List(t.Context(), listeners.Filter{State: listeners.Trouble}, auth.Viewer{}, 10)
		st.Equal(t, "troubled", st.Join(troubled.Rows, func(l listeners.Line) string { return l.IP }), "10.1.0.2")
	})
}
