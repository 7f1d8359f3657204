package nodetest_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

const consolePath = "/v3/console/ext"

func getConsole(t *testing.T, m *nodetest.Member, path string, query url.Values, out any) {
	t.Helper()
	status, body := m.Get(consolePath+path, query)
	response := struct{ Data any }{out}
	if err := json.Unmarshal([]byte(body), &response); err != nil || status != http.StatusOK {
		t.Fatalf("%s of %s: %d %s", path, m.Addr(), status, body)
	}
}

func query(pairs ...string) url.Values {
	v := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		v.Set(pairs[i], pairs[i+1])
	}
	return v
}

type nodeStatuses []struct {
	Address string
	OK      bool
	Error   string
}

// unresponsive returns the address and error of each node that did not respond.
func (n nodeStatuses) unresponsive() (out []string) {
	for _, x := range n {
		if !x.OK {
			out = append(out, x.Address+": "+x.Error)
		}
	}
	return out
}

type listenerPage struct {
	TotalCount int
	PageItems  []struct{ DataID, IP, Node, State string }
	Nodes      nodeStatuses
}

// startLongPoll starts a long poll on m for a config with the given MD5, from a client at ip. It
// returns once the poll is waiting.
func startLongPoll(t *testing.T, m *nodetest.Member, ip, dataID, md5 string) {
	t.Helper()
	form := query("Listening-Configs", dataID+"\x02G\x02"+md5+"\x02"+"\x01")
	go func() { // exits when the poll returns
		m.Call(http.MethodPost, "/v1/cs/configs/listener", form, "Long-Pulling-Timeout", "30000", "X-Forwarded-For", ip, "User-Agent", "Nacos-Java-Client:v1.4.6")
	}()
	synctest.Wait()
}

func publishOne(t *testing.T, m *nodetest.Member, dataID string) {
	t.Helper()
	if status, body := m.Call(http.MethodPost, "/v1/cs/configs", query("dataId", dataID, "group", "G", "content", "1")); status != http.StatusOK {
		t.Fatal(status, body)
	}
}

// md5OfOne is the MD5 of the content "1".
const md5OfOne = "c4ca4238a0b923820dcc509a6f75849b"

// Every node's console lists the listeners of all nodes, each with the node that it is connected
// to.
func TestEveryNodeShowsAllListeners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publishOne(t, l.Nodes[0], "a")
		publishOne(t, l.Nodes[1], "b")
		l.Eventually(time.Minute, func() bool {
			status, _ := l.Nodes[2].Get("/v1/cs/configs", query("dataId", "b", "group", "G"))
			return status == http.StatusOK
		})
		startLongPoll(t, l.Nodes[0], "10.9.0.1", "a", md5OfOne)
		startLongPoll(t, l.Nodes[1], "10.9.0.2", "a", md5OfOne)
		startLongPoll(t, l.Nodes[2], "10.9.0.1", "b", md5OfOne)
		for _, m := range l.Nodes {
			seen := listenerPage{}
			getConsole(t, m, "/listeners", query("namespaceId", "public"), &seen)
			want := listenerPage{TotalCount: 3, Nodes: seen.Nodes, PageItems: []struct{ DataID, IP, Node, State string }{
				{"a", "10.9.0.1", l.Nodes[0].Addr(), "current"},
				{"b", "10.9.0.1", l.Nodes[2].Addr(), "current"},
				{"a", "10.9.0.2", l.Nodes[1].Addr(), "current"},
			}}
			if d := cmp.Diff(want, seen); d != "" || len(seen.Nodes.unresponsive()) != 0 || len(seen.Nodes) != 3 {
				t.Errorf("listeners on %s, %+v: -want +got\n%s", m.Addr(), seen.Nodes, d)
			}
			second := listenerPage{}
			getConsole(t, m, "/listeners", query("namespaceId", "public", "pageNo", "2", "pageSize", "2"), &second)
			if second.TotalCount != 3 || len(second.PageItems) != 1 || second.PageItems[0].IP != "10.9.0.2" {
				t.Errorf("the second page on %s: %+v", m.Addr(), second)
			}
			configs := struct {
				PageItems []struct {
					DataID    string
					Listeners int
				}
			}{}
			getConsole(t, m, "/configs", query("namespaceId", "public", "sort", "listeners", "order", "desc"), &configs)
			if len(configs.PageItems) != 2 || configs.PageItems[0].DataID != "a" || configs.PageItems[0].Listeners != 2 || configs.PageItems[1].Listeners != 1 {
				t.Errorf("configs on %s: %+v", m.Addr(), configs.PageItems)
			}
			getConsole(t, m, "/configs", query("namespaceId", "public"), &configs)
			if configs.PageItems[0].Listeners != 2 {
				t.Errorf("configs on %s: %+v", m.Addr(), configs.PageItems)
			}
			view := struct {
				Tiles struct {
					Listeners struct{ Clients, Configs int }
				}
				Nodes nodeStatuses
			}{}
			getConsole(t, m, "/overview", nil, &view)
			if n := view.Tiles.Listeners; n.Clients != 3 || n.Configs != 2 || len(view.Nodes) != 3 {
				t.Errorf("overview on %s: %+v", m.Addr(), view)
			}
			checkNacosListeners(t, m)
		}
	})
}

