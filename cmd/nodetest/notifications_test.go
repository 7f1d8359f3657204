package nodetest_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const saveReceiver = "PUT /v3/admin/governance/alarm/receiver?type=webhook&name="

type notification struct {
	Text    string
	Alarms  []alarm.View
	Changes []alarm.Change
	body    string
}

// webhooks records notifications by URL path. Create it outside the synctest bubble.
type webhooks struct {
	url string

	mu       sync.Mutex // guards the following fields
	received map[string][]notification
	failing  string
}

func newWebhooks(t *testing.T) *webhooks {
	t.Helper()
	h := &webhooks{received: map[string][]notification{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		n, name := notification{body: string(body)}, r.URL.Path[1:]
		h.mu.Lock()
		defer h.mu.Unlock()
		if json.Unmarshal(body, &n) != nil || name == h.failing {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		h.received[name] = append(h.received[name], n)
	}))
	t.Cleanup(server.Close)
	h.url = server.URL
	return h
}

// receiver returns the request that creates a receiver.
func (w *webhooks) receiver(name, params string) string {
	return saveReceiver + name + "&secretUrl=" + w.url + "/" + name + "&" + params
}

func (w *webhooks) fail(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failing = name
}

func (w *webhooks) take(name string) []notification {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.received[name]
	delete(w.received, name)
	return all
}

// summaries returns the changes of each notification as one string.
func summaries(all []notification) (out []string) {
	for _, n := range all {
		var lines []string
		for i := range n.Changes {
			lines = append(lines, n.Changes[i].Summary)
		}
		out = append(out, strings.Join(lines, "\n"))
	}
	return out
}

func TestChangeNotificationsSurviveLeaderChangeAndRestart(t *testing.T) {
	t.Parallel()
	hooks := newWebhooks(t)
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		first := waitForLeader(t, l)
		m := l.Nodes[(first+1)%3]
		sendAs(t, m, admin, "POST /v1/cs/configs?group=G&dataId=earlier&content=1", "PUT /v3/admin/governance/card?serviceName=earlier&owner=ann",
			hooks.receiver("ops", "changes=configs,services&alarms=false"), hooks.receiver("broken", "changes=configs,services&alarms=false"))
		hooks.fail("broken")
		want := map[string]int{}
		for i := range 40 {
			name := fmt.Sprint("n", i)
			sendAs(t, m, admin, "POST /v1/cs/configs?group=G&content=1&dataId="+name, "PUT /v3/admin/governance/card?owner=ann&serviceName="+name)
			want["config "+name], want["card "+name] = 1, 1
			time.Sleep(time.Second)
			if i == 35 {
				l.Nodes[first].Crash()
				l.Eventually(time.Minute, func() bool {
					status, _ := callAs(t, m, admin, "POST /v1/auth/roles?username=nacos&role=probe"+strconv.FormatInt(time.Now().UnixMilli(), 10))
					return status == http.StatusOK
				})
			}
		}
		check := func(receiver string, maxCount int) {
			t.Helper()
			all, got := hooks.take(receiver), map[string]int{}
			for _, n := range all {
				for _, c := range n.Changes {
					got[c.Subjects[0].Kind+" "+c.Subjects[0].Name]++
				}
			}
			st.Equal(t, "changes sent to "+receiver, got, want)
			st.Equal(t, fmt.Sprint(len(all), " notifications are few enough"), len(all) <= maxCount, true)
		}
		time.Sleep(15 * time.Second)
		check("ops", 3)

		for _, n := range l.Nodes {
			n.Stop()
		}
		hooks.fail("")
		for _, n := range l.Nodes {
			n.Start()
		}
		l.Ready()
		time.Sleep(15 * time.Second)
		check("broken", 1)
		st.Equal(t, "notifications repeated after the restart", len(hooks.take("ops")), 0)
		st.Equal(t, "positions in the change history", len(historyOf(t, l, admin, "receiver position")), 0)
	})
}

