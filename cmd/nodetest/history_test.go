package nodetest_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// callAs sends a request such as "PUT /v1/ns/instance?ip=…" with an access token.
func callAs(t *testing.T, m *nodetest.Member, token, line string) (int, string) {
	t.Helper()
	method, target, _ := strings.Cut(line, " ")
	path, query, _ := strings.Cut(target, "?")
	values, err := url.ParseQuery(query)
	st.Must(t, err)
	return m.Call(method, path, values, "accessToken", token, "X-Console", "1")
}

func sendAs(t *testing.T, m *nodetest.Member, token string, lines ...string) (body string) {
	t.Helper()
	for _, line := range lines {
		var status int
		status, body = callAs(t, m, token, line)
		if status != http.StatusOK {
			t.Fatalf("%s at %s: %d %s", line, m.Addr(), status, body)
		}
	}
	return body
}

func asJSON(t *testing.T, events []*changes.Event) string {
	t.Helper()
	b, err := json.Marshal(events)
	st.Must(t, err)
	return string(b)
}

// historyOf returns the events of one kind, and checks that all running nodes list the same.
func historyOf(t *testing.T, l *nodetest.Lab, token, kind string) (events []*changes.Event) {
	t.Helper()
	first := true
	for _, m := range l.Nodes {
		if m.Node == nil {
			continue
		}
		var page struct{ Data changes.Page }
		st.Must(t, json.Unmarshal([]byte(sendAs(t, m, token, "GET /v3/console/ext/timeline?kinds="+url.QueryEscape(kind))), &page))
		if !first {
			st.Equal(t, kind+" events at "+m.Addr(), asJSON(t, page.Data.Items), asJSON(t, events))
		}
		events, first = page.Data.Items, false
	}
	return events
}

func TestUnconfirmedWriteHasOneEvent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		const split, orders = "/v3/admin/governance/split?serviceName=orders", "POST /v1/ns/instance?serviceName=orders&port=80&ephemeral=false"
		at := waitForLeader(t, l)
		old, survivor := l.Nodes[at], l.Nodes[(at+1)%3]
		sendAs(t, old, admin, "PUT /v1/ns/operator/switches?entry=check&value=false",
			orders+"&ip=127.0.0.7&metadata=version=1", orders+"&ip=127.0.0.8&metadata=version=2")
		hasRollout := func(m *nodetest.Member) bool {
			_, body := callAs(t, m, admin, "GET /v3/admin/governance/record?kind=split&serviceName=orders")
			return strings.Contains(body, `"share":10`)
		}
		l.Net.Delay(old.PeerAddr(), survivor.PeerAddr(), 100*time.Millisecond) // the leader dies before its response arrives
		status := make(chan int)
		go func() {
			code, _ := callAs(t, survivor, admin, "PUT "+split+"&instances=version=2&share=10")
			status <- code
		}()
		l.Eventually(time.Minute, func() bool { return hasRollout(old) })
		isolate(l, old)
		st.Equal(t, "status", <-status, http.StatusServiceUnavailable)
		old.Stop()
		l.Eventually(time.Minute, func() bool { return hasRollout(survivor) })

		events := historyOf(t, l, admin, "split")
		st.Equal(t, "events", st.Join(events, func(e *changes.Event) string { return e.User + " " + e.Action + " at " + e.Node }), "nacos create at "+survivor.Addr())
		l.Net.HealAll()
		old.Start()
		l.Ready()
		st.Equal(t, "events after the old leader has returned", asJSON(t, historyOf(t, l, admin, "split")), asJSON(t, events))
		sendAs(t, survivor, admin, "POST /v3/console/ext/timeline/undo?ids="+events[0].ID)
		st.Equal(t, "the split after the undo", hasRollout(survivor), false)
	})
}

// The node that receives a change fails before any other node can fetch the event from it.
func TestEveryNodeRecordsTheChangesThatItApplies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		at := waitForLeader(t, l)
		m, other := l.Nodes[(at+1)%3], l.Nodes[at]
		const db = "?serviceName=db&ip=127.0.0.8&port=80&ephemeral=false"
		const checker = "PUT /v1/ns/cluster?serviceName=db&clusterName=DEFAULT&useInstancePort4Check=true&healthChecker=%7B%22type%22:%22NONE%22%7D&checkPort="
		sendAs(t, other, admin, "POST /v1/ns/instance"+db, checker+"1", "POST /v1/cs/configs?group=G&dataId=app&content=1", "POST /v1/auth/users?username=bob&password=the-one-of-bob")
		writes := []struct{ kind, call string }{
			{"instance", "PUT /v1/ns/instance" + db + "&weight=3"},
			{"cluster", checker + "2"},
			{"service", "PUT /v1/ns/service?serviceName=db&protectThreshold=0.5"},
			{"switch", "PUT /v1/ns/operator/switches?entry=pushEnabled&value=false"},
			{"description", "PUT /v3/admin/cs/config/metadata?groupName=G&dataId=app&desc=new"},
			{"namespace", "POST /v3/admin/core/namespace?namespaceId=hall&namespaceName=hall"},
			{"zone", "POST /v3/admin/dns/zone?zone=corp.example"},
			{"role", "POST /v1/auth/roles?role=team&username=bob"},
			{"change set", "POST /v3/console/ext/config/apply?content=" + url.QueryEscape(
				`[{"groupName":"G","dataId":"a","expect":"any","content":"1"},{"groupName":"G","dataId":"b","expect":"any","content":"1"}]`)},
		}
		time.Sleep(time.Second) // events of different nodes in one millisecond have no defined order
		known := map[string]int{}
		for _, c := range writes {
			known[c.kind] = len(historyOf(t, l, admin, c.kind))
		}
		for _, c := range writes {
			sendAs(t, m, admin, c.call)
		}
		m.Crash()
		time.Sleep(10 * time.Second)
		for _, c := range writes {
			events := historyOf(t, l, admin, c.kind)
			if len(events) != known[c.kind]+1 || events[0].User != "nacos" || events[0].Node != m.Addr() {
				t.Fatalf("%s has the events %s", c.call, st.Join(events, func(e *changes.Event) string { return e.Call }))
			}
			sendAs(t, other, admin, "POST /v3/console/ext/timeline/undo?ids="+events[0].ID)
		}
	})
}