// checkNacosListeners checks the listener endpoints that the Nacos consoles use.
func checkNacosListeners(t *testing.T, m *nodetest.Member) {
	t.Helper()
	for _, c := range []struct {
		path string
		ask  url.Values
		want string
	}{
		{"/v1/cs/configs/listener", query("dataId", "a", "group", "G"), `{"collectStatus":200,"lisentersGroupkeyStatus":{"10.9.0.1":"` + md5OfOne + `","10.9.0.2":"` + md5OfOne + `"}}`},
		{"/v1/cs/listener", query("ip", "10.9.0.1", "tenant", "elsewhere"), `{"collectStatus":200,"lisentersGroupkeyStatus":{"a+G":"` + md5OfOne + `","b+G":"` + md5OfOne + `"}}`},
		{"/v1/cs/listener", query("ip", "10.9.0.1"), `{"collectStatus":200,"lisentersGroupkeyStatus":{"a+G":"` + md5OfOne + `","b+G":"` + md5OfOne + `"}}`},
	} {
		status, body := m.Get(c.path, c.ask)
		if status != http.StatusOK || body != c.want {
			t.Errorf("%s on %s: %d %s", c.path, m.Addr(), status, body)
		}
	}
}

type clientPage struct {
	TotalCount int
	PageItems  []struct{ ClientID, Node, Agent string }
	Nodes      nodeStatuses
}

// Every node lists each client once: a provider under its owner, and a subscriber under the node
// where it subscribed.
func TestEveryNodeShowsAllClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		for i, ip := range []string{"10.9.0.1", "10.9.0.2", "10.9.0.3", "10.9.0.4"} {
			m := l.Nodes[i%3]
			if status, body := m.Call(http.MethodPost, "/v1/ns/instance", query("serviceName", "s", "ip", ip, "port", "80")); status != http.StatusOK {
				t.Fatal(status, body)
			}
		}
		status, body := l.Nodes[1].Get("/v1/ns/instance/list", query("serviceName", "s", "udpPort", "4000", "clientIP", "10.9.1.1", "app", "shop"), "User-Agent", "Nacos-Java-Client:v1.4.6", "X-Forwarded-For", "10.9.1.1")
		if status != http.StatusOK {
			t.Fatal(status, body)
		}
		subscriber := "10.9.1.1:4000#true"
		for _, m := range l.Nodes {
			l.Eventually(10*time.Second, func() bool {
				seen := clientPage{}
				getConsole(t, m, "/clients", nil, &seen)
				return seen.TotalCount == 5 && len(seen.PageItems) == 5
			})
			seen := clientPage{}
			getConsole(t, m, "/clients", query("q", "10.9.1.1"), &seen)
			if seen.TotalCount != 1 || seen.PageItems[0].Node != l.Nodes[1].Addr() || seen.PageItems[0].ClientID != subscriber {
				t.Errorf("clients on %s: %+v", m.Addr(), seen)
			}
			one := struct {
				Subscribed []struct{ ServiceName string }
				Node       string
				Nodes      nodeStatuses
			}{}
			getConsole(t, m, "/client", query("clientId", subscriber), &one)
			if len(one.Subscribed) != 1 || one.Node != l.Nodes[1].Addr() || len(one.Nodes) != 3 {
				t.Errorf("the subscriber on %s: %+v", m.Addr(), one)
			}
			view := struct {
				Tiles struct{ Clients, Subscribers int }
			}{}
			getConsole(t, m, "/overview", nil, &view)
			drawn := struct {
				Edges    []struct{ From, To string }
				Answered nodeStatuses
			}{}
			getConsole(t, m, "/topology", nil, &drawn)
			if len(drawn.Edges) != 1 || drawn.Edges[0].From != "application:shop" || drawn.Edges[0].To != "service:DEFAULT_GROUP@@s" || len(drawn.Answered) != 3 {
				t.Errorf("the topology on %s: %+v", m.Addr(), drawn)
			}
			if view.Tiles.Subscribers != 1 || view.Tiles.Clients < 4 {
				t.Errorf("overview on %s: %+v", m.Addr(), view)
			}
		}
	})
}