func TestChangeNotificationContent(t *testing.T) {
	t.Parallel()
	hooks := newWebhooks(t)
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		m.Tune(func(s *settings.Settings) { s.Auth.Enabled, s.Auth.AdminPassword = settings.Yes, "the-first-one" })
		m.Start()
		l.Ready()
		admin := login(t, m, "nacos", "the-first-one")
		const (
			secret    = "password%3Dhunter2"
			publish   = "POST /v1/cs/configs?group=G&content=" + secret + "&dataId="
			ext       = "POST /v3/console/ext/config/"
			instance  = "POST /v1/ns/instance?serviceName=pay&port=80&ephemeral=false&ip=127.0.0."
			configA   = "?groupName=G&dataId=a&expect=any"
			inPublic  = " in namespace public"
			bobsLogin = "the-one-of-bob"
		)
		sendAs(t, m, admin, "PUT /v1/ns/operator/switches?entry=check&value=false", instance+"7&metadata=version=1", instance+"8&metadata=version=2",
			"POST /v1/auth/users?username=bob&password="+bobsLogin, "POST /v1/auth/roles?role=team&username=bob",
			"POST /v1/auth/permissions?role=team&resource=:G:config/a&action=r", "POST /v1/auth/permissions?role=team&resource=console/alarms&action=rw",
			hooks.receiver("team", "changes=configs,access&teams=team&language=zh&alarms=false"), hooks.receiver("prod", "changes=configs&namespaces=prod"),
			hooks.receiver("pager", "conditions=rollout_stopped"), hooks.receiver("ops", "changes=configs,instances,traffic,access&alarms=false"),
			saveReceiver+"ops") // an older client omits the subscription
		expect := func(want ...string) notification {
			t.Helper()
			time.Sleep(15 * time.Second)
			all := hooks.take("ops")
			st.Equal(t, "notifications", summaries(all), []string{strings.Join(want, "\n")})
			if t.Failed() {
				t.FailNow()
			}
			st.Equal(t, "a secret is in "+all[0].body, strings.Contains(all[0].body, "hunter2"), false)
			return all[0]
		}

		sendAs(t, m, admin, publish+"a", publish+"b", publish+"c")
		n := expect("nacos created config G/a"+inPublic, "nacos created config G/b"+inPublic, "nacos created config G/c"+inPublic)
		st.Equal(t, "link", strings.Contains(n.Changes[0].Link, "/#/changes?") && strings.Contains(n.Changes[0].Link, "open="+n.Changes[0].ID), true)
		st.Equal(t, "a team gets only what it can read", summaries(hooks.take("team")), []string{"nacos 创建了配置 G/a，命名空间：public"})

		sendAs(t, m, admin, ext+"publish"+configA+"&betaIps=127.0.0.7&content=2"+secret+"&note="+url.QueryEscape("try {what}"))
		expect("nacos started a rollout of config G/a (beta)" + inPublic + ". Note: try {what}")
		sendAs(t, m, admin, ext+"gray/promote"+configA+"&name=beta")
		expect("nacos promoted the rollout of config G/a" + inPublic)

		var list struct{ PageItems []struct{ ID json.Number } }
		st.Must(t, json.Unmarshal([]byte(sendAs(t, m, admin, "GET /v1/cs/configs?search=accurate&group=G&dataId=&pageNo=1&pageSize=9")), &list))
		ids := strings.ReplaceAll(st.Join(list.PageItems, func(x struct{ ID json.Number }) string { return x.ID.String() }), " ", "")
		sendAs(t, m, admin, "DELETE /v1/cs/configs?delType=ids&ids="+ids)
		expect("nacos deleted 3 configs (G/a, G/b, G/c)" + inPublic)

		var deletions []string
		for _, e := range historyOf(t, l, admin, "config")[:3] {
			deletions = append(deletions, e.ID)
		}
		sendAs(t, m, admin, "POST /v3/console/ext/timeline/undo?ids="+strings.Join(deletions, ","))
		time.Sleep(15 * time.Second)
		undone := hooks.take("ops")
		st.Equal(t, "a change set is one change", st.Join(undone, func(n notification) string {
			return st.Join(n.Changes, func(c alarm.Change) string { return fmt.Sprint(c.Action, " ", c.Count) })
		}), "undo 3")

		sendAs(t, m, admin, "PUT /v1/auth/users?username=bob&newPassword=hunter2-of-bob")
		expect("nacos updated the password of bob")
		status, _ := callAs(t, m, login(t, m, "bob", "hunter2-of-bob"), hooks.receiver("ops", ""))
		st.Equal(t, "status when a non-administrator redirects a subscription", status, http.StatusForbidden)
		for _, params := range []string{"changes=logins", "changes=&alarms=false", "alarms=maybe"} {
			status, _ = callAs(t, m, admin, hooks.receiver("ops", params))
			st.Equal(t, "status for "+params, status, http.StatusBadRequest)
		}

		sendAs(t, m, admin, "PUT /v3/admin/governance/split?serviceName=pay&instances=version=2&share=10&guard=back")
		expect("nacos started a rollout of service pay (10% of traffic)" + inPublic)
		sendAs(t, m, admin, instance+"8&metadata=version=2&healthy=false")
		time.Sleep(45 * time.Second)
		st.Equal(t, "alarms without a subscription", st.Join(hooks.take("pager"), func(n notification) string { return n.Alarms[0].Summary }),
			"The guard rolled back the rollout of public/pay to version=2 at 10%, because the new version's instances failed")
		sendAs(t, m, admin, "DELETE /v3/admin/governance/split?serviceName=pay&force=true")
		l.Eventually(15*time.Second, func() bool { return !isFiring(t, m, admin, alarm.RolloutStopped) })
		st.Equal(t, "notifications for another namespace", len(hooks.take("prod")), 0)
	})
}

func isFiring(t *testing.T, m *nodetest.Member, token, condition string) bool {
	t.Helper()
	return strings.Contains(sendAs(t, m, token, "GET /v3/admin/governance/alarm/list"), `"`+condition+`"`)
}
