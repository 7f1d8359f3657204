package nodetest_test

import (
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

func TestAdministratorsCannotRemoveEachOtherAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		const appoint = "POST /v3/console/ext/user/admin?username="
		n, names := l.Nodes, []string{"nacos", "ann"}
		post(t, n[0], "/v1/auth/users", admin, url.Values{"username": {"ann"}, "password": {"of-ann"}})
		tokens := []string{admin, login(t, n[1], "ann", "of-ann")}
		expectResponse(t, n[1], appoint+"ann", "status 403", "accessToken", tokens[1])
		expectResponse(t, n[1], appoint+"typo", "admin_unknown", "accessToken", admin)
		survivor := 0
		for round := range n {
			expectResponse(t, n[round], appoint+names[1-survivor], "status 200", "accessToken", tokens[survivor])
			var removed [2]bool
			var requests sync.WaitGroup
			for i := range names {
				requests.Go(func() {
					status, _ := n[(round+i)%3].Call(http.MethodDelete, "/v3/auth/role", url.Values{"role": {"ROLE_ADMIN"}, "username": {names[1-i]}}, "accessToken", tokens[i])
					removed[1-i] = status == http.StatusOK
				})
			}
			requests.Wait()
			if removed[0] == removed[1] {
				t.Fatalf("removed %v: %v, want exactly one", names, removed)
			}
			survivor = 0
			if removed[0] {
				survivor = 1
			}
			expectResponse(t, n[2], "DELETE /v3/auth/role?role=ROLE_ADMIN&username="+names[survivor], "admin_last", "accessToken", tokens[survivor])
		}
	})
}

func TestSDKAccountsSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		time.Sleep(time.Second)
		for _, step := range []func(*nodetest.Member){(*nodetest.Member).Stop, (*nodetest.Member).Start} {
			for _, m := range l.Nodes {
				step(m)
			}
		}
		l.Ready()
		expectResponse(t, l.Nodes[2], setLoginPolicy+"expirySeconds=60", `"users":"nacos"`, "accessToken", admin)
	})
}

func TestOnlyTheAuditLogSaysWhyALoginFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[0]
		expectResponse(t, m, setLoginPolicy+`maxFailures=1&lockoutSeconds=600&people=["nacos"]`, "status 200", "accessToken", admin)
		for _, tt := range []struct{ path, user, reason string }{
			{"/v1/auth/login", "nobody", "unknown user"},
			{"/v3/console/ext/session", "nacos", "wrong password"},
			{"/v1/cs/configs", "nacos", "account locked"},
		} {
			if _, body := m.Call(http.MethodPost, tt.path, url.Values{"username": {tt.user}, "password": {"x"}}, "X-Console", "1"); strings.Contains(body, tt.reason) {
				t.Errorf("%s reveals the reason: %s", tt.path, body)
			}
			expectResponse(t, m, "GET /v3/console/ext/audit", "("+tt.reason+")", "accessToken", admin)
		}
		s := dial(t, l, m, "naming")
		defer s.close()
		s.header = map[string]string{"username": "grpc", "password": "x"}
		s.request("ServiceQueryRequest", `{"namespace":"public","groupName":"g","serviceName":"s"}`)
		expectResponse(t, m, "GET /v3/console/ext/audit?user=grpc", "(unknown user)", "accessToken", admin)
	})
}
