package node

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// newNodeWithGrants returns a node that enforces authorization. For each entry of grants, it
// creates a user and a role of that name with read-write permission on the resource.
func newNodeWithGrants(t *testing.T, grants map[string]string) testNode {
	t.Helper()
	g := newNode(t, func(s *settings.Settings) { s.Auth.Enabled, s.Auth.TokenSecret = settings.Yes, testSecret })
	g.insertUser(t, auth.AdminName, auth.AdminRole)
	g.login(t, "admin", auth.AdminName)
	for name, resource := range grants {
		g.insertUser(t, name, name)
		st.Must(t, g.auth.service.AddPermission(t.Context(), name, resource, "rw"))
		g.login(t, name, name)
	}
	return g
}

func instanceParams(service string) url.Values {
	return url.Values{"serviceName": {service}, "groupName": {"G"}, "ip": {"192.0.2.1"}, "port": {"80"}, "pageNo": {"1"}, "pageSize": {"9"}}
}

func TestDiscoveryOverHTTP(t *testing.T) {
	t.Parallel()
	g := newNodeWithGrants(t, map[string]string{"narrow": ":G:discovery/*", "wide": ":G:naming/*", "other": ":G:discovery/other", "older": ":G:d*"})
	for call := range strings.SplitSeq("POST /v1/ns/instance,PUT /v1/ns/instance/beat,GET /v1/ns/instance/list,GET /v1/ns/service/list,DELETE /v1/ns/instance,"+
		"POST /v2/ns/instance,PUT /v2/ns/instance,GET /v2/ns/instance/list,GET /v2/ns/service/list,DELETE /v2/ns/instance,"+
		"POST /v3/client/ns/instance,GET /v3/client/ns/instance/list,DELETE /v3/client/ns/instance", ",") {
		method, path, _ := strings.Cut(call, " ")
		for caller, want := range map[string]int{"narrow": http.StatusOK, "wide": http.StatusOK, "other": http.StatusForbidden, "older": http.StatusForbidden} {
			if got := g.callAs(caller, method, path, instanceParams("s")); got.Code != want {
				t.Errorf("%s by %s: %+v", call, caller, got)
			}
		}
	}
	for call := range strings.SplitSeq("PUT /v1/ns/service,DELETE /v2/ns/service,PUT /v1/ns/instance/metadata/batch,PUT /v1/ns/cluster,GET /v1/ns/catalog/instances,"+
		"GET /v3/admin/ns/instance/list,GET /v3/console/ns/instance/list,DELETE /v3/admin/governance/intention,PUT /v3/admin/governance/card", ",") {
		method, path, _ := strings.Cut(call, " ")
		for caller, refused := range map[string]bool{"narrow": true, "wide": false} {
			if got := g.callAs(caller, method, path, instanceParams("s")); isDenied(got.Code) != refused {
				t.Errorf("%s by %s: %+v", call, caller, got)
			}
		}
	}
}

func TestDiscoveryOverGRPC(t *testing.T) {
	t.Parallel()
	g := newNodeWithGrants(t, map[string]string{"narrow": ":G:discovery/*", "one": ":G:discovery/s", "other": "dev:G:discovery/*"})
	c := dialRPC(t, g.serveRPC(t), "naming")
	for name, rule := range typeRules() {
		if rule.access.Class == middleware.Public {
			continue
		}
		for caller, may := range map[string]bool{"narrow": rule.access.Resource == auth.Naming, "other": false} {
			if got := c.call(name, rule.body, g.tokens[caller]); strings.Contains(got, `"errorCode":403`) == may {
				t.Errorf("%s by %s: %s", name, caller, got)
			}
		}
	}
	const watch = "NamingFuzzyWatchRequest"
	if got := c.call(watch, typeRules()[watch].body, g.tokens["one"]); !strings.Contains(got, `"resultCode":200`) {
		t.Errorf("a watch of which a part may be read: %s", got)
	}
}

func TestDoctorReportsOverprivilegedApplications(t *testing.T) {
	t.Parallel()
	g := newNodeWithGrants(t, map[string]string{"narrow": ":G:discovery/*", "wide": ":G:naming/*", "operator": ":G:naming/*"})
	st.Must(t, g.auth.service.AddPermission(t.Context(), "narrow", ":G:naming/*", "r")) // like the token of the Kubernetes sync
	for caller, path := range map[string]string{"narrow": "/v1/ns/instance", "wide": "/v1/ns/instance", "operator": "/v3/admin/ns/instance"} {
		if got := g.callAs(caller, http.MethodPost, path, instanceParams("s")); got.Code != http.StatusOK {
			t.Fatalf("%s: %+v", caller, got)
		}
	}
	report := func() string { return g.callAs("admin", http.MethodGet, "/v3/admin/core/doctor", nil).Body }
	if got := report(); !strings.Contains(got, `"users":"wide"`) {
		t.Errorf("the doctor does not name the application alone: %s", got)
	}
	st.Must(t, g.auth.service.AddPermission(t.Context(), "wide", ":G:discovery/*", "rw"))
	st.Must(t, g.auth.service.RemovePermission(t.Context(), "wide", ":G:naming/*", "rw"))
	if got := report(); strings.Contains(got, "applications_govern") {
		t.Errorf("the finding outlasts its cure: %s", got)
	}
}
