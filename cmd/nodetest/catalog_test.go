package nodetest_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// Catalog entries reach all nodes by snapshot and through the log. A dependency that one node
// observed is visible on all nodes, even after that node restarts.
func TestCatalogAndDependenciesReplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const base = "/v3/admin/governance"
		l := nodetest.New(t, 3)
		save := func(m *nodetest.Member, revision, field, text, want string) {
			t.Helper()
			if status, body := m.Call(http.MethodPut, base+"/card", url.Values{"serviceName": {"x"}, "revision": {revision}, field: {text}}); !strings.Contains(body, want) {
				t.Fatal(status, body)
			}
		}
		everywhere := func(path, want string) {
			t.Helper()
			for _, m := range l.Nodes {
				l.Until(time.Minute, func() string {
					if _, body := m.Get(base+path, url.Values{"serviceName": {"x"}}); !strings.Contains(body, want) {
						return m.Addr() + " lacks " + want + ": " + body
					}
					return ""
				})
			}
		}
		first := l.Nodes[0]
		first.Tune(func(s *settings.Settings) { s.Cluster.Standalone = true })
		first.Start()
		synctest.Wait()
		save(first, "0", "owner", "ann", `"revision":1`)
		first.Get("/v1/ns/instance/list", url.Values{"serviceName": {"x"}, "app": {"web"}})
		first.Stop()
		first.Tune(nil)
		for _, m := range l.Nodes {
			m.Start()
		}
		l.Ready()
		everywhere("/card", `"owner":"ann"`)
		save(l.Nodes[1], "1", "lifecycle", "retired", `"revision":2`)
		save(l.Nodes[2], "1", "owner", "bo", `"code":20005`)
		everywhere("/card/history", `"owner":"ann","lifecycle":"retired","revision":2`)

		s := dial(t, l, l.Nodes[1], "naming")
		defer s.close()
		s.mustRequest("ServiceQueryRequest", serviceRequest("x", `"headers":{"app":"web"}`))
		for _, path := range []string{"/v2/ns/instance/list", "/v3/client/ns/instance/list"} {
			l.Nodes[2].Get(path, url.Values{"serviceName": {"x"}, "app": {"web"}})
		}
		everywhere("/card", `"queries":4,`)
		s.mustRequest("ConfigPublishRequest", `{"dataId":"d","group":"g","content":"a"}`)
		everywhere("/findings", `"unused":{"total":1,`)
		s.mustRequest("ConfigQueryRequest", `{"dataId":"d","group":"g"}`)
		everywhere("/findings", `"unused":{"total":0,`)
	})
}
