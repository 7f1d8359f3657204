package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// sharedHost is the address of several clients behind a proxy.
const sharedHost = "10.9.0.1"

type clientListPage struct {
	PageItems []clients.Client
	Truncated bool
}

func fullClientList(t *testing.T, m *nodetest.Member, token string, params ...string) clientListPage {
	t.Helper()
	var response struct{ Data clientListPage }
	status, body := m.Get(consolePath+"/fleet", query(append(params, "all", "true")...), "accessToken", token)
	st.Equal(t, "status of the list", status, http.StatusOK)
	st.Must(t, json.Unmarshal([]byte(body), &response))
	return response.Data
}

// describe returns a sorted line for each client, with its name, its state and its denials.
func (p clientListPage) describe() (lines []string) {
	for _, c := range p.PageItems {
		line := c.Name
		if c.Inferred {
			line += "?"
		}
		parts := []string{line + " " + c.State}
		for _, d := range c.Denials {
			parts = append(parts, d.Describe())
		}
		lines = append(lines, strings.Join(parts, ", "))
	}
	slices.Sort(lines)
	return lines
}

func callFromSharedHost(m *nodetest.Member, method, path string, form url.Values, agent, token string, header ...string) {
	header = append(header, "X-Forwarded-For", sharedHost, "User-Agent", agent)
	if token != "" {
		header = append(header, "accessToken", token)
	}
	m.Call(method, path, form, header...)
}

func startEnforcing(t *testing.T) (m *nodetest.Member, admin string) {
	t.Helper()
	l := nodetest.New(t, 1)
	m = l.Nodes[0]
	m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
	m.Start()
	l.Ready()
	return m, login(t, m, "nacos", "the-first-one")
}

