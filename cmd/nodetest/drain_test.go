package nodetest_test

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

const (
	drainRoute = "/v3/client/ns/instance/drain"
	leavingIP  = "10.2.0.1"
	stayingIP  = "10.2.0.2"
	bothIPs    = leavingIP + " " + stayingIP
	// longLived keeps an HTTP instance without heartbeats until its idle client expires.
	longLived = "&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000"
)

type drainResponse struct {
	status int
	body   string
	took   time.Duration
}

// startDrain drains leavingIP in the background.
func startDrain(t *testing.T, m *nodetest.Member, token, params string) <-chan drainResponse {
	t.Helper()
	done, began := make(chan drainResponse, 1), time.Now()
	go func() {
		status, body := callAs(t, m, token, "POST "+drainRoute+"?ip="+leavingIP+"&"+params)
		done <- drainResponse{status, body, time.Since(began)}
	}()
	return done
}

// expect checks the status and a part of the body, and that the drain took about the given seconds.
func (r drainResponse) expect(t *testing.T, status int, text string, seconds int) {
	t.Helper()
	if want := time.Duration(seconds) * time.Second; r.status != status || !strings.Contains(r.body, text) || r.took < want || r.took > want+2*time.Second {
		t.Errorf("got %d %s after %v, want %d with %q after %v", r.status, r.body, r.took, status, text, want)
	}
}

// expectListed checks the addresses that each running node gives to the callers of a service, after
// allowing for replication. name may be followed by more parameters.
func expectListed(t *testing.T, l *nodetest.Lab, token, name, want string) {
	t.Helper()
	faketime.Pass(time.Second)
	for _, m := range l.Nodes {
		if m.Node == nil {
			continue
		}
		var list struct{ Hosts []struct{ IP string } }
		st.Must(t, json.Unmarshal([]byte(sendAs(t, m, token, "GET /v1/ns/instance/list?serviceName="+name)), &list))
		var ips []string
		for _, h := range list.Hosts {
			ips = append(ips, h.IP)
		}
		if got := strings.Join(ips, " "); got != want {
			t.Errorf("%s lists %q for %s, want %q", m.Addr(), got, name, want)
		}
	}
}

// registerHTTP registers long-lived instances. name may be followed by more parameters.
func registerHTTP(t *testing.T, m *nodetest.Member, token, name string, ips ...string) {
	t.Helper()
	for _, ip := range ips {
		sendAs(t, m, token, "POST /v1/ns/instance?serviceName="+name+"&port=80&ip="+ip+longLived)
	}
	faketime.Pass(time.Second)
}

// startNodes starts a cluster of one or three nodes. With one node, a, b and c are the same.
func startNodes(t *testing.T, n int) (l *nodetest.Lab, a, b, c *nodetest.Member) {
	t.Helper()
	t.Logf("cluster size: %d", n)
	l = nodetest.Cluster(t, n)
	return l, l.Nodes[0], l.Nodes[1%n], l.Nodes[2%n]
}

