package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/console/live"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func describeIncidents(all []live.Incident) (lines []string) {
	for _, x := range all {
		name := x.ID
		if x.Target != nil {
			name = x.Target.Name
		}
		lines = append(lines, fmt.Sprintf("%s %s (%d): %s", x.Severity, name, x.Affected, st.Join(x.Problems, func(p live.Problem) string { return p.Kind })))
	}
	return lines
}

func TestOverviewOrdersIncidentsByImpact(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		m, other := l.Nodes[0], l.Nodes[1]
		l.Nodes[2].Crash()
		time.Sleep(30 * time.Second)
		noHeartbeat := url.QueryEscape(`{"preserved.heart.beat.timeout":"3600000","preserved.ip.delete.timeout":"3600000"}`)
		instances := func(method, name string, from, to int, more string) {
			for i := from; i < to; i++ {
				send(t, m, fmt.Sprintf("%s /v1/ns/instance?serviceName=%s&ip=10.9.0.%d&port=80&metadata=%s%s", method, name, i+1, noHeartbeat, more))
			}
		}
		for name, n := range map[string]int{"order": 10, "pay": 1, "mail": 1, "redis": 2, "cart": 3, "web": 1} {
			instances("POST", name, 0, n, "")
		}
		publishOne(t, m, "a")
		publishOne(t, m, "b")
		clients := []*sdk{dial(t, l, m, "naming"), dial(t, l, other, "naming"), dial(t, l, other, "config")}
		for _, c := range clients {
			defer c.close()
		}
		wait := func(d time.Duration) {
			for range d / (5 * time.Second) {
				for _, c := range clients {
					c.mustRequest("HealthCheckRequest", "{}")
				}
				time.Sleep(5 * time.Second)
			}
		}
		for i, names := range [][]string{{"order"}, {"order", "pay"}} {
			for _, name := range names {
				clients[i].mustRequest("SubscribeServiceRequest", `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"`+name+`","subscribe":true,"clusters":""}`)
			}
		}
		wait(10 * time.Second)
		for _, id := range []string{"a", "b"} { // the client never fetches the new content
			clients[2].mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"`+id+`","group":"G","md5":"`+md5OfOne+`"}]}`)
			send(t, m, "POST /v1/cs/configs?group=G&content=2&dataId="+id)
		}
		wait(135 * time.Second)

		instances("DELETE", "order", 5, 10, "")
		instances("DELETE", "pay", 0, 1, "")
		instances("POST", "mail", 0, 1, "&enabled=false")
		instances("POST", "redis", 0, 1, "&healthy=false")
		instances("POST", "cart", 0, 1, "&healthy=false")
		wait(5 * time.Second) // too short for an alarm
		var overview live.Glance
		incidents := func() []string {
			overview = live.Glance{}
			getConsole(t, m, "/overview", query("language", "zh"), &overview)
			return describeIncidents(overview.Incidents)
		}
		want := []string{
			"bad pay (1): service_down",
			"bad mail (0): out_of_traffic",
			"warn 10.0.0.3:8848 (0): node_down, no_reserve",
			"warn order (2): service_shrunk",
			"warn redis (0): service_shrunk",
			"warn a (1): config_behind, config_behind",
			"warn cart (0): unhealthy_instances",
			"warn setup (0): setup_needed",
		}
		st.Equal(t, "incidents before the alarms fire", incidents(), want)
		st.Equal(t, "summary", overview.Incidents[0].Problems[0].Params["summary"], "public/pay 没有可用实例")
		if cart := overview.Incidents[6]; time.Since(time.UnixMilli(cart.Since)) > 10*time.Second {
			t.Errorf("%s has been unhealthy since %d, want about 5 seconds ago", cart.ID, cart.Since)
		}
		last := func(series []*float64) float64 { return *series[len(series)-1] }
		st.Equal(t, "listeners on another node", last(overview.Trends.Listeners), 1)
		st.Equal(t, "services", last(overview.Trends.Services), 6)

		var health live.HealthMap
		getConsole(t, other, "/health-map", nil, &health)
		st.Equal(t, "health map", st.Join(health.Services, func(h live.ServiceHealth) string {
			return fmt.Sprintf("%s %s %s %d/%d", h.Name, h.Level, h.State, h.Serving, h.Total)
		}), "mail bad down 0/1, pay bad down 0/1, cart warn up 2/3, order warn shrunk 5/10, redis warn shrunk 1/2, web ok up 1/1")

		wait(15 * time.Second)
		st.Equal(t, "incidents after service_down fires", incidents(), want)
		waitForText(l, m, 0, "/v3/admin/core/doctor", true, `"alarm":"service_down"`)
		waitForText(l, m, 0, "/v3/admin/governance/alarm/list", false, "no_reserve")

		send(t, m, "POST /v3/admin/governance/alarm/silence?duration=1h&condition=service_down&name=mail")
		st.Equal(t, "silenced", incidents(), append(slices.Delete(want, 1, 2), "info mail (0): out_of_traffic"))
	})
}

func TestOverviewReportsFrozenClientsAndCountsHTTPClientsOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		m := l.Nodes[0]
		incidents := func() []string {
			var overview live.Glance
			getConsole(t, m, "/overview", nil, &overview)
			return describeIncidents(overview.Incidents)
		}
		publishOne(t, m, "a")
		time.Sleep(time.Second)
		frozen := dial(t, l, l.Nodes[1], "config")
		frozen.mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"a","group":"G","md5":"`+md5OfOne+`"}]}`)
		send(t, m, "POST /v1/cs/configs?group=G&content=2&dataId=a")
		time.Sleep(20 * time.Second)
		frozen.close() // the server closes the connection of a client that does not respond
		st.Equal(t, "shortly after the publish", incidents(), []string{"warn setup (0): setup_needed"})

		time.Sleep(160 * time.Second)
		send(t, m, "POST /v1/ns/instance?serviceName=pay&ip=10.9.0.1&port=80&healthy=false")
		for _, n := range l.Nodes {
			n.Get("/v1/ns/instance/list", query("serviceName", "pay", "udpPort", "4000", "clientIP", "10.9.1.1"), "User-Agent", "Nacos-Java-Client:v1.4.6", "X-Forwarded-For", "10.9.1.1")
		}
		time.Sleep(2 * time.Second)
		waitForText(l, m, 0, "/v3/console/ext/fleet", true, `"state":"behind"`)
		st.Equal(t, "after 3 minutes", incidents(), []string{"bad pay (1): no_healthy_instance", "warn a (1): config_behind", "warn setup (0): setup_needed"})
	})
}

