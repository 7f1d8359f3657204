package nodetest_test

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/live"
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
		publishOn(t, m, "a")
		publishOn(t, m, "b")
		clients := []*sdk{dial(t, l, m, "naming"), dial(t, l, other, "naming"), dial(t, l, other, "config")}
		for _, c := range clients {
			defer c.close()
		}
		wait := func(d time.Duration) {
			for range d / (5 * time.Second) {
				for _, c := range clients {
					c.ok("HealthCheckRequest", "{}")
				}
				time.Sleep(5 * time.Second)
			}
		}
		for i, names := range [][]string{{"order"}, {"order", "pay"}} {
			for _, name := range names {
				clients[i].ok("SubscribeServiceRequest", `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"`+name+`","subscribe":true,"clusters":""}`)
			}
		}
		wait(10 * time.Second)
		for _, id := range []string{"a", "b"} { // the client never fetches the new content
			clients[2].ok("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"`+id+`","group":"G","md5":"`+md5OfOne+`"}]}`)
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
			consoleOf(t, m, "/overview", query("language", "zh"), &overview)
			return describeIncidents(overview.Incidents)
		}
		want := []string{
			"bad pay (1): service_down",
			"bad mail (0): out_of_traffic",
			"warn order (2): service_shrunk",
			"warn redis (0): service_shrunk",
			"warn a (1): config_behind, config_behind",
			"warn 10.0.0.3:8848 (0): node_down, no_reserve",
			"warn cart (0): unhealthy_instances",
			"warn setup (0): setup_needed",
		}
		st.Equal(t, "incidents before the alarms fire", incidents(), want)
		st.Equal(t, "summary", overview.Incidents[0].Problems[0].Params["summary"], "public/pay 没有可用实例")
		last := func(series []*float64) float64 { return *series[len(series)-1] }
		st.Equal(t, "listeners on another node", last(overview.Trends.Listeners), 1)
		st.Equal(t, "services", last(overview.Trends.Services), 6)

		var health live.HealthMap
		consoleOf(t, other, "/health-map", nil, &health)
		st.Equal(t, "health map", st.Join(health.Services, func(h live.ServiceHealth) string {
			return fmt.Sprintf("%s %s %s %d/%d", h.Name, h.Level, h.State, h.Healthy, h.Total)
		}), "mail bad down 1/1, pay bad down 0/1, cart warn up 2/3, order warn shrunk 5/10, redis warn shrunk 1/2, web ok up 1/1")

		wait(15 * time.Second)
		st.Equal(t, "incidents after service_down fires", incidents(), want)
		has(l, m, 0, "/v3/admin/core/doctor", true, `"alarm":"service_down"`)
		has(l, m, 0, "/v3/admin/governance/alarm/list", false, "no_reserve")

		send(t, m, "POST /v3/admin/governance/alarm/silence?duration=1h&condition=service_down&name=mail")
		st.Equal(t, "silenced", incidents(), append(slices.Delete(want, 1, 2), "info mail (0): out_of_traffic"))
	})
}
