package live_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func TestNameSearch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		m, n, dev := startMonitors(c), c.Nodes[0], c.User("r", "dev:*:*")
		for _, k := range []config.Key{servicetest.Config("dev", "order-db.yaml"), servicetest.Config("prod", "order-db.yaml"), servicetest.Config("prod", "cart.yaml"), servicetest.Config("prod", "card.yaml")} {
			n.Publish(k, "a: 1")
		}
		for _, name := range []string{"gone.yaml", "card.yaml"} {
			k := servicetest.Config("prod", name)
			n.Publish(k, "a: 2")
			servicetest.Must(t, n.Config.Remove(t.Context(), k, "", config.Author{}))
		}
		n.Publish(servicetest.Config("prod", "card.yaml"), "a: 3")
		n.Register(servicetest.Service("prod", "payments"), "10.1.0.7")
		c.Nodes[1].Listen(servicetest.Config("prod", "cart.yaml"), "10.2.0.9")
		c.Nodes[1].Listen(servicetest.Config("prod", "card.yaml"), "10.2.0.9")
		slow := []string{"deleted", "client"}
		for name, x := range map[string]struct {
			q      live.Query
			viewer auth.Viewer
			want   string
		}{
			"words in any order":    {q: live.Query{Text: "db order"}, want: "dev/order-db.yaml, prod/order-db.yaml"},
			"the namespace first":   {q: live.Query{Text: "order", Prefer: "prod"}, want: "prod/order-db.yaml, dev/order-db.yaml"},
			"a namespace as a word": {q: live.Query{Text: "prod order"}, want: "prod/order-db.yaml"},
			"all words count":       {q: live.Query{Text: "order cart"}},
			"swapped":               {q: live.Query{Text: "pyaments"}, want: "prod/payments nearly"},
			"missing":               {q: live.Query{Text: "paymnts"}, want: "prod/payments nearly"},
			"too many":              {q: live.Query{Text: "paymments"}, want: "prod/payments nearly"},
			"wrong":                 {q: live.Query{Text: "paiments"}, want: "prod/payments nearly"},
			"two slips":             {q: live.Query{Text: "pyamnets"}},
			"no slip beside a hit":  {q: live.Query{Text: "cart"}, want: "prod/cart.yaml"},
			"no slip in a number":   {q: live.Query{Text: "10.1.0.8"}},
			"slips and permissions": {q: live.Query{Text: "ordre"}, viewer: dev, want: "dev/order-db.yaml nearly"},
			"deleted":               {q: live.Query{Text: "yaml", Kinds: slow}, want: "prod/gone.yaml"},
			"deleted, unasked":      {q: live.Query{Text: "gone"}},
			"deleted, denied":       {q: live.Query{Text: "gone", Kinds: slow}, viewer: dev},
			"client of a peer":      {q: live.Query{Text: "10.2.0", Kinds: slow}, want: "prod/10.2.0.9"},
			"client, denied":        {q: live.Query{Text: "10.2.0", Kinds: slow}, viewer: dev},
		} {
			hits, _, err := m.Search(t.Context(), x.viewer, x.q, 10)
			servicetest.Must(t, err)
			servicetest.Equal(t, name, servicetest.Join(hits, func(h live.Hit) string {
				if h.Kind == "client" {
					h.Name = h.Detail
				}
				return strings.TrimSpace(h.Namespace + "/" + h.Name + map[bool]string{true: " nearly"}[h.Near])
			}), x.want)
		}
	})
}
