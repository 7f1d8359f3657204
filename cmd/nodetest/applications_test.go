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
)

const applicationRoute = "/v3/console/ext/application"

// generatedPassword sends a request about the application orders, and returns the password in the response.
func generatedPassword(t *testing.T, m *nodetest.Member, admin, path string) string {
	t.Helper()
	_, body := m.Call(http.MethodPost, path, url.Values{"name": {"orders"}, "permissions": {`[{"resource":":*:*","action":"rw"}]`}}, "accessToken", admin)
	var response struct{ Data struct{ Password string } }
	if err := json.Unmarshal([]byte(body), &response); err != nil || response.Data.Password == "" {
		t.Fatalf("%s: %s", path, body)
	}
	return response.Data.Password
}

func finishRotation(m *nodetest.Member, admin, force string) (int, string) {
	return m.Call(http.MethodPost, applicationRoute+"/rotation/finish", url.Values{"name": {"orders"}, "force": {force}}, "accessToken", admin)
}

func TestForcedFinishEndsOnlyThePreviousPasswordOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		connect := func(m *nodetest.Member, password string) *sdk {
			s := dial(t, l, m, "naming")
			s.header = map[string]string{"accessToken": login(t, m, "orders", password)}
			s.register("orders", "10.2.0.1")
			return s
		}
		first := generatedPassword(t, l.Nodes[0], admin, applicationRoute)
		second := generatedPassword(t, l.Nodes[1], admin, applicationRoute+"/rotation")
		old, next := connect(l.Nodes[2], first), connect(l.Nodes[0], second)
		defer old.close()
		defer next.close()
		time.Sleep(time.Second)
		if _, body := finishRotation(l.Nodes[1], admin, "false"); !strings.Contains(body, "password_in_use") || old.isClosed() {
			t.Fatalf("finishing under a running client: %s", body)
		}
		if status, body := finishRotation(l.Nodes[1], admin, "true"); status != http.StatusOK || !strings.Contains(body, `"running":true`) {
			t.Fatalf("a forced finish: %s", body)
		}
		for i, m := range l.Nodes {
			for client, want := range map[*sdk]int{old: http.StatusForbidden, next: http.StatusOK} {
				if status, _ := m.Get("/v1/ns/instance/list", url.Values{"serviceName": {"orders"}}, "accessToken", client.header["accessToken"]); status != want {
					t.Errorf("node %d: status %d, want %d", i, status, want)
				}
			}
		}
		time.Sleep(time.Second)
		if !old.isClosed() || next.isClosed() {
			t.Errorf("closed: the previous password's connection %v, the new one's %v", old.isClosed(), next.isClosed())
		}
	})
}

// An idle SDK shows itself only by a login every five minutes, on one node.
func TestFinishWaitsForAnIdleClientAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		first := generatedPassword(t, l.Nodes[0], admin, applicationRoute)
		second := generatedPassword(t, l.Nodes[1], admin, applicationRoute+"/rotation")
		l.Nodes[2].Stop()
		if _, body := finishRotation(l.Nodes[0], admin, "false"); !strings.Contains(body, l.Nodes[2].Addr()) {
			t.Errorf("finishing without a node: %s", body)
		}
		l.Nodes[2].Start()
		l.Ready()
		_, body := l.Nodes[2].Call(http.MethodPost, "/v1/auth/login?username=orders", url.Values{"username": {"orders"}, "password": {first}}, "X-Forwarded-For", "10.2.0.7")
		if !strings.Contains(body, `"tokenTtl":300,`) {
			t.Fatalf("the login: %s", body)
		}
		time.Sleep(20 * time.Second)
		l.Nodes[2].Crash()
		l.Nodes[2].Start()
		l.Ready()
		time.Sleep(280 * time.Second)
		if _, body := finishRotation(l.Nodes[0], admin, "false"); !strings.Contains(body, "10.2.0.7") {
			t.Errorf("finishing before the next login is due: %s", body)
		}
		time.Sleep(time.Minute)
		if _, body := finishRotation(l.Nodes[0], admin, "false"); !strings.Contains(body, "no client has used the new password") {
			t.Errorf("finishing before the new password is deployed: %s", body)
		}
		login(t, l.Nodes[1], "orders", second)
		if _, body := finishRotation(l.Nodes[0], admin, "false"); !strings.Contains(body, `"ended":true`) {
			t.Errorf("finishing after the client has stopped: %s", body)
		}
	})
}

func TestATokenKeepsItsStandingInIntentionsWhenItMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		const (
			intentions = "PUT /v3/admin/governance/intention?mode=enforce&serviceName="
			convert    = "POST " + applicationRoute + "?name=orders&fromToken=orders&username=ann"
			transfer   = "DELETE " + consolePath + "/user?username=ann&transferTokens=true"
		)
		sendAs(t, l.Nodes[0], admin, "POST /v3/auth/user?username=ann&password=another-long-one", "POST /v3/auth/role?username=ann&role=shop",
			"POST /v3/auth/permission?role=shop&resource=:*:*&action=rw",
			intentions+"pay&allow=user:ann", intentions+"payroll&default=allow&deny=user:ann", intentions+"stock&allow=user:bob")
		secret := createToken(t, l.Nodes[0], login(t, l.Nodes[0], "ann", "another-long-one"), "orders", "1h")
		login(t, l.Nodes[1], "anybody", secret)
		time.Sleep(time.Second)
		for _, move := range []string{convert, transfer} {
			if status, body := callAs(t, l.Nodes[2], admin, move); status != http.StatusConflict || !strings.Contains(body, "@@pay, DEFAULT_GROUP@@payroll;") {
				t.Errorf("%s: %d %s", move, status, body)
			}
		}
		sendAs(t, l.Nodes[2], admin, intentions+"pay&allow=user:ann,user:orders", intentions+"payroll&deny=user:ann,user:orders", convert)
	})
}

func TestOnlyAdministratorsSeeTheClientsOfAnotherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		orders := login(t, l.Nodes[1], "orders", generatedPassword(t, l.Nodes[0], admin, applicationRoute))
		const clientsOf = "GET " + consolePath + "/user/clients?username="
		if body := sendAs(t, l.Nodes[2], admin, clientsOf+"orders"); !strings.Contains(body, `"running":true`) {
			t.Errorf("as an administrator: %s", body)
		}
		for _, token := range []string{orders, ""} {
			if status, body := callAs(t, l.Nodes[2], token, clientsOf+"nacos"); status != http.StatusForbidden && status != http.StatusUnauthorized {
				t.Errorf("as another caller: %d %s", status, body)
			}
		}
	})
}
