package nodetest_test

import (
	"crypto/md5"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/config/listeners"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// legacyHeaders returns the headers of a 1.x process at ip, behind a proxy.
func legacyHeaders(ip string) []string {
	return []string{"User-Agent", "Nacos-Java-Client:v1.4.6", "X-Forwarded-For", ip}
}

func subscribeOverHTTP(t *testing.T, m *nodetest.Member, ip, name string) {
	t.Helper()
	if status, body := m.Get("/v1/ns/instance/list", query("serviceName", name, "udpPort", "4000", "clientIP", ip, "app", "shop"), legacyHeaders(ip)...); status != http.StatusOK {
		t.Fatal(status, body)
	}
}

type fleetRow struct {
	IP, State                  string
	Subscribes, Listens, Reads int
}

type overviewTiles struct {
	Clients, Subscribers int
	Listeners            struct{ Clients, Behind int }
}

func tilesOf(t *testing.T, m *nodetest.Member, namespace string) overviewTiles {
	t.Helper()
	var overview struct{ Tiles overviewTiles }
	getConsole(t, m, "/overview", query("namespaceId", namespace), &overview)
	return overview.Tiles
}

func fleetOf(t *testing.T, m *nodetest.Member) []fleetRow {
	t.Helper()
	var page struct{ PageItems []fleetRow }
	getConsole(t, m, "/fleet", query("namespaceId", "public"), &page)
	return page.PageItems
}

// Three processes subscribe to s: the first on every node, the second on two and the third on one. The
// first also provides s, and subscribes to another service on a single node.
func TestSubscriberOfSeveralNodesCountsOnce(t *testing.T) {
	for _, size := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			l := nodetest.Cluster(t, size)
			send(t, l.Nodes[0], "POST /v1/ns/instance?serviceName=s&ip=10.9.0.1&port=80&app=shop")
			send(t, l.Nodes[0], "POST /v1/ns/instance?serviceName=other&ip=10.9.0.9&port=80")
			for i, ip := range []string{"10.9.0.1", "10.9.0.2", "10.9.0.3"} {
				for node := i; node < 3; node++ {
					subscribeOverHTTP(t, l.Nodes[node%size], ip, "s")
				}
			}
			subscribeOverHTTP(t, l.Nodes[0], "10.9.0.1", "other")
			time.Sleep(time.Second)
			for _, m := range l.Nodes {
				checkSubscriberPages(t, m)
				checkNacosClients(t, m)
			}
		})
	}
}

func checkSubscriberPages(t *testing.T, m *nodetest.Member) {
	t.Helper()
	for _, namespace := range []string{"", "public"} {
		st.Equal(t, "overview", tilesOf(t, m, namespace), overviewTiles{Clients: 4, Subscribers: 4})
	}
	st.Equal(t, "clients", fleetOf(t, m), []fleetRow{{"10.9.0.9", "ok", 0, 0, 0}, {"10.9.0.1", "ok", 2, 0, 0}, {"10.9.0.2", "ok", 1, 0, 0}, {"10.9.0.3", "ok", 1, 0, 0}})

	type clientRow struct {
		ClientID   string
		Subscribes int
	}
	var clients struct {
		TotalCount int
		PageItems  []clientRow
	}
	getConsole(t, m, "/clients", query("pageSize", "2"), &clients)
	st.Equal(t, "naming clients", fmt.Sprint(clients), "{5 [{10.9.0.1:4000#true 2} {10.9.0.1:80#true 0}]}")
	var one clientRow
	getConsole(t, m, "/client", query("clientId", "10.9.0.1:4000#true"), &one)
	st.Equal(t, "subscriptions of one client", one.Subscribes, 2)

	for _, days := range []string{"", "7"} {
		var graph struct {
			Edges []struct {
				From        string
				Subscribers int
			}
		}
		getConsole(t, m, "/topology", query("days", days), &graph)
		subscribers := map[string]int{}
		for _, e := range graph.Edges {
			subscribers[e.From] += e.Subscribers
		}
		st.Equal(t, "graph of days="+days, subscribers, map[string]int{"application:shop": 2, "service:DEFAULT_GROUP@@s": 1})
	}
	var callers struct{ PageItems []struct{ Known int } }
	getConsole(t, m, "/callers", query("serviceName", "s"), &callers)
	st.Equal(t, "callers", fmt.Sprint(callers.PageItems), "[{1} {2}]")
	_, traffic := m.Get("/v3/admin/governance/split", query("serviceName", "s"))
	expectPhrases(t, traffic, `"count":3`)
}

func checkNacosClients(t *testing.T, m *nodetest.Member) {
	t.Helper()
	for _, prefix := range []string{"/v2/ns/client", "/v3/admin/ns/client"} {
		_, ids := m.Get(prefix+"/list", nil)
		expectPhrases(t, ids, `["10.9.0.1:4000#true","10.9.0.1:80#true","10.9.0.2:4000#true","10.9.0.3:4000#true","10.9.0.9:80#true"]`)
		_, subscribers := m.Get(prefix+"/service/subscriber/list", query("serviceName", "s"))
		st.Equal(t, "subscribers of "+prefix, strings.Count(subscribers, `"clientId"`), 3)
		_, subscriptions := m.Get(prefix+"/subscribe/list", query("clientId", "10.9.0.1:4000#true"))
		st.Equal(t, "subscriptions of "+prefix, strings.Count(subscriptions, `"serviceName"`), 2)
		for _, path := range []string{prefix, prefix + "/publish/list"} {
			status, _ := m.Get(path, query("clientId", "10.9.0.3:4000#true"))
			st.Equal(t, "status of "+path, status, http.StatusOK)
		}
	}
}

