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

const tokenRoute = "/v3/console/ext/token"

// startAuthCluster starts three nodes with authentication enabled, and returns the administrator's
// access token.
func startAuthCluster(t *testing.T) (l *nodetest.Lab, admin string) {
	t.Helper()
	l = nodetest.New(t, 3)
	for _, m := range l.Nodes {
		m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
		m.Start()
	}
	l.Ready()
	return l, login(t, l.Nodes[0], "nacos", "the-first-one")
}

func createToken(t *testing.T, m *nodetest.Member, admin, name, duration string) string {
	t.Helper()
	_, body := m.Call(http.MethodPost, tokenRoute, url.Values{"name": {name}, "duration": {duration}, "scope": {`[{"resource":":*:*","action":"rw"}]`}}, "accessToken", admin)
	_, rest, ok := strings.Cut(body, `"secret":"`)
	if !ok {
		t.Fatalf("the token %s: %s", name, body)
	}
	secret, _, _ := strings.Cut(rest, `"`)
	return secret
}

func (s *sdk) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}

func TestTokenRevocationReachesAllNodesWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		secret, other := createToken(t, l.Nodes[0], admin, "orders", "1h"), createToken(t, l.Nodes[0], admin, "other", "10s")
		connect := func(m *nodetest.Member, password string) *sdk {
			s := dial(t, l, m, "naming")
			s.header = map[string]string{"accessToken": login(t, m, "anybody", password)}
			s.register("pay", "10.2.0.1")
			return s
		}
		var streams []*sdk
		for _, m := range l.Nodes {
			s := connect(m, secret)
			defer s.close()
			streams = append(streams, s)
		}
		bystander := connect(l.Nodes[1], other)
		defer bystander.close()

		if status, body := l.Nodes[2].Call(http.MethodDelete, tokenRoute, url.Values{"name": {"orders"}}, "accessToken", admin); status != http.StatusOK {
			t.Fatalf("the revocation: %d %s", status, body)
		}
		createToken(t, l.Nodes[2], admin, "orders", "1h") // reusing the name must not revive the old token
		time.Sleep(time.Second)
		for i, m := range l.Nodes {
			if status, _ := m.Get("/v1/ns/instance/list", url.Values{"serviceName": {"pay"}}, "accessToken", secret); status != http.StatusForbidden || !streams[i].isClosed() {
				t.Errorf("node %d: a call gets %d, and the stream has ended: %v", i, status, streams[i].isClosed())
			}
		}
		if bystander.isClosed() {
			t.Error("the stream of another token has ended")
		}
		time.Sleep(10 * time.Second)
		if !bystander.isClosed() {
			t.Error("a stream outlasts the expiry of its token")
		}
	})
}

// An SDK logs in again every few minutes, and its connection outlives each login token.
func TestConnectionOutlivesTheLoginTokensOfItsNamedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		m.Tune(func(s *settings.Settings) {
			s.Auth.Enabled, s.Auth.AdminPassword, s.Auth.TokenExpire = settings.Yes, "the-first-one", 10*time.Second
		})
		m.Start()
		l.Ready()
		secret := createToken(t, m, login(t, m, "nacos", "the-first-one"), "orders", "1h")
		app := dial(t, l, m, "naming")
		defer app.close()
		for range 20 {
			app.header = map[string]string{"accessToken": login(t, m, "anybody", secret)}
			app.register("pay", "10.2.0.1")
			time.Sleep(2 * time.Second)
		}
		time.Sleep(10 * time.Second)
		if app.isClosed() {
			t.Fatal("the connection has ended with a login token")
		}
		sendAs(t, m, login(t, m, "nacos", "the-first-one"), "DELETE "+tokenRoute+"?name=orders")
		l.Eventually(time.Second, app.isClosed)
	})
}

func TestTokenLastUseIsReplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		secret := createToken(t, l.Nodes[0], admin, "orders", "1h")
		unused := func() bool {
			_, body := l.Nodes[2].Get(tokenRoute+"s", nil, "accessToken", admin)
			return !strings.Contains(body, `"lastUsed":`) || strings.Contains(body, `"lastUsed":0`)
		}
		time.Sleep(20 * time.Second)
		if !unused() {
			t.Error("a new token has been used")
		}
		login(t, l.Nodes[1], "anybody", secret)
		l.Eventually(20*time.Second, func() bool { return !unused() })
	})
}

