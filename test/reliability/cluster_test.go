package reliability

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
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
	"github.com/pharos-registry/pharos/test/support/faketime"
)

const (
	api = "/v3/admin/governance"
	// instance holds the parameters of an instance that needs no heartbeats for an hour.
	instance = "ip=127.0.0.1&port=80&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000&serviceName="
)

// startWebhook starts an alarm receiver and returns its inbox and URL. It must be called outside
// the synctest bubble.
func startWebhook(t *testing.T) (*inbox, string) {
	t.Helper()
	b := new(inbox)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			t.Error(err)
		}
		b.add(m)
	}))
	t.Cleanup(s.Close)
	return b, s.URL
}

func startCluster(t *testing.T) *nodetest.Lab {
	t.Helper()
	l := nodetest.New(t, 3)
	for _, m := range l.Nodes {
		m.Tune(func(s *settings.Settings) { s.Naming.ClientExpired = time.Hour })
		m.Start()
	}
	l.Ready()
	return l
}

func call(t *testing.T, m *nodetest.Member, method, path, query string) string {
	t.Helper()
	form, err := url.ParseQuery(query)
	st.Must(t, err)
	status, body := m.Call(method, path, form)
	if status != http.StatusOK {
		t.Fatal(method, path, status, body)
	}
	return body
}

func reportOf(t *testing.T, m *nodetest.Member, name string) sla.Report {
	t.Helper()
	var response struct{ Data sla.Report }
	st.Must(t, json.Unmarshal([]byte(call(t, m, http.MethodGet, api+"/sla", "serviceName="+name)), &response))
	return response.Data
}

func TestAlarmsAcrossNodeFailures(t *testing.T) {
	b, hook := startWebhook(t)
	synctest.Test(t, func(t *testing.T) {
		l := startCluster(t)
		// Compare alarms instead of messages, because the grouping into messages depends on the
		// timing of the nodes.
		expect := func(within time.Duration, want ...string) (last message) {
			t.Helper()
			faketime.Pass(within)
			var got []string
			for _, last = range b.drain() {
				for _, a := range last.Alarms {
					got = append(got, summarize(a))
				}
			}
			st.Equal(t, "alarms", slices.Sorted(slices.Values(got)), want)
			if t.Failed() {
				t.FailNow()
			}
			return last
		}
		sender := func(m message) *nodetest.Member {
			return l.Nodes[slices.IndexFunc(l.Nodes, func(n *nodetest.Member) bool { return strings.Contains(m.Text, "Sent by "+n.Addr()) })]
		}
		running := func() *nodetest.Member {
			return l.Nodes[slices.IndexFunc(l.Nodes, func(n *nodetest.Member) bool { return n.Node != nil })]
		}
		register := func(query string) { call(t, running(), http.MethodPost, "/v1/ns/instance", query) }
		call(t, l.Nodes[2], http.MethodPut, api+"/alarm/receiver", "name=ops&type=webhook&secretUrl="+hook)
		for _, name := range []string{"a", "b", "steady"} {
			register(instance + name)
		}
		register("ip=127.0.0.2&port=80&serviceName=silent")
		call(t, running(), http.MethodPut, "/v1/ns/instance/beat", "ip=127.0.0.2&port=80&serviceName=silent")
		first := sender(expect(time.Minute, "firing service_down silent"))
		for _, m := range l.Nodes {
			if r := reportOf(t, m, "silent"); r.Outages != 1 || len(r.Recent) != 1 || len(r.Instances) != 1 || r.Detect.Count != 1 || r.Detect.Mean < 15_000 || r.Detect.Mean > 25_000 {
				t.Errorf("%s: %+v", m.Addr(), r.Tally)
			}
		}

		first.Crash() // the next sender must not repeat the alarm
		expect(15 * time.Second)
		register(instance + "a&healthy=false")
		second := sender(expect(45*time.Second, "firing service_down a"))
		register(instance + "a")
		expect(100*time.Second, "firing node_lagging "+first.Addr(), "resolved service_down a")

		second.Crash() // the remaining node has no leader
		expect(15 * time.Second)
		register(instance + "b&healthy=false")
		if m := expect(3*time.Minute, "firing no_leader", "firing node_lagging "+second.Addr(), "firing service_down b"); !strings.Contains(m.Text, "cannot reach a quorum") {
			t.Error(m.Text)
		}

		first.Start()
		second.Start()
		l.Ready()
		expect(150*time.Second, slices.Sorted(slices.Values([]string{"resolved no_leader", "resolved node_lagging " + first.Addr(), "resolved node_lagging " + second.Addr()}))...)
		if r := reportOf(t, first, "a"); r.Outages != 1 || r.Down < 43 || r.Down > 47 {
			t.Errorf("an outage of 45 s that this node has missed: %+v", r.Tally)
		}

		for _, m := range l.Nodes {
			m.Stop()
		}
		for _, m := range l.Nodes {
			m.Start()
		}
		l.Ready()
		expect(100 * time.Second)
		r := reportOf(t, first, "steady")
		st.Equal(t, "after all restarts", fmt.Sprintln(r.State, r.Outages, r.Down, r.Drops), "up 0 0 0\n")
		register(instance + "b")
		expect(time.Minute, "resolved service_down b")
	})
}

