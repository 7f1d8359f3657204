package health_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestCausesComeFromTheOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 2)
		owners := map[string]string{"10.1.0.0:80": c.Nodes[0].Address, "10.1.0.1:80": c.Nodes[1].Address}
		owner := func(address string) string { return owners[address] }
		s := health.NewCauses(c.Nodes[0].Naming, nil, c.Nodes[0].Peers, owner)
		health.NewCauses(c.Nodes[1].Naming, nil, c.Nodes[1].Peers, owner)
		c.Start()
		k, start := servicetest.Service("dev", "orders"), time.Now()
		c.Nodes[0].Register(k, "10.1.0.0", servicetest.Unhealthy)
		c.Nodes[0].Register(k, "10.1.0.1", servicetest.Unhealthy) // a stale replica, which must not count
		c.Nodes[1].Register(k, "10.1.0.1")
		lookup := func(healthy bool) []health.Cause {
			return s.Of(t.Context(), []health.Instance{
				{Key: k, At: naming.At{IP: "10.1.0.0", Port: 80, Cluster: naming.DefaultCluster}},
				{Key: k, At: naming.At{IP: "10.1.0.1", Port: 80, Cluster: naming.DefaultCluster}, Healthy: healthy},
			})
		}
		servicetest.Equal(t, "at first", lookup(true), []health.Cause{{Text: "reported as unhealthy by its client"}, {}})

		faketime.Pass(22 * time.Second)
		silent := health.Cause{Text: "no heartbeat for 22 s", Since: start.Add(15 * time.Second).UnixMilli()}
		servicetest.Equal(t, "without heartbeats", lookup(false), []health.Cause{silent, silent})

		c.Nodes[1].Stop()
		servicetest.Equal(t, "without the owner", lookup(false), []health.Cause{silent, {Text: "unknown: the node that checks this instance is unreachable"}})
	})
}