func TestOverviewReportsDeniedClientsAndMissingConfigs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
		m.Start()
		l.Ready()
		admin := login(t, m, "nacos", "the-first-one")
		post(t, m, "/v1/auth/users", admin, query("username", "dev", "password", "password-dev"))
		post(t, m, "/v1/auth/roles", admin, query("username", "dev", "role", "developer"))
		post(t, m, "/v1/auth/permissions", admin, query("role", "developer", "resource", "public:other:*", "action", "r"))
		post(t, m, "/v1/cs/configs", admin, query("dataId", "shop.yaml", "group", "G", "content", "1"))
		dev := login(t, m, "dev", "password-dev")
		overview := func(token, namespace string) string {
			status, body := m.Get(consolePath+"/overview", query("accessToken", token, "namespaceId", namespace))
			st.Equal(t, "status", status, http.StatusOK)
			var response struct{ Data live.Glance }
			st.Must(t, json.Unmarshal([]byte(body), &response))
			return strings.Join(append([]string{response.Data.Verdict.Level}, describeIncidents(response.Data.Incidents)...), "; ")
		}
		client := func(token string, configs ...string) *sdk {
			c := dial(t, l, m, "config")
			c.header = map[string]string{"accessToken": token}
			for _, id := range configs {
				c.request("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"`+id+`","group":"G","md5":""}]}`)
			}
			return c
		}

		defer client(admin, "shop.yaml", "shop", "shop-prod.yaml").close()
		st.Equal(t, "optional configs", overview(admin, ""), "ok")

		defer client(admin, "cart.yaml", "mail.yaml").close()
		time.Sleep(10 * time.Second)
		const missing = "info config_missing (1): config_missing"
		st.Equal(t, "missing configs", overview(admin, ""), "ok; "+missing)

		defer client(dev, "shop.yaml").close()
		st.Equal(t, "a denied client", overview(admin, ""), "warn; warn access_denied (1): access_denied; "+missing)
		st.Equal(t, "another namespace", overview(admin, "prod"), "ok")
		st.Equal(t, "a user who cannot read the configs", overview(dev, ""), "ok")

		post(t, m, "/v1/auth/permissions", admin, query("role", "developer", "resource", "public:G:*", "action", "r"))
		st.Equal(t, "after the permission is granted", overview(dev, ""), "ok; "+missing)
	})
}