// A service recovers right after a rolling restart. Its alarm is resolved once, without waiting for the
// nodes' grace periods, also if one of them ends in the meantime.
func TestAlarmResolvesAfterRollingRestart(t *testing.T) {
	b, hook := startWebhook(t)
	synctest.Test(t, func(t *testing.T) {
		l := startCluster(t)
		m := l.Nodes[0]
		call(t, m, http.MethodPut, api+"/alarm/receiver", "name=ops&type=webhook&conditions=service_down&secretUrl="+hook)
		call(t, m, http.MethodPost, "/v1/ns/instance", instance+"a")
		b.expect(t, 20*time.Second)
		for _, pause := range []time.Duration{0, 12 * time.Second} {
			call(t, m, http.MethodPost, "/v1/ns/instance", instance+"a&healthy=false")
			b.expect(t, time.Minute, "firing service_down a")
			for _, node := range slices.Backward(l.Nodes) {
				node.Stop()
				node.Start()
				l.Ready()
				b.expect(t, pause)
			}
			call(t, m, http.MethodPost, "/v1/ns/instance", instance+"a")
			b.expect(t, 25*time.Second)
			b.expect(t, 25*time.Second, "resolved service_down a")
			b.expect(t, 30*time.Second)
		}
	})
}

// Both sides of a long partition report an outage. After the partition heals, only one alarm
// remains.
func TestPartition(t *testing.T) {
	b, hook := startWebhook(t)
	synctest.Test(t, func(t *testing.T) {
		l := startCluster(t)
		lone := l.Nodes[0]
		call(t, lone, http.MethodPut, api+"/alarm/receiver", "name=ops&type=webhook&conditions=service_down&secretUrl="+hook)
		call(t, lone, http.MethodPost, "/v1/ns/instance", instance+"a")
		b.expect(t, 20*time.Second)
		call(t, lone, http.MethodPost, "/v1/ns/instance", instance+"a&healthy=false")
		b.expect(t, 3*time.Second)
		l.Net.Isolate(lone.PeerAddr(), l.Nodes[1].PeerAddr(), l.Nodes[2].PeerAddr())
		b.expect(t, 3*time.Minute) // a healthy instance may have registered on the other side
		b.expect(t, 50*time.Second, "firing service_down a", "firing service_down a")
		l.Net.HealAll()
		b.expect(t, 40*time.Second)
		call(t, lone, http.MethodPost, "/v1/ns/instance", instance+"a")
		b.expect(t, 90*time.Second, "resolved service_down a")
	})
}