func listenersOf(t *testing.T, m *nodetest.Member) string {
	t.Helper()
	var got struct{ Clients []listeners.Line }
	getConsole(t, m, "/config/convergence", query("groupName", "G", "dataId", "a"), &got)
	return st.Join(got.Clients, func(x listeners.Line) string { return x.IP + " " + x.State })
}

// The proxy's connections stay open, so no node sees a client leave. After a change, the first client
// polls another node with the new content, the second polls every node with the old content, and the
// third is frozen.
func TestListenerOfSeveralNodesCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publishOne(t, l.Nodes[0], "a")
		send(t, l.Nodes[0], "POST /v1/console/namespaces?customNamespaceId=other&namespaceName=other")
		for i, m := range l.Nodes {
			startLongPoll(t, m, fmt.Sprint("10.9.0.", i+1), "a", md5OfOne)
		}
		for _, m := range l.Nodes {
			st.Equal(t, "listeners before the change", listenersOf(t, m), "10.9.0.1 current, 10.9.0.2 current, 10.9.0.3 current")
		}
		send(t, l.Nodes[0], "POST /v1/cs/configs?group=G&content=2&dataId=a")
		l.Nodes[1].Get("/v1/cs/configs", query("dataId", "a", "group", "G"), legacyHeaders("10.9.0.1")...)
		startLongPoll(t, l.Nodes[2], "10.9.0.1", "a", fmt.Sprintf("%x", md5.Sum([]byte("2"))))
		st.Equal(t, "rows of the client that has just moved", strings.Count(listenersOf(t, l.Nodes[0]), "10.9.0.1"), 1)
		for _, m := range l.Nodes {
			startLongPoll(t, m, "10.9.0.2", "a", md5OfOne)
		}
		time.Sleep(5 * time.Second)
		for _, m := range l.Nodes {
			rows := listenersOf(t, m)
			st.Equal(t, "listeners", rows, listenersOf(t, l.Nodes[0]))
			st.Equal(t, "rows and outdated rows", [2]int{strings.Count(rows, "10.9.0."), strings.Count(rows, "behind")}, [2]int{3, 2})
			st.Equal(t, "clients", fleetOf(t, m), []fleetRow{{"10.9.0.2", "behind", 0, 1, 0}, {"10.9.0.3", "behind", 0, 1, 0}, {"10.9.0.1", "ok", 0, 1, 0}})
			st.Equal(t, "outdated clients in the overview", tilesOf(t, m, "").Listeners.Behind, 2)
			var all listenerPage
			getConsole(t, m, "/listeners", query("namespaceId", "public"), &all)
			st.Equal(t, "listeners of all configs", all.TotalCount, 3)
			var compared struct {
				OnlyLeft []struct{ Left struct{ Listeners int } }
			}
			getConsole(t, m, "/compare", query("left", "public", "right", "other"), &compared)
			st.Equal(t, "listeners in a comparison", fmt.Sprint(compared.OnlyLeft), "[{{3}}]")
		}
	})
}

// Unlike a long poll, a connection keeps listening while it is outdated.
func TestEveryNodeListsAnOutdatedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publishOne(t, l.Nodes[0], "a")
		c := dial(t, l, l.Nodes[1], "config")
		defer c.close()
		c.mustRequest("ConfigBatchListenRequest", `{"configListenContexts":[{"dataId":"a","group":"G","md5":"`+md5OfOne+`"}]}`)
		send(t, l.Nodes[0], "POST /v1/cs/configs?group=G&content=2&dataId=a")
		for _, m := range l.Nodes {
			_, body := m.Get("/v1/cs/configs/listener", query("dataId", "a", "group", "G"))
			expectPhrases(t, body, md5OfOne)
		}
	})
}

func TestDrainCountsASubscriberOfSeveralNodesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, a, _, _ := startNodes(t, 3)
		registerHTTP(t, a, "", "web", leavingIP, stayingIP)
		for _, m := range l.Nodes {
			subscribeOverHTTP(t, m, "10.9.0.1", "web") // it acknowledges no push
		}
		expectPhrases(t, (<-startDrain(t, a, "", "grace=1&timeout=5")).body, "subscriptions without an acknowledgment: 1")
	})
}

// A 1.x client subscribes on one node and then stops polling. All nodes restart within its idle timeout.
func TestUDPSubscriptionSurvivesRollingRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		send(t, l.Nodes[0], "POST /v1/ns/instance?serviceName=s&ip=10.9.0.1&port=80&ephemeral=false")
		subscribeOverHTTP(t, l.Nodes[0], "10.9.0.2", "s")
		for _, m := range l.Nodes {
			m.Stop()
			m.Start()
			m.Ready()
			time.Sleep(2 * time.Second)
			st.Equal(t, "subscribers after a restart", tilesOf(t, m, "public").Subscribers, 1)
		}
		time.Sleep(40 * time.Second)
		st.Equal(t, "subscribers after the idle timeout", tilesOf(t, l.Nodes[0], "public").Subscribers, 0)
	})
}
