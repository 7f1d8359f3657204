package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/need"
)

const (
	guardedKey     = "?namespaceId=shop&groupName=G&dataId=orders.yaml"
	guardedPublish = "POST /v3/console/ext/config/publish"
	guardedCanary  = guardedKey + "&expect=any&content=2&betaIps=127.0.0.1"
	guardedStatus  = "GET /v3/console/ext/config/rollout" + guardedKey
)

// guardLab is a cluster with the config orders.yaml in the namespace shop.
type guardLab struct {
	*nodetest.Lab

	t            *testing.T
	leader, node *nodetest.Member // requests go to node, which is a follower if there is one
	admin        string
}

func newGuardLab(t *testing.T, size int, outboundDeny ...string) *guardLab {
	t.Helper()
	l := &guardLab{Lab: nodetest.New(t, size), t: t}
	for _, m := range l.Nodes {
		m.Tune(func(s *settings.Settings) {
			s.Auth.Enabled, s.Auth.AdminPassword, s.Outbound.Deny = settings.Yes, "the-first-one", append(s.Outbound.Deny, outboundDeny...)
		})
		m.Start()
	}
	l.Ready()
	at := waitForLeader(t, l.Lab)
	l.leader, l.node = l.Nodes[at], l.Nodes[(at+1)%size]
	l.admin = login(t, l.node, "nacos", "the-first-one")
	l.createShop()
	faketime.Pass(20 * time.Second)
	return l
}

func (l *guardLab) createShop() {
	l.send("POST /v1/console/namespaces?customNamespaceId=shop&namespaceName=shop", guardedPublish+guardedKey+"&expect=any&content=1")
}

func (l *guardLab) send(lines ...string) string {
	l.t.Helper()
	return sendAs(l.t, l.node, l.admin, lines...)
}

func (l *guardLab) awaitStatus(within time.Duration, want string) {
	l.t.Helper()
	started := time.Now()
	for body := ""; !strings.Contains(body, want); body = l.send(guardedStatus) {
		faketime.Pass(time.Second)
		if time.Since(started) > within {
			l.t.Fatalf("the status lacks %s after %v: %s", want, within, body)
		}
	}
	l.t.Log(want, "after", time.Since(started))
}

func guardedListenRequest(md5 string) string {
	return `{"configListenContexts":[{"tenant":"shop","dataId":"orders.yaml","group":"G","md5":"` + md5 + `"}]}`
}

// fetchGuardedConfig reads the config and listens again. It ignores errors, because the client may have crashed.
func fetchGuardedConfig(s *sdk) {
	var response struct{ MD5 string }
	if p, err := s.tryRequest("ConfigQueryRequest", `{"tenant":"shop","dataId":"orders.yaml","group":"G"}`); err == nil && json.Unmarshal(p.Body, &response) == nil {
		_, _ = s.tryRequest("ConfigBatchListenRequest", guardedListenRequest(response.MD5))
	}
}

// startApp listens and registers as the Java SDK does. Its label "port" has the value of port.
func (l *guardLab) startApp(m *nodetest.Member, ip string, port int) (crash func()) {
	open := func(module, kind, body string) *sdk {
		s := &sdk{t: l.t, header: map[string]string{"accessToken": l.admin}}
		s.conn, s.stream = grpcclient.Connect(l.t, grpcAddr(m), grpcclient.Options{Dial: l.Net.Host(fmt.Sprint(ip, ":", port)).Dial, IP: ip, NoKeepAlive: true},
			grpcclient.Setup{Module: module, Labels: map[string]string{"AppName": "unknown", "app_port": strconv.Itoa(port)}})
		go func() {
			for p := range s.stream.Pushes {
				s.stream.Ack(p)
				if p.Type == "ConfigChangeNotifyRequest" {
					fetchGuardedConfig(s)
				}
			}
		}()
		s.mustRequest(kind, body)
		return s
	}
	configs := open("config", "ConfigBatchListenRequest", guardedListenRequest(md5OfOne))
	naming := open("naming", "InstanceRequest",
		fmt.Sprintf(`{"namespace":"shop","groupName":"G","serviceName":"orders","type":"registerInstance","instance":{"ip":%q,"port":%d}}`, ip, port))
	faketime.Pass(2 * time.Second)
	return func() { _, _ = configs.conn.Close(), naming.conn.Close() }
}

