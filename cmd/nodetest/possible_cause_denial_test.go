package nodetest_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// The services orders and pay share a host with a script that reads a config. Both stop after the config
// has changed, but only the application of orders is denied.
func TestDenialIsABetterCauseThanAnInferredConfig(t *testing.T) {
	const sdk, denied, inferred = "Nacos-Java-Client:v1.4.6", "a login or registration of its application was denied", "(link to the service inferred from an address)"
	for path, form := range map[string][]string{
		"/v1/auth/users/login": {"username", "shop", "password", "wrong"},
		"/v1/ns/instance":      {"serviceName", "orders", "ip", sharedHost, "port", "80"},
	} {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l, admin := startAuthCluster(t)
				a, b, c := l.Nodes[0], l.Nodes[1], l.Nodes[2]
				shop, bank := addAccount(t, a, admin, "shop", ":*:*", "rw"), addAccount(t, a, admin, "bank", ":*:*", "rw")
				sendAs(t, a, admin, publishYAML("report", "pool: 1"))
				time.Sleep(5 * time.Second) // until the other nodes know the accounts
				callFromSharedHost(a, http.MethodGet, "/v1/cs/configs", query("group", "G", "dataId", "report"), "curl/8", admin)
				instances := func(method string) {
					for name, token := range map[string]string{"orders": shop, "pay": bank} {
						callFromSharedHost(a, method, "/v1/ns/instance", query("serviceName", name, "ip", sharedHost, "port", "80"), sdk, token)
					}
				}
				instances(http.MethodPost)
				time.Sleep(5 * time.Second)
				sendAs(t, a, admin, publishYAML("report", "pool: 2"))
				time.Sleep(3 * time.Second)
				instances(http.MethodDelete)
				callFromSharedHost(b, http.MethodPost, path, query(form...), sdk, "")
				time.Sleep(2 * time.Minute)

				const cause = "GET /v3/admin/governance/alarm/cause?serviceName="
				expectPhrases(t, sendAs(t, c, admin, cause+"orders"), "!possibleCause")
				expectPhrases(t, sendAs(t, c, admin, cause+"pay"), "config G/report "+inferred, `"inferred":true`)
				for _, request := range []string{"GET /v3/admin/governance/alarm/list", "GET /v3/admin/core/doctor", "GET /v3/console/ext/overview"} {
					expectPhrases(t, sendAs(t, c, admin, request), "orders has no serving instance, possibly because "+denied, "!pay has no serving instance, possibly")
				}
			})
		})
	}
}

func TestConfigThatAServiceReadsByNameIsNotInferred(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, admin := startEnforcing(t)
		web := addAccount(t, m, admin, "web", ":*:*", "rw")
		sendAs(t, m, admin, publishYAML("shared", "pool: 1"))
		registerHTTP(t, m, web, "web", leavingIP)
		m.Get("/v1/cs/configs", query("group", "G", "dataId", "shared"), "accessToken", web, "X-Forwarded-For", leavingIP)
		time.Sleep(5 * time.Second)
		sendAs(t, m, admin, publishYAML("shared", "pool: 2"))
		time.Sleep(3 * time.Second)
		sendAs(t, m, web, "DELETE /v1/ns/instance"+leavingInstance)
		callFromSharedHost(m, http.MethodPost, "/v1/auth/users/login", query("username", "web", "password", "wrong"), "curl/8", "")
		time.Sleep(time.Minute)
		expectPhrases(t, sendAs(t, m, admin, causeOfWeb), "config G/shared", "!inferred")
	})
}
