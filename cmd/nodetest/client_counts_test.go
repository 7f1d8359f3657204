package nodetest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/config/listeners"
	st "github.com/pharos-registry/pharos/service/servicetest"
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

func TestFetchUpdatesAListenerAndPreviewsOmitExitedClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		m := l.Nodes[0]
		publishOne(t, m, "a")
		time.Sleep(time.Second)
		running, exited := dial(t, l, l.Nodes[1], "config"), dial(t, l, l.Nodes[2], "config")
		defer running.close()
		for _, c := range []*sdk{running, exited} {
			c.mustRequest("ConfigBatchListenRequest", `{"configListenContexts":[{"dataId":"a","group":"G","md5":"`+md5OfOne+`"}]}`)
		}
		send(t, m, "POST /v1/cs/configs?group=G&content=2&dataId=a")
		time.Sleep(time.Second)
		running.mustRequest("ConfigQueryRequest", `{"dataId":"a","group":"G"}`)
		exited.close()
		time.Sleep(time.Second)
		var got struct{ Clients []listeners.Line }
		getConsole(t, m, "/config/convergence", query("groupName", "G", "dataId", "a"), &got)
		st.Equal(t, "listeners", st.Join(got.Clients, func(x listeners.Line) string {
			return fmt.Sprintf("%s old=%t disconnected=%t", x.State, x.MD5 == md5OfOne, x.Disconnected)
		}), "behind old=true disconnected=true, current old=false disconnected=false")
		for _, target := range []string{"", "share:50"} {
			_, body := m.Call("POST", "/v3/console/ext/config/publish/dry-run", query("groupName", "G", "dataId", "a", "expect", "any", "content", "3", "betaIps", target), "X-Console", "1")
			if !strings.Contains(body, `"total":1}`) {
				t.Errorf("want a preview with one client: %s", body)
			}
		}
	})
}