func TestConfigGuardSurvivesTheLossOfTheLeader(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		failsFirst, onLeader, unresponsive bool
		within                             time.Duration
	}{
		"the canary fails first":        {failsFirst: true, onLeader: true, within: time.Minute},
		"the canary fails later":        {within: 30 * time.Second},
		"the canary does not reconnect": {onLeader: true, within: 4 * time.Minute},
		"the leader may be partitioned": {unresponsive: true, within: 4 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.within > time.Minute {
				need.Long(t)
			}
			synctest.Test(t, func(t *testing.T) {
				l := newGuardLab(t, 3)
				home := l.node
				if tt.onLeader {
					home = l.leader
				}
				crash := l.startApp(home, "127.0.0.1", 80)
				l.startApp(l.node, "127.0.0.2", 80)
				l.send(guardedPublish + guardedCanary + "&guard=back")
				if tt.failsFirst {
					crash()
				}
				faketime.Pass(5 * time.Second)
				l.leader.Crash()
				if tt.unresponsive {
					isolate(l.Lab, l.leader)
				}
				if !tt.onLeader {
					faketime.Pass(30 * time.Second)
					expectPhrases(t, l.send(guardedStatus), `"state":"steady"`)
					crash()
				}
				l.awaitStatus(tt.within, `"state":"back"`)
			})
		})
	}
}

func TestConfigGuardUnderApproval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newGuardLab(t, 1)
		crash := l.startApp(l.node, "127.0.0.1", 80)
		reader, developer := addReader(t, l.node, l.admin, "ann"), addReader(t, l.node, l.admin, "bob")
		l.send("POST /v1/auth/permissions?role=bob&resource=shop:*:*&action=rw", "PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=")
		propose := func(params string) (approve string) {
			var response struct {
				Data struct{ DraftID string }
			}
			st.Must(t, json.Unmarshal([]byte(sendAs(t, l.node, developer, guardedPublish+"/propose"+params)), &response))
			return "POST /v3/admin/cs/draft/approve?draftId=" + response.Data.DraftID
		}
		first, outdated := propose(guardedCanary+"&guard=back"), propose(guardedCanary+",127.0.0.2&guard=hold")
		expectPhrases(t, l.send(guardedStatus), `"state":"none","health"`)
		expectPhrases(t, l.send(first, guardedStatus), `"guard":{"action":"back"}`)

		for _, denied := range []struct{ token, request string }{
			{reader, guardedPublish + guardedCanary + "&guard=none"},
			{developer, guardedPublish + guardedCanary + "&guard=none"},
			{developer, "POST /v3/console/ext/config/gray/widen" + guardedKey + "&betaIps=127.0.0.1&guard=none"},
			{l.admin, outdated},
		} {
			if status, body := callAs(t, l.node, denied.token, denied.request); status != http.StatusForbidden && status != http.StatusConflict {
				t.Errorf("%s: %d %s", denied.request, status, body)
			}
			expectPhrases(t, l.send(guardedStatus), `"guard":{"action":"back"}`)
		}
		expectPhrases(t, l.send(propose(guardedCanary+",127.0.0.3"), guardedStatus), "127.0.0.3", `"guard":{"action":"back"}`)
		crash()
		l.awaitStatus(15*time.Second, `"state":"back"`)

		rejected := propose(guardedCanary + "&guard=hold")
		l.send(strings.Replace(rejected, "approve", "reject", 1) + "&note=later")
		var again struct {
			Data struct{ DraftID string }
		}
		st.Must(t, json.Unmarshal([]byte(sendAs(t, l.node, developer, strings.Replace(rejected, "approve", "resubmit", 1))), &again))
		expectPhrases(t, l.send("POST /v3/admin/cs/draft/approve?draftId="+again.Data.DraftID, guardedStatus), `"guard":{"action":"hold"}`)
	})
}

