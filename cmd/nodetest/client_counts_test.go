package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

// An application registers on one node and listens to two configs on another. It must count as one
// active client, although it only sends keep-alive requests for a minute.
func TestConsoleCountsGRPCClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publishOne(t, l.Nodes[0], "a")
		publishOne(t, l.Nodes[0], "b")
		naming, config := dial(t, l, l.Nodes[0], "naming"), dial(t, l, l.Nodes[1], "config")
		defer naming.close()
		defer config.close()
		naming.register("s", "10.9.0.1")
		for range 12 {
			for _, dataID := range []string{"a", "b"} {
				config.mustRequest("ConfigBatchListenRequest", `{"configListenContexts":[{"dataId":"`+dataID+`","group":"G","md5":"`+md5OfOne+`"}]}`)
			}
			naming.mustRequest("HealthCheckRequest", "{}")
			time.Sleep(5 * time.Second)
		}
		type row struct {
			App, State         string
			Registers, Listens int
			LastSeen, LastBeat int64
		}
		for _, m := range l.Nodes {
			var page struct{ PageItems []row }
			for _, path := range []string{"/instances", "/clients", "/fleet"} {
				page.PageItems = nil
				getConsole(t, m, path, query("namespaceId", "public"), &page)
				if all := page.PageItems; len(all) != 1 || time.Since(time.UnixMilli(max(all[0].LastSeen, all[0].LastBeat))) > 15*time.Second {
					t.Fatalf("%s of %s at %d: %+v", path, m.Addr(), time.Now().UnixMilli(), all)
				}
			}
			if c := page.PageItems[0]; c.App != "test" || c.State != "ok" || c.Registers != 1 || c.Listens != 2 {
				t.Errorf("the client, as %s shows it: %+v", m.Addr(), c)
			}
		}
		var overview struct {
			Tiles struct{ Listeners struct{ Clients int } }
		}
		var chart struct{ Series map[string][]float64 }
		getConsole(t, l.Nodes[2], "/overview", nil, &overview)
		getConsole(t, l.Nodes[1], "/metrics", query("series", "listeners"), &chart)
		if all := chart.Series["listeners"]; overview.Tiles.Listeners.Clients != 1 || all[len(all)-1] != 1 {
			t.Errorf("one client listens: the tile has %d, the chart %v", overview.Tiles.Listeners.Clients, all)
		}
	})
}