func TestDrainFollowsTheProcessAndSparesTheNext(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l, a, b, c := startNodes(t, n)
			const fullBeat = `PUT /v1/ns/instance/beat?serviceName=web&beat={"ip":"` + leavingIP + `","port":80,"weight":1}`
			expectAll := func(want string) {
				t.Helper()
				expectListed(t, l, "", "rpc", want)
				expectListed(t, l, "", "web", want)
			}
			pod, caller := dial(t, l, a, "naming"), dial(t, l, b, "naming")
			defer caller.close()
			pod.register("rpc", leavingIP)
			registerHTTP(t, a, "", "rpc", stayingIP)
			registerHTTP(t, a, "", "web", leavingIP, stayingIP)
			caller.mustRequest("SubscribeServiceRequest", serviceRequest("rpc", `"subscribe":true`))
			expectAll(bothIPs)

			done := startDrain(t, c, "", "")
			expectAll(stayingIP)
			caller.pushTypes()

			// During the drain, the process reconnects and registers again.
			pod.close()
			faketime.Pass(5 * time.Second)
			pod = dial(t, l, b, "naming")
			pod.register("rpc", leavingIP)
			sendAs(t, b, "", "DELETE /v1/ns/instance?serviceName=web&port=80&ip="+leavingIP)
			registerHTTP(t, b, "", "web", leavingIP)
			expectAll(stayingIP)
			(<-done).expect(t, http.StatusOK, `"serviceName":"rpc"},{"namespaceId":"public","groupName":"DEFAULT_GROUP","serviceName":"web"}]`, 45)

			// After the drain, it keeps sending heartbeats and updates.
			pod.register("rpc", leavingIP)
			sendAs(t, c, "", fullBeat)
			expectAll(stayingIP)
			for len(caller.pushes) > 0 {
				if p := <-caller.pushes; strings.Contains(string(p.Body), leavingIP) {
					t.Errorf("the drained instance was pushed: %s", p.Body)
				}
			}

			// The next process starts although the server has not noticed the end of the previous one.
			(<-startDrain(t, c, "", "grace=0")).expect(t, http.StatusOK, "", 0)
			next := dial(t, l, a, "naming")
			defer next.close()
			next.register("rpc", leavingIP)
			registerHTTP(t, a, "", "web", leavingIP)
			expectAll(bothIPs)
			pod.close()
			expectAll(bothIPs)
		})
	}
}

func TestDrainWaitsForAcknowledgments(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l, a, b, _ := startNodes(t, n)
			registerHTTP(t, a, "", "web", leavingIP, stayingIP)
			stuck := connect(t, l, b)
			stuck.silent = true
			_, err := stuck.setUp("naming", javaClient)
			st.Must(t, err)
			stuck.mustRequest("SubscribeServiceRequest", serviceRequest("web", `"subscribe":true`))
			(<-startDrain(t, a, "", "grace=1&timeout=5")).expect(t, http.StatusConflict, "subscriptions without an acknowledgment: 1", 5)
			expectListed(t, l, "", "web", stayingIP)

			done := startDrain(t, a, "", "grace=3")
			faketime.Pass(4 * time.Second)
			stuck.close()
			(<-done).expect(t, http.StatusOK, "web", 7)
		})
	}
}

// The in-memory network has no UDP, so these callers get a list only by polling.
func TestPollCountsAsDelivery(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l, a, b, c := startNodes(t, n)
			registerHTTP(t, a, "", "web", leavingIP, stayingIP)
			registerHTTP(t, a, "", "other", stayingIP)
			subscribeOverHTTP(t, a, "10.9.0.1", "web")
			subscribeOverHTTP(t, a, "10.9.0.2", "web")

			done := startDrain(t, b, "", "port=80&grace=1&timeout=5")
			expectListed(t, l, "", "web", stayingIP)
			subscribeOverHTTP(t, c, "10.9.0.1", "web")
			subscribeOverHTTP(t, c, "10.9.0.2", "other")
			(<-done).expect(t, http.StatusConflict, leavingIP+`:80: subscriptions without an acknowledgment: 1, from 10.9.0.2 (reports the name \"shop\")"`, 5)

			// With the defaults, a caller may poll a whole interval later.
			done = startDrain(t, b, "", "")
			faketime.Pass(11 * time.Second)
			subscribeOverHTTP(t, c, "10.9.0.1", "web")
			subscribeOverHTTP(t, b, "10.9.0.2", "web")
			(<-done).expect(t, http.StatusOK, "web", 56)
		})
	}
}

func TestPollConfirmsADrainPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, c := startNodes(t, 3)
		registerHTTP(t, a, "", "web", leavingIP, stayingIP)
		subscribeOverHTTP(t, a, "10.9.0.1", "web")
		subscribeOverHTTP(t, a, "10.9.0.2", "web")
		sendAs(t, b, "", startDrainPlan)
		expectDrainPlan(t, b, "DEFAULT", `"pending":2`, "0")
		subscribeOverHTTP(t, c, "10.9.0.1", "web")
		expectDrainPlan(t, b, "DEFAULT", `"pending":1,"addresses":["10.9.0.2"]`, "0")
		subscribeOverHTTP(t, b, "10.9.0.2", "web")
		expectDrainPlan(t, b, "DEFAULT", "settling", "0")
	})
}

