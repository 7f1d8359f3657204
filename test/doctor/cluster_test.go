package doctor_test

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/operations/drain"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// leaderFirst returns the nodes of a three-node cluster, starting with the leader.
func leaderFirst(l *nodetest.Lab) (a, b, c *nodetest.Member) {
	var i int
	l.Eventually(time.Minute, func() bool {
		i = slices.IndexFunc(l.Nodes, func(m *nodetest.Member) bool { return m.Leads() })
		return i >= 0
	})
	return l.Nodes[i], l.Nodes[(i+1)%3], l.Nodes[(i+2)%3]
}

// Each fault is injected into a healthy cluster. The doctor must report it, and must report nothing
// after the fix.
func TestClusterFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 3, skipBaselineChecks)
		a, b, c := leaderFirst(l)
		finds := func(checks, fix string) (found doctor.Findings) {
			t.Helper()
			for range 60 {
				found = getData[doctor.Report](t, a, "GET /v3/admin/core/doctor").Findings
				if checksOf(found) == checks {
					break
				}
				time.Sleep(time.Second)
			}
			checkFindings(t, found, checks, fix)
			if t.Failed() {
				t.FailNow()
			}
			return found
		}
		restart := func(change func(*settings.Settings)) func() {
			return func() {
				c.Stop()
				c.Tune(func(s *settings.Settings) { skipBaselineChecks(s); change(s) })
				c.Start()
			}
		}
		drop := func(ports ...string) func() {
			return func() {
				for _, port := range ports {
					l.Net.Cut(b.PeerAddr(), strings.Replace(c.Addr(), "8848", port, 1))
					l.Net.Cut(c.PeerAddr(), strings.Replace(b.Addr(), "8848", port, 1))
				}
			}
		}
		call := func(requests ...string) func() {
			return func() {
				for _, r := range requests {
					do(t, a, r)
				}
			}
		}
		move := func(from, to string) func() { return func() { st.Must(t, os.Rename(from, to)) } }
		const switches, entry = "PUT /v1/ns/operator/switches?entry=", "PUT /v3/admin/governance/card?serviceName=old&lifecycle="
		drained := " /v3/admin/core/drain?node=" + c.Addr()

		finds("", "")
		for _, f := range []struct {
			checks, about, fix string
			plant, mend        func()
		}{
			{"grpc_port_closed", c.Addr(), "Open TCP port 9848", drop("9848"), l.Net.HealAll},
			{"peer_port_closed", c.Addr(), "Open TCP port 7848", drop("7848"), l.Net.HealAll},
			{"link_broken", c.Addr(), "routes and firewalls", drop("7848", "8848"), l.Net.HealAll},
			{"data_unwritable", c.Addr(), "read-write", move(c.Dir(), c.Dir()+".gone"), move(c.Dir()+".gone", c.Dir())},
			{"switch_off", "healthCheckEnabled", "Turn it on", call(switches + "check&value=false"), call(switches + "check&value=true")},
			{"drained", c.Addr(), "pharos drain " + c.Addr() + " --undo", call("PUT" + drained), call("DELETE" + drained)},
			{"deprecated_service", "by shop", "successor", call(entry+"deprecated", "GET /v1/ns/instance/list?serviceName=old&app=shop"), call(entry + "live")},
			{
				"status_overridden", "WRITE_ONLY", "Clear overriddenServerStatus",
				call(switches + "overriddenServerStatus&value=WRITE_ONLY"), call(switches + "overriddenServerStatus&value=null"),
			},
			{"node_down no_reserve", c.Addr(), "pharos cluster remove", c.Crash, c.Start},
			{
				"secret_mismatch no_reserve", c.Addr(), "pharos.cluster.secret",
				func() { // a node that reaches its peers does not start with another secret
					l.Net.Isolate(c.PeerAddr(), a.PeerAddr(), b.PeerAddr())
					restart(func(s *settings.Settings) { s.Cluster.Secret = "the secret of another test" })()
					l.Net.HealAll()
				},
				restart(skipBaselineChecks),
			},
			{"settings_differ", "≠", "nacos.functionMode", restart(func(s *settings.Settings) { s.Server.Function = settings.FunctionConfig }), restart(skipBaselineChecks)},
			{"node_down no_quorum", b.Addr(), "Start the node", func() { b.Crash(); c.Crash() }, func() { b.Start(); c.Start() }},
		} {
			f.plant()
			checkContains(t, st.Join(finds(f.checks, f.fix), func(f doctor.Finding) string { return f.Node + " " + f.Text }), f.about)
			f.mend()
			finds("", "")
			l.Ready()
		}
		l.Add(skipBaselineChecks).Start()
		finds("even_voters", "three or five")
	})
}

func TestDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 3, skipBaselineChecks)
		a, b, c := leaderFirst(l)
		const path, probe = " /v3/admin/core/drain?node=", "GET /v1/console/health/readiness"
		provide := func(m *nodetest.Member, service string) *sdkClient {
			s := connect(t, l, m, "naming")
			s.request("InstanceRequest", `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"`+service+`","type":"registerInstance","instance":{"ip":"10.1.0.1","port":80}}`)
			return s
		}
		listed := func(service string, want int, during time.Duration) {
			t.Helper()
			for end := time.Now().Add(during); !time.Now().After(end); time.Sleep(100 * time.Millisecond) {
				for _, m := range l.Nodes {
					if got := strings.Count(do(t, m, "GET /v1/ns/instance/list?serviceName="+service), `"ip"`); got != want {
						t.Fatalf("%s lists %d instances of %s, want %d", m.Addr(), got, service, want)
					}
				}
			}
		}
		moves, dies := provide(a, "moves"), provide(a, "dies")

		do(t, b, "PUT"+path+a.Addr())
		moves.await("ConnectResetRequest")
		time.Sleep(2 * time.Second)
		st.Equal(t, "while clients stay", getData[drain.Status](t, b, "GET"+path+a.Addr()), drain.Status{Node: a.Addr(), Draining: true, Ready: true, Current: true, Connections: 2})
		st.Equal(t, "a new client is refused", connect(t, l, a, "naming") == nil, true)
		for request, wantErr := range map[string]string{probe: "is drained", "PUT" + path + c.Addr(): "1 of 3 voting nodes", "PUT" + path + "x:1": "is not a cluster member"} {
			if status, body := try(a, request); status == http.StatusOK || !strings.Contains(body, wantErr) {
				t.Errorf("%s: %d %s", request, status, body)
			}
		}
		do(t, a, "POST /v1/cs/configs?dataId=d&group=G&content=x")

		st.Must(t, moves.Close())
		st.Must(t, dies.Close())
		listed("moves", 1, 5*time.Second) // SDKs re-register a few seconds after they reconnect
		provide(c, "moves")
		listed("moves", 1, 15*time.Second)
		listed("dies", 0, 0)
		st.Equal(t, "done", getData[drain.Status](t, b, "GET"+path+a.Addr()).Done, true)

		do(t, b, "DELETE"+path+a.Addr())
		do(t, a, probe)
		st.Equal(t, "a new client is accepted", connect(t, l, a, "naming") != nil, true)
	})
}
