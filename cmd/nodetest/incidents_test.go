package nodetest_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestRemovedServiceAndUnreachableNodeLookTheSameOnAllPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		m := l.Nodes[0]
		const instance = " /v1/ns/instance?serviceName=fraud&ip=127.0.0.7&port=80"
		send(t, m, "POST"+instance)
		time.Sleep(10 * time.Second)
		send(t, m, "DELETE"+instance)
		time.Sleep(30 * time.Second)
		l.Nodes[2].Crash()
		time.Sleep(4 * time.Minute) // the registry removes the service, which has no callers
		waitForText(l, m, 0, "/v1/ns/service/list?pageNo=1&pageSize=9", false, "fraud")
		for _, x := range []struct{ path, want string }{
			{"/services?namespaceId=public", `"services":1,`},
			{"/services?namespaceId=public", `"down":1,`},
			{"/services?namespaceId=public&state=down", `"serviceName":"fraud"`},
			{"/topology?namespaceId=public", `"name":"fraud"`},
			{"/search?q=fraud", `"name":"fraud"`},
			{"/health-map", `"name":"fraud"`},
			{"/overview", `"total":1,"unhealthy":0`},
			{"/overview", `"condition":"node_lagging"`},
			{"/overview", `"title":"Node unreachable"`},
		} {
			waitForText(l, m, 0, consolePath+x.path, true, x.want)
		}
		waitForText(l, m, 0, consolePath+"/overview", false, "Node lagging")
		waitForText(l, m, 0, "/v3/admin/governance/alarm/list", true, `"title":"Node unreachable"`)
	})
}

func TestOnlyRecentOrRepeatedClientDenialsAreIncidents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
		m.Start()
		l.Ready()
		admin := login(t, m, "nacos", "the-first-one")
		post(t, m, "/v1/auth/users", admin, query("username", "dev", "password", "password-dev"))
		post(t, m, "/v1/ns/instance", admin, query("serviceName", "ledger", "ip", "127.0.0.7", "port", "80", "ephemeral", "false"))
		dev := login(t, m, "dev", "password-dev")
		deny := func(header, value string) {
			t.Helper()
			status, _ := m.Get("/v1/cs/configs", query("group", "G", "dataId", "d"), "accessToken", dev, "X-Forwarded-For", "127.0.0.7", header, value)
			st.Equal(t, "status", status, http.StatusForbidden)
		}
		shows := func(path, text string) bool {
			_, body := m.Get(consolePath+path, query("accessToken", admin))
			return strings.Contains(body, text)
		}

		deny("X-Console", "1")
		deny("User-Agent", "Mozilla/5.0")
		st.Equal(t, "incident for a console user", shows("/overview", "access_denied"), false)
		st.Equal(t, "denied client for a console user", shows("/fleet", "denied"), false)

		const agent = "Nacos-Java-Client:v1.4.6"
		deny("User-Agent", agent)
		st.Equal(t, "incident for an SDK", shows("/overview", "access_denied"), true)
		st.Equal(t, "denied client for an SDK", shows("/fleet", `"state":"denied"`), true)
		st.Equal(t, "clients at the address", fullClientList(t, m, admin).describe(), []string{"dev denied, dev lacks public:G:config/d=r", "ledger? ok"})

		time.Sleep(2 * time.Minute)
		st.Equal(t, "incident after a single denial", shows("/overview", "access_denied"), false)
		deny("User-Agent", agent)
		time.Sleep(90 * time.Second)
		st.Equal(t, "incident after repeated denials", shows("/overview", "access_denied"), true)
	})
}
