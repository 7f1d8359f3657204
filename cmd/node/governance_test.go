package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

const governanceAPI = "/nacos/v3/admin/governance"

func TestGovernanceRequests(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	call := func(caller, method, path string, want int) string {
		t.Helper()
		w := g.call(method, path, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens[caller]) })
		if w.Code != want {
			t.Errorf("%s %s by %s: %d %s", method, path, caller, w.Code, w.Body)
		}
		return w.Body.String()
	}
	call("admin", "PUT", governanceAPI+"/card?serviceName=hidden&lifecycle=retired", 200)
	call("admin", "GET", "/nacos/v1/ns/instance/list?serviceName=hidden", 200)
	if log := call("admin", "GET", consoleAPI+"/audit", 200); !strings.Contains(log, `"lifecycle":"retired"`) {
		t.Errorf("audit log: %s", log)
	}
	for _, path := range []string{
		governanceAPI + "/card/list", governanceAPI + "/card/export", governanceAPI + "/findings",
		governanceAPI + "/dependency/export?format=dot", consoleAPI + "/topology?days=1",
	} {
		for _, caller := range []string{"wrong namespace", "write only", "read only"} {
			if body := call(caller, "GET", path, 200); strings.Contains(body, "hidden") != (caller == "read only") {
				t.Errorf("%s for %s: %s", path, caller, body)
			}
		}
	}
	call("anonymous", "GET", governanceAPI+"/dependency/export", 403)
	for bad := range strings.FieldsSeq(`GET/card PUT/card?serviceName=a&revision=-1 PUT/card?serviceName=G@@a@@b PUT/card?serviceName=a&groupName=a/b
		GET/card/list?lifecycle=dead GET/card/list?namespaceId=a/b GET/card/export?format=dot GET/findings?days=91`) {
		call("admin", bad[:3], governanceAPI+bad[3:], 400)
	}
}

func TestUnusedConfigsWithoutNaming(t *testing.T) {
	t.Parallel()
	g := newNode(t, func(s *settings.Settings) { s.Server.Function, s.Auth.Enabled = settings.FunctionConfig, settings.No })
	for _, step := range [][2]string{{"POST", `"unused":{"total":1,`}, {"GET", `"unused":{"total":0,`}} {
		g.call(step[0], "/nacos/v1/cs/configs?dataId=d&group=G&content=a", nil)
		w := g.call("GET", governanceAPI+"/findings", fromLocalhost)
		if !strings.Contains(w.Body.String(), step[1]) {
			t.Errorf("after %s: %s", step[0], w.Body)
		}
	}
}
