package nodetest_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/console/bulk"
)

type bulkPlan struct {
	PlanID   string
	Outcomes map[string]int
}

// callBulk posts to a bulk operation endpoint of a node.
func callBulk(t *testing.T, m *nodetest.Member, path string, form url.Values) (p bulkPlan, status int, body string) {
	t.Helper()
	status, body = m.Call(http.MethodPost, consolePath+"/bulk"+path, form, "X-Console", "1")
	response := struct{ Data any }{&p}
	if err := json.Unmarshal([]byte(body), &response); err != nil && status == http.StatusOK {
		t.Fatal(err, body)
	}
	return p, status, body
}

// A bulk plan can be applied through any node, but only until it expires. Its changes reach all
// nodes.
func TestBulkPlanWorksOnEveryNodeUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		waitForStatus := func(dataID string, want int) {
			t.Helper()
			for _, m := range l.Nodes {
				l.Eventually(time.Minute, func() bool {
					status, _ := m.Get("/v1/cs/configs", query("dataId", dataID, "group", "G"))
					return status == want
				})
			}
		}
		plan := func(dataID string) bulkPlan {
			t.Helper()
			p, status, body := callBulk(t, l.Nodes[0], "/plan", query("action", "config.delete", "selection", `[{"groupName":"G","dataId":"`+dataID+`"}]`))
			if status != http.StatusOK {
				t.Fatal(status, body)
			}
			return p
		}
		publishOne(t, l.Nodes[2], "b")
		waitForStatus("b", http.StatusOK)
		p := plan("b")
		p, status, body := callBulk(t, l.Nodes[1], "/"+p.PlanID+"/apply", nil)
		if status != http.StatusOK || p.Outcomes["done"] != 1 {
			t.Fatal(status, body)
		}
		waitForStatus("b", http.StatusNotFound)

		// Test expiry on a single node, because three nodes would spend the simulated time on
		// heartbeats.
		for _, m := range l.Nodes {
			m.Stop()
		}
		l = nodetest.Cluster(t, 1)
		publishOne(t, l.Nodes[0], "a")
		old := plan("a")
		time.Sleep(bulk.Lifetime + time.Second)
		if _, status, body := callBulk(t, l.Nodes[0], "/"+old.PlanID+"/apply", nil); status != http.StatusGone || !strings.Contains(body, `"key":"expired"`) {
			t.Errorf("an old plan: %d %s", status, body)
		}
		waitForStatus("a", http.StatusOK)
	})
}
