package nodetest_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestMisdirectedCallersAreListed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, m, _, _ := startNodes(t, 1)
		registerHTTP(t, m, "", "orders", stayingIP)
		lookUp := func(app string, params ...string) {
			m.Call(http.MethodGet, "/v1/ns/instance/list", query(append(params, "app", app, "clientIP", sharedHost)...), "X-Forwarded-For", sharedHost, "User-Agent", "Nacos-Java-Client:v1.4.6")
		}
		lookUp("case", "serviceName", "Orders")
		lookUp("probe", "serviceName", "other")
		lookUp("right", "serviceName", "orders", "clusters", "east,DEFAULT", "udpPort", "9")
		lookUp("wrong", "serviceName", "orders", "clusters", "east", "udpPort", "10")
		states := func() (all []string) {
			for _, c := range fullClientList(t, m, "", "q", sharedHost).PageItems {
				all = append(all, c.App+" "+c.State)
			}
			return all
		}
		st.Equal(t, "callers", states(), []string{"case empty", "wrong empty", "right ok"})
		time.Sleep(2 * time.Minute)
		st.Equal(t, "callers after the subscriptions have expired", states(), []string{"case empty"})
	})
}
