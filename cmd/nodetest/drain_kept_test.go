package nodetest_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

const (
	keptRoute = "/v3/admin/governance/drain"
	keep      = "POST " + keptRoute + "?ip=" + leavingIP
	endKept   = "DELETE " + keptRoute + "?ip=" + leavingIP
	listKept  = "GET " + keptRoute + "/list?"
)

// timedCall sends a request, and returns its response and duration.
func timedCall(t *testing.T, m *nodetest.Member, token, line string) drainResponse {
	t.Helper()
	began := time.Now()
	status, body := callAs(t, m, token, line)
	return drainResponse{status, body, time.Since(began)}
}

// expectNoPush fails if a subscriber was ever pushed leavingIP as an enabled instance.
func expectNoPush(t *testing.T, caller *sdk) {
	t.Helper()
	for len(caller.pushes) > 0 {
		if p := <-caller.pushes; strings.Contains(string(p.Body), leavingIP) {
			t.Errorf("the kept address was pushed: %s", p.Body)
		}
	}
}

func TestKeptDrainOutlastsRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, a, b, c := startNodes(t, 3)
		pod, caller := dial(t, l, a, "naming"), dial(t, l, b, "naming")
		pod.register("rpc", leavingIP)
		registerHTTP(t, a, "", "rpc", stayingIP)
		registerHTTP(t, a, "", "web", leavingIP, stayingIP)
		caller.mustRequest("SubscribeServiceRequest", serviceRequest("rpc", `"subscribe":true`))
		timedCall(t, c, "", keep).expect(t, http.StatusOK, `"serviceName":"web"`, 45)
		expectListed(t, l, "", "rpc", stayingIP)
		caller.pushTypes()

		// The application runs its shutdown hook, restarts, undoes its drain and joins another service.
		(<-startDrain(t, b, "", "grace=0")).expect(t, http.StatusOK, "drain_kept", 0)
		pod.close()
		faketime.Pass(11 * time.Minute)
		pod = dial(t, l, c, "naming")
		pod.register("rpc", leavingIP)
		registerHTTP(t, b, "", "web", leavingIP, stayingIP)
		registerHTTP(t, b, "", "rpc", stayingIP)
		timedCall(t, a, "", "DELETE "+drainRoute+"?ip="+leavingIP).expect(t, http.StatusOK, "drain_kept", 0)
		registerHTTP(t, b, "", "db&ephemeral=false", leavingIP)
		expectListed(t, l, "", "rpc", stayingIP)
		expectListed(t, l, "", "db", "")
		expectNoPush(t, caller)
		timedCall(t, a, "", "PUT /v1/ns/instance"+leavingInstance+"&enabled=true").expect(t, http.StatusBadRequest, leavingIP+" --undo", 0)
		timedCall(t, a, "", endKept+"&port=80").expect(t, http.StatusBadRequest, "covers all ports", 0)
		registerHTTP(t, b, "", "web&namespaceId=other", leavingIP)
		expectListed(t, l, "", "web&namespaceId=other", leavingIP)

		pod.close()
		caller.close()
		for _, m := range l.Nodes {
			m.Stop()
		}
		for _, m := range l.Nodes {
			m.Start()
		}
		l.Ready()
		pod, caller = dial(t, l, b, "naming"), dial(t, l, a, "naming")
		defer pod.close()
		defer caller.close()
		caller.mustRequest("SubscribeServiceRequest", serviceRequest("rpc", `"subscribe":true`))
		pod.register("rpc", leavingIP)
		registerHTTP(t, c, "", "rpc", stayingIP)
		registerHTTP(t, c, "", "web", leavingIP, stayingIP)
		expectListed(t, l, "", "rpc", stayingIP)
		expectListed(t, l, "", "web", stayingIP)
		expectListed(t, l, "", "db", "")
		expectNoPush(t, caller)

		sendAs(t, c, "", endKept)
		expectListed(t, l, "", "rpc", bothIPs)
		expectListed(t, l, "", "web", bothIPs)
		if len(caller.pushes) == 0 {
			t.Error("the end of the drain was not pushed")
		}
	})
}

func TestKeptDrainReachesANodeThatWasDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, a, _, c := startNodes(t, 3)
		registerHTTP(t, a, "", "web", leavingIP, stayingIP)
		c.Stop()
		faketime.Pass(20 * time.Second)
		sendAs(t, a, "", keep+"&grace=0")
		c.Start()
		for range 500 {
			if _, body := callAs(t, c, "", "GET /v1/ns/instance/list?serviceName=web"); strings.Contains(body, leavingIP) {
				t.Fatalf("the restarted node lists the kept address: %s", body)
			}
			faketime.Pass(20 * time.Millisecond)
		}
		expectListed(t, l, "", "web", stayingIP)
	})
}

func TestKeptDrainRejectsHarmImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, a, b, c := startNodes(t, 3)
		timedCall(t, b, "", keep).expect(t, http.StatusNotFound, "no instance at", 0)
		registerHTTP(t, a, "", "single", leavingIP)
		registerHTTP(t, a, "", "web", leavingIP, stayingIP)
		timedCall(t, b, "", "GET "+drainRoute+"/preview?ip="+leavingIP).expect(t, http.StatusOK, "can take over in single;", 0)
		timedCall(t, b, "", keep).expect(t, http.StatusConflict, "can take over in single;", 0)
		timedCall(t, c, "", listKept).expect(t, http.StatusOK, `"data":[]`, 0)
		expectListed(t, l, "", "web", bothIPs)
		timedCall(t, b, "", keep+"&grace=0&force=true&port=80").expect(t, http.StatusOK, "single: this change leaves no serving", 0)
		timedCall(t, c, "", keep+"&grace=0&port=80").expect(t, http.StatusOK, "single", 0)
		expectListed(t, l, "", "single", "")

		// The drain is listed and can be ended without an instance.
		sendAs(t, a, "", "DELETE /v1/ns/instance"+leavingInstance, "DELETE /v1/ns/instance?serviceName=single&port=80&ip="+leavingIP)
		faketime.Pass(time.Second)
		timedCall(t, c, "", listKept).expect(t, http.StatusOK, `"services":[]`, 0)
		sendAs(t, a, "", endKept)
		timedCall(t, c, "", endKept).expect(t, http.StatusNotFound, "no kept drain", 0)

		// Simultaneous drains do not empty a service.
		registerHTTP(t, a, "", "web", leavingIP)
		other := make(chan drainResponse, 1)
		go func() { other <- timedCall(t, a, "", "POST "+keptRoute+"?grace=0&ip="+stayingIP) }()
		if first, second := timedCall(t, b, "", keep+"&grace=0"), <-other; first.status == http.StatusOK && second.status == http.StatusOK {
			t.Errorf("both instances were drained: %v, %v", first, second)
		}
	})
}

func TestKeptDrainEndsDuringItsGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, a, b, c := startNodes(t, 3)
		registerHTTP(t, a, "", "web", leavingIP, stayingIP)
		done := make(chan drainResponse, 1)
		go func() { done <- timedCall(t, b, "", keep) }()
		faketime.Pass(5 * time.Second)
		sendAs(t, c, "", endKept)
		(<-done).expect(t, http.StatusConflict, "another request has ended", 5)
		expectListed(t, l, "", "web", bothIPs)
	})
}

func TestKeptDrainNeedsAnOperatorsPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[1]
		account := func(name, resource string) string {
			sendAs(t, m, admin, "POST /v1/auth/users?password=a-long-one&username="+name, "POST /v1/auth/roles?role="+name+"&username="+name,
				"POST /v1/auth/permissions?action=rw&role="+name+"&resource="+resource)
			faketime.Pass(time.Second)
			return login(t, m, name, "a-long-one")
		}
		app, narrow := account("app", "public:*:discovery/*"), account("ned", "public:*:naming/web")
		operator, stranger := account("ann", "public:*:naming/*"), account("bob", "other:*:*")
		registerHTTP(t, m, admin, "web", leavingIP, stayingIP)
		expectDenied := func(line string) {
			t.Helper()
			for _, token := range []string{"", app, narrow, stranger} {
				for _, params := range []string{"", "&all=true"} {
					if status, body := callAs(t, m, token, line+params); status < http.StatusUnauthorized || status > http.StatusNotFound {
						t.Errorf("%s%s: %d %s", line, params, status, body)
					}
				}
			}
		}
		expectDenied(keep + "&grace=0&force=true")
		expectListed(t, l, admin, "web", bothIPs)
		sendAs(t, m, operator, keep+"&grace=0&all=true")
		expectDenied(endKept)
		expectListed(t, l, admin, "web", stayingIP)
		timedCall(t, m, narrow, listKept).expect(t, http.StatusOK, `"author":"ann"`, 0)
		timedCall(t, m, stranger, listKept+"all=true").expect(t, http.StatusOK, `"data":[]`, 0)
		sendAs(t, l.Nodes[2], admin, endKept)
		expectListed(t, l, admin, "web", bothIPs)
		history := sendAs(t, l.Nodes[0], operator, "GET "+consolePath+"/timeline?name="+leavingIP)
		if strings.Count(history, `"kind":"kept drain"`) != 2 || !strings.Contains(history, `"user":"ann"`) || !strings.Contains(history, `"user":"nacos"`) {
			t.Errorf("the change history lacks the start or the end: %s", history)
		}
	})
}