func TestDrainKeepsTheLastInstanceServing(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l, a, b, _ := startNodes(t, n)
			registerHTTP(t, a, "", "single", leavingIP)
			registerHTTP(t, a, "", "web", leavingIP, stayingIP)
			(<-startDrain(t, b, "", "")).expect(t, http.StatusConflict, "it still serves single, where", 58)
			expectListed(t, l, "", "single", leavingIP)
			expectListed(t, l, "", "web", stayingIP)

			done := startDrain(t, b, "", "grace=10")
			faketime.Pass(20 * time.Second)
			registerHTTP(t, a, "", "single", stayingIP)
			(<-done).expect(t, http.StatusOK, "single", 30)
			expectListed(t, l, "", "single", stayingIP)

			sendAs(t, b, "", "POST "+drainRoute+"?grace=0&force=true&ip="+stayingIP)
			expectListed(t, l, "", "single", "")
		})
	}
}

func TestDrainCoversServicesJoinedMeanwhile(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l, a, b, _ := startNodes(t, n)
			registerHTTP(t, a, "", "web", leavingIP, stayingIP)
			done := startDrain(t, b, "", "grace=5")
			faketime.Pass(time.Second)
			registerHTTP(t, a, "", "late", leavingIP, stayingIP)
			(<-done).expect(t, http.StatusOK, "late", 11)
			expectListed(t, l, "", "late", stayingIP)
		})
	}
}

func TestDrainIsUndoneOrExpires(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l, a, b, c := startNodes(t, n)
			registerHTTP(t, a, "", "web", leavingIP, stayingIP)
			registerHTTP(t, a, "", "dark&enabled=false", leavingIP)
			(<-startDrain(t, b, "", "grace=0")).expect(t, http.StatusOK, "dark", 0)
			if status, body := callAs(t, c, "", "PUT /v1/ns/instance?serviceName=web&port=80&enabled=true&ip="+leavingIP); status != http.StatusBadRequest || !strings.Contains(body, "--undo") {
				t.Errorf("enabling a drained instance: %d %s", status, body)
			}
			sendAs(t, c, "", "DELETE "+drainRoute+"?ip="+leavingIP)
			expectListed(t, l, "", "web", bothIPs)
			expectListed(t, l, "", "dark", "")

			(<-startDrain(t, b, "", "grace=0")).expect(t, http.StatusOK, "", 0)
			for range 10 {
				const beat = "PUT /v1/ns/instance/beat?serviceName=web&port=80&ip="
				sendAs(t, a, "", beat+leavingIP, beat+stayingIP)
				faketime.Pass(59500 * time.Millisecond)
			}
			expectListed(t, l, "", "web", stayingIP)
			faketime.Pass(5 * time.Second)
			expectListed(t, l, "", "web", bothIPs)
			expectListed(t, l, "", "dark", "")
		})
	}
}

// Nothing that otherwise brings an instance back lists a drained one.
func TestDrainOverridesThresholdRolloutAndOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[0]
		registerHTTP(t, m, admin, "protected", leavingIP, stayingIP)
		registerHTTP(t, m, admin, "canary", stayingIP)
		for _, name := range []string{"canary", "enabled"} {
			registerHTTP(t, m, admin, name+"&enabled=false", leavingIP)
		}
		sendAs(t, m, admin,
			"PUT /v1/ns/service?serviceName=protected&protectThreshold=1",
			"PUT /v3/admin/governance/split?serviceName=canary&share=100&instances="+leavingIP+":80",
			"PUT /v1/ns/instance?serviceName=enabled&port=80&enabled=true&ip="+leavingIP)
		expectListed(t, l, admin, "canary", leavingIP)
		expectListed(t, l, admin, "enabled", leavingIP)

		(<-startDrain(t, m, admin, "grace=0&force=true")).expect(t, http.StatusOK, "", 0)
		expectListed(t, l, admin, "protected", stayingIP)
		expectListed(t, l, admin, "canary", stayingIP)
		expectListed(t, l, admin, "enabled", "")
		sendAs(t, m, admin, "DELETE /v1/ns/instance?serviceName=canary&port=80&ip="+stayingIP)
		expectListed(t, l, admin, "canary", "")
	})
}

func TestDrainNeedsOnlyTheApplicationsPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[1]
		sendAs(t, m, admin, "POST /v3/console/core/namespace?customNamespaceId=prod&namespaceName=prod", "PUT "+consolePath+"/namespace/policy?namespaceId=prod&protected=true")
		account := func(name, writes string) string {
			sendAs(t, m, admin, "POST /v1/auth/users?password=a-long-one&username="+name, "POST /v1/auth/roles?role="+name+"&username="+name,
				"POST /v1/auth/permissions?action=w&role="+name+"&resource=prod:*:discovery/"+writes,
				"POST /v1/auth/permissions?action=r&role="+name+"&resource=prod:*:discovery/*")
			faketime.Pass(time.Second)
			return login(t, m, name, "a-long-one")
		}
		orders, otherTeam := account("ann", "orders"), account("bob", "shipping")
		const inProd = "&namespaceId=prod"
		for _, name := range []string{"orders" + inProd, "billing" + inProd, "orders"} {
			registerHTTP(t, m, admin, name, leavingIP, stayingIP)
		}
		registerHTTP(t, m, admin, "billing-db&ephemeral=false"+inProd, leavingIP)

		(<-startDrain(t, m, "", "all=true")).expect(t, http.StatusUnauthorized, "", 0)
		denied := <-startDrain(t, m, otherTeam, "all=true")
		if missing := <-startDrain(t, m, admin, "namespaceId=empty"); denied != missing || denied.status != http.StatusNotFound {
			t.Errorf("without permission: %+v; without an instance: %+v", denied, missing)
		}
		expectListed(t, l, admin, "orders"+inProd, bothIPs)

		(<-startDrain(t, m, orders, "all=true&grace=0")).expect(t, http.StatusOK,
			`"data":{"services":[{"namespaceId":"prod","groupName":"DEFAULT_GROUP","serviceName":"orders"}],"expires":`, 0)
		if status, body := callAs(t, m, otherTeam, "DELETE "+drainRoute+"?all=true&ip="+leavingIP); status != http.StatusNotFound {
			t.Errorf("undo by another team: %d %s", status, body)
		}
		expectListed(t, l, admin, "orders"+inProd, stayingIP)
		expectListed(t, l, admin, "billing"+inProd, bothIPs)
		expectListed(t, l, admin, "orders", bothIPs)
		if log := sendAs(t, m, admin, "GET /v1/auth/audit?username=ann"); !strings.Contains(log, drainRoute) || !strings.Contains(log, leavingIP) {
			t.Errorf("the audit log lacks the drain: %s", log)
		}
	})
}

func TestDrainThroughNodeFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		a, b, c := l.Nodes[0], l.Nodes[1], l.Nodes[2]
		registerHTTP(t, a, "", "web", leavingIP, stayingIP)
		done := startDrain(t, a, "", "")
		faketime.Pass(5 * time.Second)
		a.Stop()
		if r := <-done; r.status != http.StatusServiceUnavailable {
			t.Errorf("on a node that shuts down: %+v", r)
		}
		a.Start()
		l.Ready()
		expectListed(t, l, "", "web", stayingIP)

		// A node that crashes cannot release its leases, so they must expire.
		done = startDrain(t, b, "", "")
		faketime.Pass(5 * time.Second)
		b.Crash()
		<-done
		c.Stop() // no quorum remains
		faketime.Pass(20 * time.Second)
		registerHTTP(t, a, "", "web", leavingIP)
		expectListed(t, l, "", "web", bothIPs)
		(<-startDrain(t, a, "", "grace=0")).expect(t, http.StatusOK, "web", 0)
		expectListed(t, l, "", "web", stayingIP)
	})
}

