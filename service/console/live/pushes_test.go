package live_test

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// frozenClient receives pushes, but never acknowledges them.
type frozenClient struct{}

func (frozenClient) Send(push.Message) error { return nil }
func (frozenClient) Close()                  {}

func TestOverviewReportsPushProblemsOfAllNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, k := st.New(t, 2), st.Service("prod", "cart")
		var m *live.Monitor
		for i, n := range c.Nodes {
			hub := push.New(push.Options{
				Subscribers: func(_ push.Topic, into []push.Subscriber) []push.Subscriber {
					return append(into, push.Subscriber{ID: "c"})
				},
				Render: func(push.Topic, push.Subscriber, push.Form) (string, []byte) { return "", make([]byte, (9-i)<<20) },
				Stats:  new(push.Stats), Log: slog.New(slog.DiscardHandler),
			})
			st.Go(t, hub.Run)
			hub.Connect("c", frozenClient{}, 5*time.Second, func(*push.Content) (int, func() error) { return 1, func() error { return nil } })
			n.Naming.Connect("c", fmt.Sprint("10.1.0.", i))
			st.Must(t, n.Naming.Follow("c", naming.Subscriber{Key: k, App: "web"}))
			hub.Changed(push.Topic(k))
			m = live.New(live.Options{
				Nodes: nodes.New(nodes.Options{Ops: n.Ops, Peers: n.Peers}), Peers: n.Peers, Naming: n.Naming,
				Auth: c.Auth, Namespaces: c.Namespaces, Pushes: new(push.Stats), Hub: hub, Dev: true,
			})
		}
		c.Start()
		faketime.Pass(6 * time.Second)
		const both = "9.0 MiB, web (10.1.0.0), web (10.1.0.1)"
		for name, x := range map[string]struct {
			viewer   auth.Viewer
			ns, want string
		}{
			"all":               {want: both},
			"the team":          {viewer: c.User("r", "prod:*:*"), want: both},
			"another team":      {viewer: c.User("r", "dev:*:*")},
			"another namespace": {ns: "dev"},
		} {
			g, err := m.Glance(t.Context(), x.viewer, x.ns, "en")
			st.Must(t, err)
			st.Equal(t, name, st.Join(g.Problems, func(p live.Problem) string { return p.Params["size"] + p.Params["clients"] }), x.want)
		}
	})
}
