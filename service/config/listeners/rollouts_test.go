package listeners_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func TestRolloutsOfAllNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		addListeners(t, c)
		n, ctx := c.Nodes[0], t.Context()
		servicetest.Must(t, n.Config.Publish(ctx, config.Publish{Key: db, Content: "2", BetaIPs: "share:100"}))
		list := func(tenant *string, viewer auth.Viewer, limit int) string {
			all, configs, _ := n.Listeners.Rollouts(ctx, tenant, viewer, limit)
			return fmt.Sprintf("%d: %s", configs, servicetest.Join(all, func(r listeners.Rollout) string { return fmt.Sprintf("%s %s %v", r.DataID, r.May, r.Reach) }))
		}
		servicetest.Equal(t, "all", list(nil, auth.Viewer{}, 9), "2: app rw {3 1 1}, db rw {1 1 0}")
		servicetest.Equal(t, "the first", list(nil, auth.Viewer{}, 1), "2: app rw {3 1 1}")
		servicetest.Equal(t, "of a namespace", list(new("prod"), auth.Viewer{}, 9), "1: db rw {1 1 0}")
		servicetest.Equal(t, "those that a user sees", list(nil, c.User("r", "prod:*:*"), 9), "1: db r {1 1 0}")

		_, clients, _ := n.Listeners.Rollout(ctx, app, auth.Viewer{})
		servicetest.Equal(t, "who has which", servicetest.Join(clients, func(h listeners.Holding) string { return h.IP + "/" + h.Gets + "/" + h.Has }),
			"10.1.0.3/beta/beta, 10.1.0.1//, 10.1.0.2//")
	})
}
