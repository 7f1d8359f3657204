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
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// serviceCounts are the state and counts of a service that several endpoints return.
type serviceCounts struct {
	State                       string
	Serving, Usual, Subscribers int
}

type expectedService struct {
	name, level        string
	healthy, instances int
	expected           int
	counts             serviceCounts
}

func TestServiceStateAndCountsAgreeOnAllPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		first := l.Nodes[0]
		services := []expectedService{ // by subscribers, descending
			{"down", "bad", 0, 0, 4, serviceCounts{"down", 0, 4, 5}},
			{"shrunk", "warn", 1, 1, 4, serviceCounts{"shrunk", 1, 4, 4}},
			{"partly", "warn", 3, 4, 4, serviceCounts{"up", 3, 4, 3}},
			{"scaled", "ok", 3, 3, 3, serviceCounts{"up", 3, 4, 2}},
			{"healthy", "ok", 4, 4, 4, serviceCounts{"up", 4, 4, 1}},
		}
		instance := func(service, n int) string {
			return fmt.Sprintf(" /v1/ns/instance?port=80&serviceName=%s&ip=127.0.%d.%d", services[service].name, service, n+1)
		}
		const lasting = "&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000"
		for i, s := range services {
			for n := range 4 {
				send(t, first, "POST"+instance(i, n)+lasting)
			}
			for n := range s.counts.Subscribers {
				c := dial(t, l, l.Nodes[(i+n)%3], "naming")
				t.Cleanup(c.close)
				c.mustRequest("SubscribeServiceRequest", serviceRequest(s.name, `"subscribe":true,"clusters":""`))
			}
		}
		time.Sleep(10 * time.Second) // so that four instances become the baseline
		for i, s := range services {
			for n := s.instances; n < 4; n++ {
				send(t, first, "DELETE"+instance(i, n))
			}
			for n := s.healthy; n < s.instances; n++ {
				send(t, first, "POST"+instance(i, n)+lasting+"&healthy=false")
			}
		}
		check := func() {
			time.Sleep(3 * time.Second)
			for _, m := range l.Nodes {
				checkServicePages(t, m, services)
				checkOverviewPages(t, m, services)
			}
		}
		check()

		// A service that has recovered is up on every page while its alarm still fires.
		const alarms = "/v3/admin/governance/alarm/list"
		waitForText(l, first, time.Minute, alarms, true, `"condition":"service_down"`)
		for n := range 4 {
			send(t, first, "POST"+instance(0, n)+lasting)
		}
		services[0] = expectedService{"down", "ok", 4, 4, 4, serviceCounts{"up", 4, 4, 5}}
		check()
		waitForText(l, first, 0, alarms, true, `"condition":"service_down"`)

		// A 1.x client subscribes on every node that it polls, but is one subscriber.
		for _, m := range l.Nodes {
			m.Get("/v1/ns/instance/list", query("serviceName", "healthy", "udpPort", "4000", "clientIP", "127.0.9.1"), "User-Agent", "Nacos-Java-Client:v1.4.6")
		}
		const list = consolePath + "/services?namespaceId=public&serviceName=healthy"
		waitForText(l, first, 0, list, true, `"subscribers":2`)
		waitForText(l, first, 0, list, false, `"ok":false`)
		l.Nodes[2].Crash()
		waitForText(l, first, 0, list, true, `"ok":false`)
	})
}

