package nodetest_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// deniedClients returns one line for each denial in the client list.
func deniedClients(t *testing.T, m *nodetest.Member, token string) string {
	t.Helper()
	var response struct {
		Data struct{ PageItems []clients.Client }
	}
	status, body := m.Get(consolePath+"/fleet", query("denied", "true"), "accessToken", token)
	st.Equal(t, "status of the list", status, http.StatusOK)
	st.Must(t, json.Unmarshal([]byte(body), &response))
	var lines []string
	for _, c := range response.Data.PageItems {
		if c.State == "denied" || c.Denial != nil {
			t.Errorf("%s counts as denied on an open server", c.IP)
		}
		for _, d := range c.Denials {
			lines = append(lines, c.IP+" "+d.Describe())
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}

func TestIdleConnectionStaysListedAsWouldBeDenied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 3)
		m := l.Nodes[0]
		app := addAccount(t, m, admin, "app", ":*:config/own", "r")
		time.Sleep(5 * time.Second) // until the other nodes know the account
		const listen = `{"listen":true,"configListenContexts":[{"dataId":"own","group":"g"},{"dataId":"a","group":"g"},{"dataId":"b","group":"g"}]}`

		c := dial(t, l, l.Nodes[2], "config")
		c.mustRequest("ConfigBatchListenRequest", listen)
		time.Sleep(15 * time.Minute)
		st.Equal(t, "idle", deniedClients(t, m, admin), "10.1.0.1 no credentials")
		for _, path := range []string{consolePath + "/overview", "/v3/admin/core/doctor"} {
			if status, body := m.Get(path, url.Values{}, "accessToken", admin); status != http.StatusOK || strings.Contains(body, "access_denied") {
				t.Errorf("%s: %d %s", path, status, body)
			}
		}
		c.close()
		time.Sleep(time.Second)

		c = dial(t, l, l.Nodes[1], "config")
		defer c.close()
		c.header = map[string]string{"accessToken": app}
		c.mustRequest("ConfigBatchListenRequest", listen)
		st.Equal(t, "redeployed", deniedClients(t, m, admin), "10.1.0.1 app lacks public:g:config/a=r\n10.1.0.1 app lacks public:g:config/b=r")
		post(t, m, "/v1/auth/permissions", admin, query("role", "app", "resource", ":g:config/*", "action", "r"))
		l.Eventually(10*time.Second, func() bool { return deniedClients(t, m, admin) == "" })
	})
}

func TestScriptStaysListedForADayAndAPollingClientUntilItStops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 1)
		m := l.Nodes[0]
		read := func(ip, name, token string) {
			m.Get("/v1/cs/configs", query("group", "g", "dataId", name), "X-Forwarded-For", ip, "accessToken", token)
		}
		poll := func(ip, token string) {
			m.Call(http.MethodPost, "/v1/cs/configs/listener", query("Listening-Configs", "shared\x02g\x02old\x01"),
				"Long-Pulling-Timeout", "30000", "X-Forwarded-For", ip, "accessToken", token)
		}
		read("10.9.0.1", "nightly", "")
		read("10.9.0.2", "nightly", "a.b.c")
		read("10.9.0.3", "shared", "")
		for range 5 {
			poll("10.9.0.3", "")
			poll("10.9.0.3", admin) // another application at the same address
			st.Equal(t, "running", deniedClients(t, m, admin), "10.9.0.1 no credentials\n10.9.0.2 rejected token\n10.9.0.3 no credentials")
			time.Sleep(30 * time.Second)
		}
		time.Sleep(30 * time.Second)
		st.Equal(t, "stopped", deniedClients(t, m, admin), "10.9.0.1 no credentials\n10.9.0.2 rejected token")
		read("10.9.0.2", "nightly", admin)
		time.Sleep(2 * time.Hour)
		st.Equal(t, "with a valid token", deniedClients(t, m, admin), "10.9.0.1 no credentials")
		if _, body := m.Get(consolePath+"/fleet/client", query("client", "10.9.0.1"), "accessToken", admin); !strings.Contains(body, `"observed":true`) {
			t.Errorf("details of the script: %s", body)
		}
		other := addAccount(t, m, admin, "other", "elsewhere:*:*", "r")
		st.Equal(t, "for another team", deniedClients(t, m, other), "")
	})
}