// TestDeletingAUserWhoseTokenIsInUse uses the token on one node, and deletes its creator on another.
func TestDeletingAUserWhoseTokenIsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		sendAs(t, l.Nodes[0], admin, "POST /v3/auth/user?username=ann&password=another-long-one", "POST /v3/auth/role?username=ann&role=shop",
			"POST /v3/auth/permission?role=shop&resource=:*:*&action=rw", "POST /v3/auth/permission?role=shop&resource=:*:naming/pay&action=rw")
		ann := login(t, l.Nodes[0], "ann", "another-long-one")
		secret, idle := createToken(t, l.Nodes[0], ann, "orders", "1h"), createToken(t, l.Nodes[0], ann, "idle", "1h")
		createToken(t, l.Nodes[0], admin, "orders", "1h") // the name is taken
		sendAs(t, l.Nodes[0], admin, "DELETE /v3/auth/permission?role=shop&resource=:*:*&action=rw")
		time.Sleep(time.Second)
		app := dial(t, l, l.Nodes[1], "naming")
		defer app.close()
		access := login(t, l.Nodes[1], "anybody", secret)
		app.header = map[string]string{"accessToken": access}
		app.register("pay", "10.2.0.1")

		remove := func(params url.Values) (int, string) {
			params.Set("username", "ann")
			return l.Nodes[2].Call(http.MethodDelete, consolePath+"/user", params, "accessToken", admin)
		}
		if status, body := remove(url.Values{}); status != http.StatusConflict || !strings.Contains(body, `"tokens":"orders"`) {
			t.Fatalf("the deletion must name only the used token: %d %s", status, body)
		}
		if status, body := remove(url.Values{"transferTokens": {"true"}}); status != http.StatusOK || !strings.Contains(body, `"name":"orders-2"`) {
			t.Fatalf("the transfer: %d %s", status, body)
		}
		time.Sleep(10 * time.Second)
		if app.isClosed() {
			t.Error("the transfer has closed the application's connection")
		}
		lookUp := func(m *nodetest.Member, token, name string) int {
			status, _ := m.Get("/v1/ns/instance/list", url.Values{"serviceName": {name}}, "accessToken", token)
			return status
		}
		for i, m := range l.Nodes {
			got := [3]int{lookUp(m, access, "pay"), lookUp(m, secret, "other"), lookUp(m, idle, "pay")}
			if got != [3]int{http.StatusOK, http.StatusForbidden, http.StatusForbidden} {
				t.Errorf("node %d: the permitted service, another service and the unused token get %v", i, got)
			}
		}
		sendAs(t, l.Nodes[0], admin, "DELETE "+tokenRoute+"?name=orders-2")
		l.Eventually(5*time.Second, app.isClosed)
	})
}

func TestTokenUseIsUnknownWhileANodeIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		sendAs(t, l.Nodes[0], admin, "POST /v3/auth/user?username=ann&password=another-long-one", "POST /v3/auth/role?username=ann&role=shop",
			"POST /v3/auth/permission?role=shop&resource=:*:*&action=rw")
		secret := createToken(t, l.Nodes[0], login(t, l.Nodes[0], "ann", "another-long-one"), "orders", "1h")
		l.Nodes[1].Stop()
		time.Sleep(20 * time.Second)
		status, body := l.Nodes[2].Call(http.MethodDelete, consolePath+"/user", url.Values{"username": {"ann"}}, "accessToken", admin)
		if status != http.StatusConflict || !strings.Contains(body, "did not respond") || !strings.Contains(body, `"key":"tokens_in_use"`) {
			t.Fatalf("the deletion: %d %s", status, body)
		}
		sendAs(t, l.Nodes[2], admin, "DELETE "+consolePath+"/user?username=ann&force=true")
		if status, _ := l.Nodes[2].Get("/v1/ns/instance/list", url.Values{"serviceName": {"pay"}}, "accessToken", secret); status != http.StatusForbidden {
			t.Errorf("the token gets %d after a forced deletion", status)
		}
	})
}
