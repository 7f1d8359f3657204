package nodetest_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

// pushTypes waits three seconds of fake time, and returns the types of the pushes that have
// arrived.
func (s *sdk) pushTypes() string {
	time.Sleep(3 * time.Second)
	var types []string
	for len(s.pushes) > 0 {
		if p := <-s.pushes; p.Type != "ClientDetectionRequest" {
			types = append(types, strings.Replace(strings.Replace(p.Type, "Sync", "", 1), "WatchChangeNotify", "Watch", 1))
		}
	}
	slices.Sort(types)
	return strings.Join(slices.Compact(types), " ")
}

// addReader creates a user with a role of the same name that may read the default namespace.
func addReader(t *testing.T, m *nodetest.Member, admin, user string) (token string) {
	t.Helper()
	post(t, m, "/v1/auth/users", admin, url.Values{"username": {user}, "password": {"a-long-one"}})
	post(t, m, "/v1/auth/roles", admin, url.Values{"username": {user}, "role": {user}})
	post(t, m, "/v1/auth/permissions", admin, readAll(user))
	return login(t, m, user, "a-long-one")
}

func readAll(role string) url.Values {
	return url.Values{"role": {role}, "resource": {":*:*"}, "action": {"r"}}
}

func TestSubscriptionsFollowPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[0]
		remove := func(path string, params url.Values) {
			if status, body := m.Call(http.MethodDelete, path, params, "accessToken", admin); status != http.StatusOK {
				t.Fatalf("DELETE %s: %d %s", path, status, body)
			}
		}
		change := func(n string) {
			for _, name := range []string{"app", "app" + n} {
				post(t, m, "/v1/cs/configs", admin, url.Values{"group": {"G"}, "dataId": {name}, "content": {n}})
				post(t, m, "/v1/ns/instance", admin, url.Values{"serviceName": {name}, "ip": {"10.2.0." + n}, "port": {"80"}, "ephemeral": {"false"}})
			}
		}
		ann, bob := addReader(t, m, admin, "ann"), addReader(t, m, admin, "bob")
		_, body := m.Call(http.MethodPost, tokenRoute, url.Values{"name": {"app"}, "scope": {`[{"resource":":*:*","action":"r"}]`}}, "accessToken", ann)
		_, named, _ := strings.Cut(body, `"secret":"`)
		named, _, _ = strings.Cut(named, `"`)
		subscribe := func(m *nodetest.Member, token string) *sdk {
			s := dial(t, l, m, "naming")
			s.header = map[string]string{"accessToken": token}
			s.mustRequest("SubscribeServiceRequest", serviceRequest("app", `"subscribe":true`))
			s.mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"group":"G","dataId":"app","md5":""}]}`)
			s.fuzzyWatch("Config", "public>>G>>app*", "")
			s.fuzzyWatch("Naming", "public>>DEFAULT_GROUP>>app*", "")
			s.pushTypes()
			return s
		}
		byLogin, byToken, bystander := subscribe(l.Nodes[1], ann), subscribe(l.Nodes[2], named), subscribe(l.Nodes[1], bob)
		defer byLogin.close()
		defer byToken.close()
		defer bystander.close()
		const all = "ConfigChangeNotifyRequest ConfigFuzzyWatchRequest NamingFuzzyWatchRequest NotifySubscriberRequest"
		expect := func(when, ofAnn, ofBob string) {
			t.Helper()
			for s, want := range map[*sdk]string{byLogin: ofAnn, byToken: ofAnn, bystander: ofBob} {
				if got := s.pushTypes(); got != want || s.isClosed() {
					t.Errorf("%s: got pushes %q, want %q; disconnected: %v", when, got, want, s.isClosed())
				}
			}
		}
		change("1")
		expect("with the permission", all, all)

		remove("/v1/auth/permissions", readAll("ann"))
		time.Sleep(time.Second)
		change("2")
		remove("/v1/cs/configs", url.Values{"group": {"G"}, "dataId": {"app1"}})
		expect("without the permission", "", all)

		post(t, m, "/v1/auth/permissions", admin, readAll("ann"))
		expect("after the permission is back", all, "")

		remove("/v1/auth/users", url.Values{"username": {"ann"}})
		time.Sleep(time.Second)
		if !byLogin.isClosed() || !byToken.isClosed() || bystander.isClosed() {
			t.Errorf("after ann is deleted, disconnected: her login %v, her token %v, bob %v", byLogin.isClosed(), byToken.isClosed(), bystander.isClosed())
		}
	})
}

func TestLongPollFollowsPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		m := l.Nodes[0]
		poll := func(user string) <-chan string {
			token, response := addReader(t, m, admin, user), make(chan string, 1)
			go func() {
				_, body := l.Nodes[1].Call(http.MethodPost, "/v1/cs/configs/listener", url.Values{"Listening-Configs": {"app\x02G\x02\x01"}},
					"accessToken", token, "Long-Pulling-Timeout", "30000")
				response <- body
			}()
			return response
		}
		ann, bob := poll("ann"), poll("bob")
		time.Sleep(time.Second)
		m.Call(http.MethodDelete, "/v1/auth/permissions", readAll("ann"), "accessToken", admin)
		time.Sleep(time.Second)
		post(t, m, "/v1/cs/configs", admin, url.Values{"group": {"G"}, "dataId": {"app"}, "content": {"1"}})
		if denied, allowed := <-ann, <-bob; denied != "" || !strings.HasPrefix(allowed, "app") {
			t.Errorf("got %q without the permission and %q with it", denied, allowed)
		}
	})
}
