package nodetest_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

// An SDK reads and listens to the canary version that its connection labels select.
func TestCanaryByLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 1)
		m := l.Nodes[0]
		const name = `"dataId":"a","group":"G","tenant":""`
		plain := dial(t, l, m, "config")
		defer plain.close()
		canary, _ := dialAs(t, l, m, "config", `"abilityTable":{},"labels":{"app_ring":"canary"}`)
		defer canary.close()
		expectContains(t, plain.request("ConfigPublishRequest", `{`+name+`,"content":"x"}`), `"success":true`)
		gray := query("dataId", "a", "groupName", "G", "content", "y", "grayName", "first", "grayVersion", "1.1.0", "grayRuleExp", "ring=canary&&AppName=test")
		if status, body := m.Call(http.MethodPost, "/v3/admin/cs/config/gray", gray); status != http.StatusOK {
			t.Fatal(status, body)
		}
		const hasX = `{"configListenContexts":[{` + name + `,"md5":"9dd4e461268c8034f5c8564e155c67a6"}]}`
		expectContains(t, plain.request("ConfigBatchListenRequest", hasX), `"changedConfigs":[]`)
		expectContains(t, canary.request("ConfigBatchListenRequest", hasX), `"dataId":"a"`)
		expectContains(t, plain.request("ConfigQueryRequest", `{`+name+`}`), `"content":"x"`)
		expectContains(t, canary.request("ConfigQueryRequest", `{`+name+`}`), `"content":"y"`, `"beta":false`)
	})
}