// Every node lists the instance events of the whole cluster, each exactly once.
func TestEveryNodeShowsAllInstanceEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		for i, ip := range []string{"10.9.0.1", "10.9.0.2", "10.9.0.3", "10.9.0.4"} {
			m := l.Nodes[i%3]
			if status, body := m.Call(http.MethodPost, "/v1/ns/instance", query("serviceName", "s", "ip", ip, "port", "80")); status != http.StatusOK {
				t.Fatal(status, body)
			}
			if status, body := m.Call(http.MethodPost, "/v1/ns/instance", query("serviceName", "kept", "ip", ip, "port", "80", "ephemeral", "false")); status != http.StatusOK {
				t.Fatal(status, body)
			}
		}
		type activity struct {
			Items []struct{ Kind, IP string }
			Nodes nodeStatuses
		}
		at := func(m *nodetest.Member, name string) (a activity, kinds map[string]int) {
			getConsole(t, m, "/services/activity", query("serviceName", name), &a)
			kinds = map[string]int{}
			for _, h := range a.Items {
				kinds[h.Kind]++
			}
			return a, kinds
		}
		for _, m := range l.Nodes {
			for _, name := range []string{"s", "kept"} {
				if a, kinds := at(m, name); len(a.Nodes) != 3 || len(a.Nodes.unresponsive()) != 0 || kinds["registered"] != 4 || len(a.Items) != 4 {
					t.Errorf("%s on %s: %+v", name, m.Addr(), a)
				}
			}
		}
		<-time.After(40 * time.Second) // without heartbeats
		synctest.Wait()
		for _, m := range l.Nodes {
			if a, kinds := at(m, "s"); kinds["unhealthy"] != 4 || kinds["expired"] != 4 || len(a.Items) != 12 {
				t.Errorf("after silence on %s: %+v", m.Addr(), a)
			}
		}
	})
}

// An unresponsive node delays console responses by no more than the peer timeout, and the responses
// name it.
func TestConsoleReportsUnresponsiveNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publishOne(t, l.Nodes[0], "a")
		startLongPoll(t, l.Nodes[0], "10.9.0.1", "a", md5OfOne)
		startLongPoll(t, l.Nodes[2], "10.9.0.3", "a", md5OfOne)
		lost := l.Nodes[2]
		l.Net.Isolate(lost.PeerAddr(), l.Nodes[0].PeerAddr(), l.Nodes[1].PeerAddr())
		for range 15 { // before and after the node is marked as down
			began := time.Now()
			seen := listenerPage{}
			getConsole(t, l.Nodes[1], "/listeners", nil, &seen)
			if took := time.Since(began); took > 1500*time.Millisecond {
				t.Errorf("the answer took %v", took)
			}
			if silent := seen.Nodes.unresponsive(); seen.TotalCount != 1 || len(silent) != 1 || (silent[0] != lost.Addr()+": node did not respond" && silent[0] != lost.Addr()+": node is down") {
				t.Fatalf("%+v", seen)
			}
			<-time.After(time.Second)
		}
		clients := clientPage{}
		getConsole(t, l.Nodes[0], "/clients", nil, &clients)
		if silent := clients.Nodes.unresponsive(); len(silent) != 1 || silent[0] != lost.Addr()+": node is down" {
			t.Errorf("%+v", clients)
		}
		if status, body := l.Nodes[1].Get("/v1/cs/configs/listener", query("dataId", "a", "group", "G")); status != http.StatusOK || body != `{"collectStatus":200,"lisentersGroupkeyStatus":{"10.9.0.1":"`+md5OfOne+`"}}` {
			t.Error(status, body)
		}
	})
}