func checkServicePages(t *testing.T, m *nodetest.Member, services []expectedService) {
	t.Helper()
	type row struct {
		serviceCounts

		ServiceName, Name, Level, Health string
		Healthy, Instances, Expected     int
		SLA                              serviceCounts
	}
	var list, page struct{ PageItems []row }
	var graph struct{ Nodes []row }
	getConsole(t, m, "/services", query("namespaceId", "public", "sort", "subscribers", "order", "desc"), &list)
	getConsole(t, m, "/topology", query("namespaceId", "public"), &graph)
	st.Equal(t, "services at "+m.Addr(), len(list.PageItems), len(services))
	for i, want := range services {
		getConsole(t, m, "/services", query("namespaceId", "public", "details", "true", "serviceName", want.name), &page)
		node := graph.Nodes[slices.IndexFunc(graph.Nodes, func(n row) bool { return n.Name == want.name })]
		node.ServiceName, node.Level = node.Name, node.Health
		for where, r := range map[string]row{"list": list.PageItems[i], "service page": page.PageItems[0], "topology": node} {
			if got := (expectedService{r.ServiceName, r.Level, r.Healthy, r.Instances, r.Expected, r.serviceCounts}); got != want {
				t.Errorf("%s at %s: got %+v, want %+v", where, m.Addr(), got, want)
			}
		}
		if got := page.PageItems[0].SLA; got != want.counts {
			t.Errorf("availability of %s at %s: got %+v, want %+v", want.name, m.Addr(), got, want.counts)
		}
		var report struct{ Data struct{ Health sla.Health } }
		_, body := m.Get("/v3/admin/governance/sla", query("namespaceId", "public", "serviceName", want.name))
		st.Must(t, json.Unmarshal([]byte(body), &report))
		st.Equal(t, "SLA report of "+want.name, report.Data.Health, sla.Health{Level: want.level, Serving: want.counts.Serving, Expected: want.expected})
	}
	var degraded struct {
		PageItems []row
		Summary   struct{ Degraded int }
		Board     struct{ Counts sla.Counts }
	}
	getConsole(t, m, "/services", query("namespaceId", "public", "state", "degraded", "board", "true"), &degraded)
	st.Equal(t, "degraded services", st.Join(degraded.PageItems, func(r row) string { return r.ServiceName }), "partly, shrunk")
	st.Equal(t, "degraded in the list and the SLA view", []int{degraded.Summary.Degraded, degraded.Board.Counts.Degraded}, []int{2, 2})
}

func checkOverviewPages(t *testing.T, m *nodetest.Member, services []expectedService) {
	t.Helper()
	type cell struct {
		Name, State, Level string
		Serving, Total     int
	}
	var healthMap struct{ Services []cell }
	var overview struct {
		Incidents []struct {
			Target   struct{ Name string }
			Affected int
		}
	}
	getConsole(t, m, "/health-map", nil, &healthMap)
	getConsole(t, m, "/overview", nil, &overview)
	affected := map[string]int{}
	for _, x := range overview.Incidents {
		affected[x.Target.Name] = x.Affected
	}
	for _, s := range services {
		if want := (cell{s.name, s.counts.State, s.level, s.counts.Serving, s.expected}); !slices.Contains(healthMap.Services, want) {
			t.Errorf("health map at %s: %+v lacks %+v", m.Addr(), healthMap.Services, want)
		}
		if got, listed := affected[s.name]; listed != (s.level != "ok") || (listed && got != s.counts.Subscribers) {
			t.Errorf("incidents at %s: %v does not match %+v", m.Addr(), affected, s)
		}
	}
}

func TestClientHasTheSameNameOnAllPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		send(t, l.Nodes[0], "POST /v1/cs/configs?dataId=fares&group=G&content=a")
		time.Sleep(time.Second)
		// The application "test" registers boarding on one node and listens on another.
		registry := dial(t, l, l.Nodes[0], "naming")
		defer registry.close()
		registry.mustRequest("InstanceRequest", serviceRequest("boarding", `"type":"registerInstance","instance":{"ip":"10.1.0.1","port":81,"weight":1,"healthy":true,"enabled":true,"ephemeral":true}`))
		registry.mustRequest("SubscribeServiceRequest", serviceRequest("ticketing", `"subscribe":true,"clusters":""`))
		time.Sleep(3 * time.Second)
		configs := dial(t, l, l.Nodes[1], "config")
		defer configs.close()
		configs.mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"fares","group":"G","tenant":"","md5":"0cc175b9c0f1b6a831c399e269772661"}]}`)

		const config = "?namespaceId=public&groupName=G&dataId=fares"
		for _, m := range l.Nodes {
			for _, path := range []string{
				consolePath + "/fleet?namespaceId=public",
				consolePath + "/fleet/client?client=10.1.0.1&app=test",
				consolePath + "/listeners?namespaceId=public",
				consolePath + "/config/usedby" + config,
				consolePath + "/config/convergence" + config,
				consolePath + "/callers?namespaceId=public&serviceName=ticketing",
			} {
				waitForText(l, m, 0, path, true, `"name":"boarding"`)
			}
			// Find and replace shows these dependency edges.
			waitForText(l, m, 0, "/v3/admin/governance/dependency?namespaceId=public&serviceName=boarding", true, `"name":"fares"`)
			waitForText(l, m, 0, consolePath+"/config/usedby"+config, true, `"app":"test"`)
		}
	})
}

func TestDeniedClientsShowTheMissingPermission(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
		m.Start()
		l.Ready()
		admin := login(t, m, "nacos", "the-first-one")
		post(t, m, "/v1/console/namespaces", admin, query("customNamespaceId", "hall", "namespaceName", "Production"))
		post(t, m, "/v1/auth/users", admin, query("username", "app", "password", "password-app"))
		post(t, m, "/v1/auth/roles", admin, query("username", "app", "role", "team"))
		grant := func(resource string) {
			post(t, m, "/v1/auth/permissions", admin, query("role", "team", "resource", resource, "action", "rw"))
		}
		grant("hall:*:*")
		app := login(t, m, "app", "password-app")

		type denial struct{ User, Resource, Action, NamespaceID string }
		expect := func(step, viewer string, want map[string]denial) {
			t.Helper()
			var response struct {
				Data struct {
					PageItems []struct {
						IP, State string
						Denial    denial
					}
				}
			}
			_, body := m.Get(consolePath+"/fleet", url.Values{}, "accessToken", viewer)
			st.Must(t, json.Unmarshal([]byte(body), &response))
			got := map[string]denial{}
			for _, c := range response.Data.PageItems {
				if c.State == "denied" {
					got[c.IP] = c.Denial
				}
			}
			st.Equal(t, step, got, want)
		}
		read := func(ip, tenant, token string) {
			m.Call(http.MethodGet, "/v1/cs/configs", query("tenant", tenant, "group", "g", "dataId", "d"), "accessToken", token, "X-Forwarded-For", ip)
		}

		read("10.9.0.1", "Production", app)
		read("10.9.0.2", "other", app)
		read("10.9.0.3", "hall", "a.b.c")
		misnamed, anonymous := denial{"app", "Production:g:config/d", "r", "hall"}, denial{"", "hall:g:config/d", "r", ""}
		expect("administrator", admin, map[string]denial{"10.9.0.1": misnamed, "10.9.0.2": {"app", "other:g:config/d", "r", ""}, "10.9.0.3": anonymous})
		expect("user of one namespace", app, map[string]denial{"10.9.0.1": misnamed, "10.9.0.3": anonymous})
		read("10.9.0.1", "hall", app)
		grant("other:*:*")
		expect("after a success and a grant", admin, map[string]denial{"10.9.0.3": anonymous})
		time.Sleep(10 * time.Minute)
		expect("after expiry", admin, map[string]denial{})

		c := dial(t, l, m, "naming")
		defer c.close()
		c.header = map[string]string{"accessToken": app}
		c.request("ConfigQueryRequest", `{"dataId":"d","group":"g","tenant":"secret"}`)
		c.mustRequest("SubscribeServiceRequest", `{"namespace":"hall","groupName":"g","serviceName":"s","subscribe":true}`)
		expect("gRPC", admin, map[string]denial{"10.1.0.1": {"app", "secret:g:config/d", "r", ""}})
		expect("gRPC, with a hidden resource", app, map[string]denial{"10.1.0.1": {Action: "r"}})
		c.request("ConfigQueryRequest", `{"dataId":"d","group":"g","tenant":"hall"}`)
		expect("gRPC, after a success", admin, map[string]denial{})
	})
}

func TestConflictShowsContentOnlyToReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
		m.Start()
		l.Ready()
		admin := login(t, m, "nacos", "the-first-one")
		post(t, m, "/v1/cs/configs", admin, query("tenant", "hall", "group", "g", "dataId", "d", "content", "stored-content"))
		post(t, m, "/v1/auth/users", admin, query("username", "ci", "password", "password-ci"))
		post(t, m, "/v1/auth/roles", admin, query("username", "ci", "role", "writers"))
		post(t, m, "/v1/auth/permissions", admin, query("role", "writers", "resource", "hall:*:*", "action", "w"))
		writer := login(t, m, "ci", "password-ci")

		outdated := query("namespaceId", "hall", "groupName", "g", "dataId", "d", "content", "x", "expect", strings.Repeat("0", 32))
		for _, route := range []string{"POST /config/publish", "POST /config/publish/dry-run", "DELETE /config", "DELETE /config/dry-run"} {
			method, path, _ := strings.Cut(route, " ")
			for token, mayRead := range map[string]bool{admin: true, writer: false} {
				status, body := m.Call(method, consolePath+path, outdated, "accessToken", token)
				if status != http.StatusConflict || strings.Contains(body, "stored-content") != mayRead {
					t.Errorf("%s, read permission %t: %d %s", route, mayRead, status, body)
				}
			}
		}
	})
}