func TestMistypedHealthPathIsReportedUntilPromotion(t *testing.T) {
	t.Parallel()
	var requested atomic.Bool
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requested.Store(true)
		if r.URL.Path != "/health" {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer app.Close()
	synctest.Test(t, func(t *testing.T) {
		l := newGuardLab(t, 1)
		l.startApp(l.node, "127.0.0.1", 80)
		author, peer := addReader(t, l.node, l.admin, "ann"), addReader(t, l.node, l.admin, "bob")
		l.send("POST /v1/auth/permissions?role=ann&resource=shop:*:config/*&action=rw", "POST /v1/auth/permissions?role=bob&resource=shop:*:config/*&action=rw")
		var response struct {
			Data struct{ DraftID string }
		}
		propose := fmt.Sprint(guardedPublish, "/propose", guardedCanary, "&guard=back&healthPath=/typo&healthPort=", app.Listener.Addr().(*net.TCPAddr).Port)
		st.Must(t, json.Unmarshal([]byte(sendAs(t, l.node, author, propose)), &response))
		get := "GET /v3/admin/cs/draft?draftId=" + response.Data.DraftID
		st.Equal(t, "warnings for the author", strings.Count(sendAs(t, l.node, author, get), "health_path_"), 0)
		expectPhrases(t, sendAs(t, l.node, peer, get), "health_path_needs_approver")
		st.Equal(t, "requested without permission", requested.Load(), false)
		expectPhrases(t, l.send(get), "healthPathResponds", "health_path_failing", "status 404")

		l.send("POST /v3/admin/cs/draft/approve?draftId=" + response.Data.DraftID)
		faketime.Pass(3 * time.Second)
		increase := "POST /v3/console/ext/config/gray/widen/dry-run" + guardedKey + "&betaIps=127.0.0.1,127.0.0.2"
		promote := "POST /v3/console/ext/config/gray/promote/dry-run" + guardedKey + "&name=beta&expect=any"
		for request, want := range map[string]int{get: 0, promote: 1, increase: 1, increase + "&healthPath=/health": 0, increase + "&guard=none": 0} {
			st.Equal(t, request, strings.Count(l.send(request), "health_path_failing"), want)
		}
		expectPhrases(t, sendAs(t, l.node, author, promote), "health_path_failing", "requires read permission")
	})
}

func TestGuardHealthPathFollowsOutboundRules(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		deny                 []string
		path, preview, state string
	}{
		"allowed":    {nil, "/health", `"after":"1/1"`, "back"},
		"wrong path": {nil, "/typo", "returned status 404", "steady"},
		"denied":     {[]string{"127.0.0.1"}, "/health", "pharos.outbound.deny", "steady"},
	} {
		t.Run(name, func(t *testing.T) {
			var requested, down atomic.Bool
			app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				requested.Store(true)
				if r.URL.Path != "/health" {
					w.WriteHeader(http.StatusNotFound)
				} else if down.Load() {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}))
			defer app.Close()
			params := fmt.Sprint(guardedCanary, "&guard=back&healthPath=", tt.path, "&healthPort=", app.Listener.Addr().(*net.TCPAddr).Port)
			synctest.Test(t, func(t *testing.T) {
				l := newGuardLab(t, 1, tt.deny...)
				l.startApp(l.node, "127.0.0.1", 80)
				expectPhrases(t, l.send(guardedPublish+"/dry-run"+params), "healthPathResponds", tt.preview)
				l.send(guardedPublish + params)
				down.Store(true)
				faketime.Pass(8 * time.Second)
				expectPhrases(t, l.send("GET /v1/ns/instance?namespaceId=shop&serviceName=G@@orders&ip=127.0.0.1&port=80"), `"healthy":true`)
				faketime.Pass(8 * time.Second)
				expectPhrases(t, l.send(guardedStatus), `"state":"`+tt.state+`"`)
				st.Equal(t, "the path was requested", requested.Load(), tt.deny == nil)
			})
		})
	}
}

