package nodetest_test

import (
	"fmt"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
)

const (
	setLoginPolicy = "PUT /v3/console/ext/login-policy?"
	getLoginPolicy = "GET /v3/console/ext/login-policy"
	adminLogin     = "?username=nacos&password=the-first-one"
)

// expectResponse sends the request "METHOD PATH?QUERY", and checks that "status CODE BODY" contains want.
// It returns the cookie that the response sets, if any.
func expectResponse(t *testing.T, m *nodetest.Member, request, want string, header ...string) (cookie string) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, "/nacos"+path, nil), httptest.NewRecorder()
	r.Header.Set("X-Console", "1")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	m.Handler().ServeHTTP(w, r)
	if got := fmt.Sprint("status ", w.Code, " ", w.Body); !strings.Contains(got, want) {
		t.Errorf("%s: got %s, want %s", request, got, want)
	}
	time.Sleep(200 * time.Millisecond) // for replication
	cookie, _, _ = strings.Cut(w.Header().Get("Set-Cookie"), ";")
	return cookie
}

func TestLoginPolicyOnEveryRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		n, asAdmin := l.Nodes, []string{"accessToken", admin}
		// tryAll replaces "#" in the password with a different text on each route.
		tryAll := func(password, wantHTTP, wantGRPC string) {
			t.Helper()
			for i, route := range []string{"POST /v1/auth/login", "POST /v3/auth/user/login", "POST /v3/console/ext/session", "GET /v1/ns/instance/list"} {
				expectResponse(t, n[i%3], route+"?serviceName=s&username=nacos&password="+strings.ReplaceAll(password, "#", strconv.Itoa(i)), wantHTTP)
			}
			s := dial(t, l, n[1], "naming")
			defer s.close()
			s.header = map[string]string{"username": "nacos", "password": password}
			if p := s.request("ServiceQueryRequest", `{"namespace":"public","groupName":"g","serviceName":"s"}`); !strings.Contains(string(p.Body), wantGRPC) {
				t.Errorf("gRPC: got %s, want %s", p.Body, wantGRPC)
			}
			time.Sleep(time.Second)
		}
		const rules, success, unknown = setLoginPolicy + "maxFailures=5&lockoutSeconds=600&expirySeconds=60", `"resultCode":200`, "user not found!"
		expectResponse(t, n[2], rules, `"users":"nacos"`, asAdmin...)
		expectResponse(t, n[2], rules+`&people=["nacos"]`, "status 200", asAdmin...)
		tryAll("wrong", "status 40", unknown)
		tryAll("the-first-one", "status 200", success)
		tryAll("guess#", "status 40", unknown)
		expectResponse(t, n[2], getLoginPolicy, `"lockedByClient":"Nacos-`, asAdmin...)
		tryAll("the-first-one", "status 40", unknown)
		expectResponse(t, n[0], "PUT /v3/console/ext/password?username=nacos&old=the-first-one&new=second", `"key":"password"`)
		expectResponse(t, n[0], "GET /v3/console/ext/audit", "lockout nacos", asAdmin...)
		expectResponse(t, n[2], "POST /v3/console/ext/user/unlock?username=nacos", "status 200", asAdmin...)
		tryAll("the-first-one", "status 200", success)

		time.Sleep(time.Minute)
		tryAll("the-first-one", "status 403", "has expired")
		expectResponse(t, n[0], "PUT /v3/console/ext/password?username=nacos&old=the-first-one&new=the-first-one", "password_unchanged")
		expectResponse(t, n[0], "PUT /v3/console/ext/password?username=nacos&old=the-first-one&new=second", "status 200")
		tryAll("second", "status 200", success)
	})
}

func TestRepeatedWrongPasswordLocksNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 5)
		for _, m := range l.Nodes {
			m.Tune(func(s *settings.Settings) { s.Auth.AdminPassword = "the-first-one" })
			m.Start()
		}
		l.Ready()
		n, asAdmin := l.Nodes, []string{"accessToken", login(t, l.Nodes[0], "nacos", "the-first-one")}
		const try = "POST /v1/auth/login?username=nacos&password="
		expectResponse(t, n[0], setLoginPolicy+`maxFailures=2&lockoutSeconds=3600&people=["nacos"]`, "status 200", asAdmin...)
		repeatOnAllNodes := func() {
			t.Helper()
			var replicas sync.WaitGroup
			for _, m := range n {
				replicas.Go(func() { expectResponse(t, m, try+"nacos", "status 403") })
			}
			replicas.Wait()
		}
		repeatOnAllNodes()
		for _, m := range n { // includes the leader
			m.Stop()
			m.Start()
			l.Ready()
			expectResponse(t, m, try+"nacos", "status 403")
		}
		for _, step := range []func(*nodetest.Member){(*nodetest.Member).Stop, (*nodetest.Member).Start} {
			for _, m := range n {
				step(m)
			}
		}
		l.Ready()
		repeatOnAllNodes()
		expectResponse(t, n[1], try+"the-first-one", "status 200")

		expectResponse(t, n[2], try+"one", "status 403")
		expectResponse(t, n[3], try+"two", "status 403")
		expectResponse(t, n[4], try+"the-first-one", "status 403")
		expectResponse(t, n[0], "POST /v3/console/ext/user/unlock?username=nacos", "status 200", asAdmin...)
		expectResponse(t, n[2], try+"typo", "status 403")
		repeatOnAllNodes()
		expectResponse(t, n[4], try+"the-first-one", "status 200")
	})
}

func TestLockoutNamesItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		n, asAdmin := l.Nodes, []string{"accessToken", admin}
		expectResponse(t, n[0], setLoginPolicy+`maxFailures=1&lockoutSeconds=600&people=["nacos"]`, "status 200", asAdmin...)
		for i, tt := range []struct{ request, agent, want string }{
			{"POST /v1/auth/login?password=", "Nacos-Java-Client:v2.5.1", "Nacos-Java-Client:v2.5.1"},
			{"POST /v3/console/ext/session?password=", "a\tb\u202ec\xff", "a b c"},
			{"GET /v1/ns/instance/list?serviceName=s&password=", strings.Repeat("界", 500), strings.Repeat("界", 53)},
			{"PUT /v3/console/ext/password?new=second&old=", "curl/8", "curl/8"},
		} {
			expectResponse(t, n[0], tt.request+strconv.Itoa(i)+"&username=nacos", "status 40", "User-Agent", tt.agent)
			expectResponse(t, n[1], "POST /v1/auth/login"+adminLogin, "status 403", "User-Agent", "a later client")
			expectResponse(t, n[1], getLoginPolicy, `"lockedByAddress":"192.0.2.1","lockedByClient":"`+tt.want+`"`, asAdmin...)
			expectResponse(t, n[1], "GET /v3/console/ext/audit", `"client":"`+tt.want+`"`, asAdmin...)
			expectResponse(t, n[2], "POST /v3/console/ext/user/unlock?username=nacos", "status 200", asAdmin...)
		}
	})
}

func TestLoginPolicyInTheConsole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		n, asAdmin, browser := l.Nodes, []string{"accessToken", admin}, []string{"Origin", "http://example.com"}
		const logIn, poll = "POST /v3/console/ext/session" + adminLogin, "GET /v3/console/ext/prefs"
		earlier := expectResponse(t, n[0], logIn, "status 200")
		expectResponse(t, n[0], setLoginPolicy+"idleSeconds=60", "status 200", asAdmin...)
		expectResponse(t, n[0], "POST /v1/auth/login"+adminLogin, `"tokenTtl":60,`, browser...)
		idle, active := expectResponse(t, n[0], logIn, "status 200"), expectResponse(t, n[0], logIn, "status 200")
		time.Sleep(40 * time.Second)
		if expectResponse(t, n[1], poll, "status 200", "Cookie", idle) != "" {
			t.Error("polling renewed the session")
		}
		active = expectResponse(t, n[1], "GET /v3/console/ext/me", "status 200", "Cookie", active)
		time.Sleep(25 * time.Second)
		for cookie, want := range map[string]string{earlier: "status 401", idle: "status 401", active: "status 200"} {
			expectResponse(t, n[2], poll, want, "Cookie", cookie)
		}

		post(t, n[0], "/v1/auth/users", admin, url.Values{"username": {"ann"}, "password": {"of-ann"}})
		expectResponse(t, n[0], setLoginPolicy+"newAdmin=ann", "omit the new administrator", asAdmin...)
		expectResponse(t, n[0], setLoginPolicy+`applications=["nacos"]`, "policy_last_admin", asAdmin...)
		expectResponse(t, n[0], setLoginPolicy+`applications=["nacos"]&newAdmin=ann`, "status 200", asAdmin...)
		expectResponse(t, n[1], "DELETE /v3/auth/role?role=ROLE_ADMIN&username=ann", "who can use the console", asAdmin...)
		expectResponse(t, n[1], poll, "status 401", "Cookie", active)
		expectResponse(t, n[0], logIn, "application_account")
		expectResponse(t, n[0], "POST /v1/auth/login"+adminLogin, "cannot use the console", browser...)
		expectResponse(t, n[0], "POST /v1/auth/login"+adminLogin, `"tokenTtl":300,`)
		expectResponse(t, n[2], "POST /v3/console/ext/session?username=ann&password=of-ann", `"admin":true`)

		n[2].Stop()
		expectResponse(t, n[0], setLoginPolicy+"expirySeconds=60", "did not respond: "+n[2].Addr(), asAdmin...)
		expectResponse(t, n[0], setLoginPolicy+"rejectPasswords=true", "did not respond: "+n[2].Addr(), asAdmin...)
	})
}
