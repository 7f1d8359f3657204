package nodetest_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// startObserving starts n nodes in observe mode, and returns the administrator's token.
func startObserving(t *testing.T, n int) (l *nodetest.Lab, admin string) {
	t.Helper()
	l = nodetest.New(t, n)
	for _, m := range l.Nodes {
		m.Tune(func(s *settings.Settings) { s.Auth.Mode, s.Auth.AdminPassword = "observe", "the-first-one" })
		m.Start()
	}
	l.Ready()
	return l, login(t, l.Nodes[0], "nacos", "the-first-one")
}

// addAccount creates a user with one permission, and returns the user's token.
func addAccount(t *testing.T, m *nodetest.Member, admin, user, resource, action string) string {
	t.Helper()
	post(t, m, "/v1/auth/users", admin, query("username", user, "password", "password-"+user))
	post(t, m, "/v1/auth/roles", admin, query("username", user, "role", user))
	post(t, m, "/v1/auth/permissions", admin, query("role", user, "resource", resource, "action", action))
	return login(t, m, user, "password-"+user)
}

func checkForm(cluster, port, checker string) url.Values {
	return query("serviceName", "db", "clusterName", cluster, "checkPort", port, "useInstancePort4Check", "false", "healthChecker", checker)
}

func TestHealthCheckSecretsAreShownOnlyToWriters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 1)
		m := l.Nodes[0]
		reader, writer := addAccount(t, m, admin, "reader", ":*:naming/*", "r"), addAccount(t, m, admin, "writer", ":*:naming/db", "rw")
		registrant := addAccount(t, m, admin, "registrant", ":*:discovery/db", "rw")
		ports := map[string]string{"a": "6379", "b": "8080"}
		for cluster, checker := range map[string]string{"a": `{"type":"REDIS","pwd":"hush-1"}`, "b": `{"type":"HTTP","headers":"X-Key:hush-2"}`} {
			post(t, m, "/v1/ns/instance", admin, query("serviceName", "db", "ip", "10.5.0.1", "port", ports[cluster], "clusterName", cluster))
			status, _ := m.Call(http.MethodPut, "/v1/ns/cluster", checkForm(cluster, "80", checker), "accessToken", writer)
			st.Equal(t, "update", status, http.StatusOK)
		}
		expect := func(path, who, token string, secrets, masks int) {
			t.Helper()
			_, body := m.Get(path, query("serviceName", "db"), "accessToken", token)
			st.Equal(t, path+" for "+who, []int{strings.Count(body, "hush-"), strings.Count(body, "___MASKED___")}, []int{secrets, masks})
		}
		for _, path := range []string{"/v1/ns/service", "/v2/ns/service", "/v1/ns/catalog/service", "/v3/admin/ns/service", "/v3/console/ns/service"} {
			expect(path, "a reader", reader, 0, 2)
			expect(path, "a writer", writer, 2, 0)
		}
		for _, path := range []string{"/v1/ns/service", "/v2/ns/service"} {
			expect(path, "an anonymous caller", "", 0, 2)
			expect(path, "an application", registrant, 0, 2)
		}
		_, history := m.Get(consolePath+"/timeline", query("namespaceId", "public"), "accessToken", reader)
		if strings.Contains(history, "hush-") || !strings.Contains(history, "___MASKED___") {
			t.Errorf("change history: %s", history)
		}
	})
}

func TestMaskKeepsAHealthCheckSecretOnlyForTheSameTarget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 1)
		m := l.Nodes[0]
		post(t, m, "/v1/ns/instance", admin, query("serviceName", "db", "ip", "10.5.0.1", "port", "80"))
		for _, step := range []struct {
			port, checker string
			status        int
			stored        string
		}{
			{"80", `{"type":"REDIS","pwd":"___MASKED___"}`, 400, `{"type":"TCP"}`},
			{"80", `{"type":"REDIS","pwd":"hush"}`, 200, `{"type":"REDIS","pwd":"hush"}`},
			{"80", `{"type":"REDIS","user":"u","pwd":"___MASKED___"}`, 200, `{"type":"REDIS","user":"u","pwd":"hush"}`},
			{"81", `{"type":"REDIS","pwd":"___MASKED___"}`, 400, `"user":"u","pwd":"hush"`},
			{"80", `{"type":"MYSQL","pwd":"___MASKED___"}`, 400, `"user":"u","pwd":"hush"`},
			{"80", `{"type":"HTTP","pwd":"___MASKED___","path":"/a","headers":"K:hush"}`, 200, `"headers":"K:hush"`},
			{"80", `{"type":"HTTP","path":"/a","headers":"___MASKED___"}`, 200, `"headers":"K:hush"`},
			{"80", `{"type":"HTTP","path":"/b","headers":"___MASKED___"}`, 400, `"path":"/a"`},
			{"80", `{"type":"HTTP","path":"/a","headers":"___MASKED___|L:x"}`, 400, `"headers":"K:hush"`},
		} {
			status, _ := m.Call(http.MethodPut, "/v1/ns/cluster", checkForm("DEFAULT", step.port, step.checker), "accessToken", admin)
			_, body := m.Get("/v1/ns/catalog/service", query("serviceName", "db"), "accessToken", admin)
			if status != step.status || !strings.Contains(body, step.stored) {
				t.Errorf("%+v: got status %d and %s", step, status, body)
			}
		}
	})
}