// A repush reaches a listener on any node, and a rollout preview evaluates its rule against the
// clients of all nodes.
func TestRepushReachesAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		publishOne(t, l.Nodes[0], "a")
		for _, m := range l.Nodes[1:] {
			l.Eventually(time.Minute, func() bool {
				status, _ := m.Get("/v1/cs/configs", query("dataId", "a", "group", "G"))
				return status == http.StatusOK
			})
		}
		responses := make(chan string, 2)
		for i, ip := range []string{"10.9.0.1", "10.9.0.2"} {
			go func() {
				_, body := l.Nodes[i].Call(http.MethodPost, "/v1/cs/configs/listener", query("Listening-Configs", "a\x02G\x02"+md5OfOne+"\x02"+"\x01"), "Long-Pulling-Timeout", "30000", "X-Forwarded-For", ip)
				responses <- body
			}()
		}
		synctest.Wait()
		last := l.Nodes[2]
		ask := func(path string, form url.Values, out any) {
			t.Helper()
			form.Set("namespaceId", "public")
			form.Set("groupName", "G")
			form.Set("dataId", "a")
			status, body := last.Call(http.MethodPost, consolePath+path, form, "X-Console", "1")
			if err := json.Unmarshal([]byte(body), &struct{ Data any }{out}); err != nil || status != http.StatusOK {
				t.Fatalf("%s: %d %s", path, status, body)
			}
		}
		var preview struct {
			Matched      []struct{ IP, Node string }
			Count, Total int
			Nodes        nodeStatuses
		}
		ask("/config/gray/preview", query("kind", "ip", "betaIps", "10.9.0.2,10.9.0.3"), &preview)
		if preview.Total != 2 || preview.Count != 1 || preview.Matched[0].IP != "10.9.0.2" || preview.Matched[0].Node != l.Nodes[1].Addr() || len(preview.Nodes) != 3 || len(preview.Nodes.unresponsive()) != 0 {
			t.Errorf("preview: %+v", preview)
		}
		var seen struct {
			Clients []struct{ Address, Node, Transport string }
		}
		getConsole(t, last, "/config/convergence", query("namespaceId", "public", "groupName", "G", "dataId", "a"), &seen)
		if len(seen.Clients) != 2 {
			t.Fatalf("who listens: %+v", seen)
		}
		var done struct {
			Told    int
			Results []struct{ Address, Node, Result string }
			Nodes   nodeStatuses
		}
		ask("/config/repush", query("connections", seen.Clients[0].Address+","+seen.Clients[1].Address), &done)
		if done.Told != 2 || len(done.Results) != 2 || len(done.Nodes.unresponsive()) != 0 {
			t.Errorf("repush: %+v", done)
		}
		for range 2 {
			if body := <-responses; body != "a%02G%01\n" {
				t.Errorf("a client receives %q", body)
			}
		}
		s := dial(t, l, l.Nodes[1], "config")
		defer s.close()
		s.mustRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"dataId":"a","group":"G","tenant":"","md5":"`+md5OfOne+`"}]}`)
		getConsole(t, last, "/config/convergence", query("namespaceId", "public", "groupName", "G", "dataId", "a"), &seen)
		for _, c := range seen.Clients {
			if c.Transport == "grpc" {
				ask("/config/repush", query("connections", c.Address), &done)
			}
		}
		if p := s.nextPush(); p.Type != "ConfigChangeNotifyRequest" || done.Told != 1 || done.Results[0].Result != "told" {
			t.Errorf("over gRPC: %s %s, %+v", p.Type, p.Body, done)
		}
		ask("/config/repush", query("connections", "192.0.2.99:1"), &done)
		if done.Told != 0 || len(done.Results) != 1 || done.Results[0].Result != "absent" {
			t.Errorf("who does not listen: %+v", done)
		}
	})
}