func TestClientsOnOneHostAreNamedByTheirAccounts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 3)
		m := l.Nodes[0]
		orders, report := addAccount(t, m, admin, "orders", ":*:*", "rw"), addAccount(t, m, admin, "report", ":*:*", "r")
		post(t, m, "/v1/cs/configs", admin, query("group", "g", "dataId", "shared", "content", "a"))
		time.Sleep(5 * time.Second) // until the other nodes know the accounts
		const sdk = "Nacos-Java-Client:v1.4.6"
		config := query("group", "g", "dataId", "shared")
		callFromSharedHost(m, http.MethodPost, "/v1/ns/instance", query("serviceName", "shop", "ip", sharedHost, "port", "80"), sdk, orders)
		for _, n := range l.Nodes {
			callFromSharedHost(n, http.MethodGet, "/v1/cs/configs", config, sdk, orders)
			callFromSharedHost(n, http.MethodGet, "/v1/ns/instance/list", query("serviceName", "shop", "clientIP", sharedHost, "udpPort", "9"), sdk, report)
		}
		callFromSharedHost(m, http.MethodPost, "/v1/cs/configs/listener", query("Listening-Configs", "shared\x02g\x02old\x01"), sdk, report, "Long-Pulling-Timeout", "30000")
		callFromSharedHost(m, http.MethodGet, "/v1/cs/configs", config, "curl/8", "")
		c := dial(t, l, l.Nodes[1], "config")
		defer c.close()
		c.header = map[string]string{"accessToken": orders}
		c.mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"shared","group":"g"}]}`)

		counts := st.Join(fullClientList(t, l.Nodes[2], admin).PageItems, func(c clients.Client) string {
			return fmt.Sprint(c.Name, "@", c.IP, " ", c.Registers, c.Subscribes, c.Listens, c.Reads, len(c.Denials))
		})
		st.Equal(t, "clients", counts, "report@10.9.0.1 0 1 1 0 0, orders@10.1.0.1 0 0 1 0 0, orders@10.9.0.1 1 0 0 1 0, @10.9.0.1 0 0 0 1 1")
		for path, wanted := range map[string][]string{
			consolePath + "/config/convergence?groupName=g&dataId=shared": {`"account":"orders"`, `"account":"report"`},
			consolePath + "/config/usedby?groupName=g&dataId=shared":      {`"name":"orders"`, `"name":"report"`, `"name":"shop","inferred":true`},
			consolePath + "/fleet/client?client=10.9.0.1&account=orders":  {`"serviceName":"shop"`, `"name":"orders"`},
			consolePath + "/clients?":                                     {`"account":"orders"`, `"account":"report"`},
			consolePath + "/callers?serviceName=shop&namespaceId=public":  {`"kind":"account","name":"report"`},
		} {
			path, params, _ := strings.Cut(path, "?")
			form, err := url.ParseQuery(params)
			st.Must(t, err)
			_, body := l.Nodes[2].Get(path, form, "accessToken", admin)
			for _, text := range wanted {
				if !strings.Contains(body, text) {
					t.Errorf("%s lacks %s: %s", path, text, body)
				}
			}
		}
	})
}

func TestFailedLoginsAndManagementCallsAreListed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, admin := startEnforcing(t)
		orders := addAccount(t, m, admin, "orders", ":*:*", "rw")
		addAccount(t, m, admin, "billing", ":*:*", "rw")
		logIn := func(agent, user, password string) {
			callFromSharedHost(m, http.MethodPost, "/v1/auth/login", query("username", user, "password", password), agent, "")
		}
		callFromSharedHost(m, http.MethodPost, "/v1/ns/instance", query("serviceName", "shop", "ip", sharedHost, "port", "80"), "sdk", orders)
		logIn("Java/17", "billing", "typo")
		logIn("swapped/1", "misplaced-secret", "billing")
		logIn("Mozilla/5.0", "orders", "typo")
		callFromSharedHost(m, http.MethodPost, "/v1/ns/instance", query("serviceName", "invoices", "ip", sharedHost, "port", "81"), "sdk", "")
		callFromSharedHost(m, http.MethodGet, "/v1/console/namespaces", nil, "backup/1", "")
		callFromSharedHost(m, http.MethodGet, "/v1/console/namespaces", nil, "command/1", "", "Pharos-Command-Line", "1")
		const backup = " denied, no credentials for /v1/console/namespaces"
		all := fullClientList(t, m, admin)
		st.Equal(t, "for an administrator", all.describe(),
			[]string{" denied, failed login", backup, "billing? denied, failed login as billing", "invoices? denied, no credentials", "orders ok"})
		st.Equal(t, "the misplaced password is recorded", strings.Contains(fmt.Sprint(all), "misplaced"), false)
		st.Equal(t, "for an application", fullClientList(t, m, orders, "q", "billing").describe(), nil)
		for _, c := range all.PageItems {
			_, body := m.Get(consolePath+"/fleet/client", query("client", c.IP, "account", c.Account, "sender", c.Sender), "accessToken", admin)
			st.Equal(t, "details of "+c.Name, strings.Contains(body, `"agent":"`+c.Agent+`"`), true)
		}

		logIn("Java/17", "billing", "password-billing")
		st.Equal(t, "after a login", fullClientList(t, m, admin, "q", "billing").describe(), nil)
		time.Sleep(time.Hour)
		st.Equal(t, "an hour later", fullClientList(t, m, admin, "denied", "true").describe(), []string{backup})
	})
}

func TestNoisyClientDoesNotHideTheNextBehindAProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, admin := startEnforcing(t)
		for _, user := range []string{"gateway", "next"} {
			token := addAccount(t, m, admin, user, "other:*:*", "r")
			for i := range map[string]int{"gateway": 300, "next": 1}[user] {
				callFromSharedHost(m, http.MethodGet, "/v1/ns/instance/list", query("serviceName", strconv.Itoa(i)), "sdk", token)
			}
		}
		list := fullClientList(t, m, admin, "denied", "true")
		st.Equal(t, "clients", st.Join(list.PageItems, func(c clients.Client) string { return fmt.Sprint(c.Name, " ", len(c.Denials)) }), "gateway 256, next 1")
		st.Equal(t, "truncated", list.Truncated, true)
	})
}

func TestJobStaysListedWithoutItsNeighborAndAcrossARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 1)
		m := l.Nodes[0]
		beat := func() {
			callFromSharedHost(m, http.MethodPut, "/v1/ns/instance/beat", query("serviceName", "orders", "ip", sharedHost, "port", "80"), "curl/8", "")
		}
		listed := func() (resources []string) {
			for _, c := range fullClientList(t, m, admin, "denied", "true").PageItems {
				for _, d := range c.Denials {
					resources = append(resources, d.Resource)
				}
			}
			slices.Sort(resources)
			return resources
		}
		beat()
		callFromSharedHost(m, http.MethodGet, "/v1/cs/configs", query("group", "g", "dataId", "nightly"), "curl/8", "")
		beat()
		c := dial(t, l, m, "config")
		c.request("ConfigQueryRequest", `{"dataId":"batch","group":"g"}`)
		c.close()
		time.Sleep(2 * clients.PollTTL)
		jobs := []string{"public:g:config/batch", "public:g:config/nightly"}
		st.Equal(t, "after the heartbeats", listed(), jobs)
		m.Stop()
		m.Start()
		l.Ready()
		st.Equal(t, "after a restart", listed(), jobs)

		c = dial(t, l, m, "config")
		defer c.close()
		c.header = map[string]string{"accessToken": admin}
		c.request("ConfigQueryRequest", `{"dataId":"batch","group":"g"}`)
		st.Equal(t, "after a run with credentials", listed(), jobs[1:])
	})
}

func TestJobLeavesTheListWhenItLogsInAtAnotherNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 3)
		nightly := addAccount(t, l.Nodes[0], admin, "nightly", ":*:*", "r")
		read := func(m *nodetest.Member, agent, dataID, token string) {
			callFromSharedHost(m, http.MethodGet, "/v1/cs/configs", query("group", "g", "dataId", dataID), agent, token)
		}
		read(l.Nodes[0], "job/1", "report", "")
		read(l.Nodes[0], "job/1", "another script", "")
		read(l.Nodes[0], "neighbor/1", "report", "")
		time.Sleep(5 * time.Second)
		read(l.Nodes[1], "job/1", "report", nightly)
		time.Sleep(15 * time.Second)
		var listed []string
		for _, c := range fullClientList(t, l.Nodes[2], admin, "denied", "true").PageItems {
			for _, d := range c.Denials {
				if c.IP == sharedHost {
					listed = append(listed, d.Agent+" "+d.Resource)
				}
			}
		}
		slices.Sort(listed)
		st.Equal(t, "denials", listed, []string{"job/1 public:g:config/another script", "neighbor/1 public:g:config/report"})
	})
}

func TestFullClientListIsOnePage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startObserving(t, 1)
		const n = 600 // more than the largest page
		for i := range n {
			l.Nodes[0].Get("/v1/cs/configs", query("group", "g", "dataId", "d"), "X-Forwarded-For", fmt.Sprintf("10.8.%d.%d", i/200, i%200))
		}
		st.Equal(t, "clients", len(fullClientList(t, l.Nodes[0], admin, "denied", "true").PageItems), n)
	})
}