func TestDrainSelectsAndValidates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 1)
		m := l.Nodes[0]
		const javaIPv6 = "[fd00:0:0:0:0:0:0:1]"
		registerHTTP(t, m, "", "web", leavingIP, stayingIP, javaIPv6)
		registerHTTP(t, m, "", "db&ephemeral=false", leavingIP, "10.2.0.3")
		for params, want := range map[string]string{
			"":                                       "400 'ip' is required",
			"ip=+":                                   "400 ip must be",
			"ip=a+b":                                 "400 ip must be",
			"ip=" + strings.Repeat("a", 256):         "400 ip must be",
			"ip=a&port=65536":                        "400 port must be",
			"ip=a&port=-1":                           "400 port must be",
			"ip=10.2.0.1&port=":                      "400 port must be",
			"ip=10.2.0.1&port":                       "400 port must be",
			"ip=10.2.0.1&port=+":                     "400 port must be",
			"ip=10.2.0.1&port=80,":                   "400 port must be",
			"ip=10.2.0.1&port=80&port=":              "400 port must be",
			"ip=10.2.0.1&port=&port=80":              "400 port must be",
			"ip=10.2.0.1&port=80,0":                  "400 port must be",
			"ip=a&port=1" + strings.Repeat(",2", 16): "400 limited to 16 ports",
			"ip=a&timeout=0":                         "400 timeout must be",
			"ip=a&timeout=601":                       "400 timeout must be",
			"ip=a&timeout=30":                        "400 grace (45 seconds)",
			"ip=a&grace=-1":                          "400 grace (-1 seconds)",
			"ip=a&grace=10s":                         "400 10s",
			"ip=a&force=ture":                        "400 force must be",
			"ip=10.2.0.1&port=81":                    "404 no instance at 10.2.0.1",
			"ip=10.2.0.1&namespaceId=dev":            "404 no instance at 10.2.0.1",
			"ip=10.2.0.3":                            "400 persistent and replicated instances are not drained (in db)",
		} {
			status, body := callAs(t, m, "", "POST "+drainRoute+"?"+params)
			if strconv.Itoa(status) != want[:3] || !strings.Contains(body, want[4:]) {
				t.Errorf("%s: got %d %s, want %s", params, status, body, want)
			}
		}
		expectListed(t, l, "", "web", bothIPs+" "+javaIPv6)

		sendAs(t, m, "", "POST "+drainRoute+"?grace=0&ip=fd00::1")
		(<-startDrain(t, m, "", "grace=0&port=80")).expect(t, http.StatusOK, `"key":"drain_skipped"`, 0)
		expectListed(t, l, "", "web", stayingIP)
		expectListed(t, l, "", "db", leavingIP+" 10.2.0.3")
	})
}

func TestDrainOfOneAddressInABatch(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l, a, b, _ := startNodes(t, n)
			agent := dial(t, l, a, "naming")
			defer agent.close()
			publish := func(ips ...string) {
				for i, ip := range ips {
					ips[i] = instanceJSON(ip)
				}
				agent.mustRequest("BatchInstanceRequest", serviceRequest("web", `"type":"batchRegisterInstance","instances":[`+strings.Join(ips, ",")+`]`))
			}
			publish("10.2.0.3", stayingIP, leavingIP)
			faketime.Pass(time.Second)
			(<-startDrain(t, b, "", "grace=0")).expect(t, http.StatusOK, "web", 0)
			publish(leavingIP, stayingIP) // moves the drained instance to another slot
			expectListed(t, l, "", "web", stayingIP)
			publish(stayingIP)
			publish(stayingIP, leavingIP)
			expectListed(t, l, "", "web", bothIPs)
		})
	}
}