func TestGuardWithTwoInstancesOnOneHost(t *testing.T) {
	t.Parallel()
	app := httptest.NewServer(http.NotFoundHandler())
	defer app.Close()
	synctest.Test(t, func(t *testing.T) {
		l := newGuardLab(t, 1)
		first, second := l.startApp(l.node, "127.0.0.1", 80), l.startApp(l.node, "127.0.0.1", 81)
		expectPhrases(t, l.send(guardedPublish+"/dry-run"+guardedKey+"&expect=any&content=2&guard=back&betaIps=label:port=80"), "rollout_unguarded")
		expectPhrases(t, l.send(fmt.Sprint("PUT /v3/admin/governance/split/dry-run?namespaceId=shop&groupName=G&serviceName=orders",
			"&instances=127.0.0.1:80&share=10&guard=back&healthPath=/&healthPort=", app.Listener.Addr().(*net.TCPAddr).Port)), "another instance on this host")
		expectPhrases(t, l.send(guardedPublish+guardedCanary+"&guard=back", guardedStatus), `"canary":{"healthy":2,`)
		first()
		second()
		l.awaitStatus(15*time.Second, `"state":"back"`)
	})
}

// A 1.x client has no connection that shows whether it is still starting. It registers before it listens.
func TestConfigGuardWithAnHTTPClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const instance = " /v1/ns/instance?namespaceId=shop&serviceName=orders&ip=127.0.0.1&port=80"
		l := newGuardLab(t, 1)
		start := func(duration time.Duration) {
			_, content := l.node.Get("/v1/cs/configs", query("tenant", "shop", "group", "G", "dataId", "orders.yaml"), "accessToken", l.admin, "X-Forwarded-For", "127.0.0.1")
			st.Equal(t, "content", content, "2")
			faketime.Pass(duration)
			l.send("POST" + instance)
		}
		l.send(guardedPublish + guardedCanary + "&guard=back")
		start(time.Second)
		faketime.Pass(12 * time.Second)
		l.send("DELETE" + instance)
		faketime.Pass(5 * time.Second)
		start(40 * time.Second)
		expectPhrases(t, l.send(guardedStatus), `"state":"steady"`, `"canary":{"healthy":1,`)
		l.awaitStatus(35*time.Second, `"state":"back"`) // it sends no heartbeats
	})
}

func TestRecreatedNamespaceInheritsNoGuard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newGuardLab(t, 1)
		l.send(guardedPublish+guardedCanary+"&guard=back", "DELETE /v3/console/ext/config/gray"+guardedKey+"&name=beta",
			"DELETE /v3/admin/cs/config"+guardedKey, "DELETE /v1/console/namespaces?namespaceId=shop")
		l.createShop()
		crash := l.startApp(l.node, "127.0.0.1", 80)
		// The Nacos API does not reset a guard, as the console's API does.
		l.node.Call(http.MethodPost, "/v1/cs/configs", query("tenant", "shop", "group", "G", "dataId", "orders.yaml", "content", "2"), "accessToken", l.admin, "betaIps", "127.0.0.1")
		l.node.Get("/v1/cs/configs", query("tenant", "shop", "group", "G", "dataId", "orders.yaml"), "accessToken", l.admin, "X-Forwarded-For", "127.0.0.1")
		faketime.Pass(2 * time.Second)
		crash()
		faketime.Pass(20 * time.Second)
		expectPhrases(t, l.send(guardedStatus), `"state":"failing","health"`)
	})
}

// A load balancer sends a command's write and its status request to different nodes.
func TestServiceRolloutStatusShowsAWriteToAnotherNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const split = " /v3/admin/governance/split?namespaceId=shop&serviceName=orders"
		l := newGuardLab(t, 3)
		l.Net.Delay(l.leader.PeerAddr(), l.node.PeerAddr(), 100*time.Millisecond)
		for _, share := range []string{"10", "30"} {
			sendAs(t, l.leader, l.admin, "PUT"+split+"&instances=version=2&force=true&share="+share)
			expectPhrases(t, l.send("GET"+split), `"share":`+share)
		}
		sendAs(t, l.leader, l.admin, "DELETE"+split)
		expectPhrases(t, l.send("GET"+split), `"state":"none"`)
	})
}
