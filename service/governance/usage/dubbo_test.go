package usage_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestDubboCallersAreApplications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		n := newNode(t, c.Nodes[0])
		for app, used := range map[string][]string{"a": {"db", "providers:a1"}, "b": {"providers:a1", "providers:c1"}, "c": {"providers:b1"}} {
			n.Naming.Connect(app, app)
			for _, k := range []naming.Key{key("providers:" + app + "1"), key("providers:" + app + "2")} {
				metadata := "application=" + app
				st.Must(t, n.Naming.Publish(app, k, []naming.Registration{{Key: k, IP: app, Port: 80, Cluster: "DEFAULT", Weight: 1, Ephemeral: true, Metadata: metadata}}))
			}
			for _, name := range used {
				st.Must(t, n.Naming.Follow(app, naming.Subscriber{Key: key(name), App: "unknown"}))
			}
		}
		impact := func(r *usage.Report) string {
			return st.Join(r.Impact(usage.OfService(key("db"))), func(a usage.Affected) string {
				return fmt.Sprint(strings.TrimPrefix(a.Name, "providers:"), "@", a.Distance)
			})
		}
		r := n.report()
		st.Equal(t, "edges", len(r.Edges), 5)
		st.Equal(t, "uses", formatEdges(r.Uses(key("providers:a1"))), "application:a>db 1/0")
		st.Equal(t, "impact", impact(r), "a@1, a1@1, a2@1, b@2, b1@2, b2@2, c@3, c1@3, c2@3")
		st.Equal(t, "cycles", r.Cycles(), [][]usage.Party{{usage.OfService(key("providers:b1")), usage.OfService(key("providers:c1"))}})
		st.Equal(t, "impact for a user", impact(n.usage.Report(t.Context(), "public", 1, c.User("r", "public:G:naming/db"))), "a@1")
	})
}
