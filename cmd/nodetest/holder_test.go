package nodetest_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/base/audit"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// callerAddress is the address from which httptest requests come.
const callerAddress = "192.0.2.1"

// callConsole sends a request to a console endpoint, and decodes the data of its response into out.
func callConsole(t *testing.T, m *nodetest.Member, method, path string, form url.Values, out any, header ...string) {
	t.Helper()
	status, body := m.Call(method, consolePath+path, form, append([]string{"X-Console", "1"}, header...)...)
	response := struct{ Data any }{out}
	if err := json.Unmarshal([]byte(body), &response); err != nil || status != http.StatusOK {
		t.Fatalf("%s %s on %s: %d %s", method, path, m.Addr(), status, body)
	}
}

// planDeletion publishes a config, and plans its deletion on m. It returns the path of the plan.
func planDeletion(t *testing.T, m *nodetest.Member, dataID string, header ...string) string {
	t.Helper()
	if status, body := m.Call(http.MethodPost, "/v1/cs/configs", query("dataId", dataID, "group", "G", "content", "1"), header...); status != http.StatusOK {
		t.Fatal(status, body)
	}
	var p bulkPlan
	callConsole(t, m, http.MethodPost, "/bulk/plan", query("action", "config.delete", "selection", `[{"groupName":"G","dataId":"`+dataID+`"}]`), &p, header...)
	return "/bulk/" + p.PlanID
}

// auditOf returns the user, address and outcome of each request for path in the audit log of m. It
// omits the records of a bulk plan's items.
func auditOf(t *testing.T, m *nodetest.Member, path string, header ...string) string {
	t.Helper()
	status, body := m.Get("/v1/auth/audit", nil, header...)
	var response struct{ Data []audit.Record }
	if err := json.Unmarshal([]byte(body), &response); err != nil || status != http.StatusOK {
		t.Fatal(status, body)
	}
	var found []string
	for _, r := range response.Data {
		if r.Path == "/nacos"+path && r.Params["dataId"] == "" {
			found = append(found, r.User+"@"+r.Address+" "+r.Outcome)
		}
	}
	return strings.Join(found, ", ")
}

func TestBulkPlanFollowsItsUserAcrossNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		n := l.Nodes
		post(t, n[0], "/v1/auth/users", admin, query("username", "ann", "password", "of-ann"))
		expectResponse(t, n[0], "POST "+consolePath+"/user/admin?username=ann", "status 200", "accessToken", admin)
		ann, browser := login(t, n[0], "ann", "of-ann"), loginToConsole(t, n[2])
		path := planDeletion(t, n[0], "a", "accessToken", admin)
		plan := consolePath + path
		for _, m := range n {
			expectResponse(t, m, "GET "+plan, `"state":"planned"`, browser...)
			expectResponse(t, m, "POST "+plan+"/apply/dry-run", `"effects"`, browser...)
			expectResponse(t, m, "GET "+plan, "status 404", "accessToken", ann)
		}
		expectResponse(t, n[2], "POST "+plan+"/apply", "status 404", "accessToken", ann)

		forged := []string{
			"Pharos-Relayed-Conn", "remote=127.0.0.1:1&host=localhost&proto=HTTP/1.1",
			"Pharos-Forwarded-Caller", "bmFjb3M=", "Pharos-Forwarded-Remote", "127.0.0.1:1",
		}
		expectResponse(t, n[2], "POST "+plan+"/apply", "status 401", forged...)
		expectResponse(t, n[1], "POST "+plan+"/apply", `"done":1`, append(forged, "accessToken", admin)...)
		st.Equal(t, "audit of the holder", auditOf(t, n[0], plan+"/apply", "accessToken", admin), "nacos@"+callerAddress+" done")
		st.Equal(t, "audit of the first node", auditOf(t, n[1], plan+"/apply", "accessToken", admin), "")

		var undo bulkPlan
		callConsole(t, n[2], http.MethodPost, path+"/undo-plan", nil, &undo, browser...)
		callConsole(t, n[1], http.MethodPost, "/bulk/"+undo.PlanID+"/apply", nil, &undo, browser...)
		st.Equal(t, "restored configs", undo.Outcomes["done"], 1)

		var request struct{ Author, Note string }
		path = planDeletion(t, n[0], "b", "accessToken", admin)
		callConsole(t, n[1], http.MethodPost, path+"/apply/propose", query("note", "unused"), &request, browser...)
		st.Equal(t, "change request", request.Author+": "+request.Note, "nacos: unused")
	})
}

func TestRelayedWriteIsNotResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		leader := waitForLeader(t, l)
		holder, first := l.Nodes[leader], l.Nodes[(leader+1)%3]
		plan := consolePath + planDeletion(t, holder, "a")
		l.Net.Delay(holder.PeerAddr(), first.PeerAddr(), 200*time.Millisecond)
		var request sync.WaitGroup
		request.Go(func() { expectResponse(t, first, "POST "+plan+"/apply", `"key":"relay_unconfirmed"`) })
		l.Eventually(time.Minute, func() bool { return auditOf(t, holder, plan+"/apply") != "" })
		l.Net.Reset(holder.PeerAddr(), first.PeerAddr()) // the response is still in transit
		request.Wait()
		l.Net.HealAll()
		time.Sleep(5 * time.Second) // until it has caught up, the first node relays the query for its audit log too
		st.Equal(t, "audit of the holder", auditOf(t, holder, plan+"/apply"), "@"+callerAddress+" done")
		st.Equal(t, "audit of the first node", auditOf(t, first, plan+"/apply"), "")
	})
}

func TestUnreachableHolderIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		holder, first, other := l.Nodes[0], l.Nodes[1], l.Nodes[2]
		lost, reachable := planDeletion(t, holder, "a"), planDeletion(t, other, "b")
		backup := createBackup(t, holder)
		expectResponse(t, first, "GET "+consolePath+"/bulk/unknown", "status 404")
		expectResponse(t, first, "GET "+consolePath+"/backups/verify?backup=unknown.zip", "status 404")

		l.Net.Isolate(holder.PeerAddr(), first.PeerAddr(), other.PeerAddr())
		for _, path := range []string{lost, "/backups/verify?backup=" + backup, "/metrics?node=" + holder.Addr()} {
			expectResponse(t, first, "GET "+consolePath+path, `"key":"holder_unreachable","params":{"nodes":"`+holder.Addr()+`"}`)
		}
		expectResponse(t, first, "GET "+consolePath+reachable, "status 200")
		expectResponse(t, first, "GET "+consolePath+"/backups/verify?backup=../invalid", "status 400")
		list := listBackups(t, first)
		if missing := list.Nodes.unresponsive(); len(list.Backups) != 0 || len(missing) != 1 || !strings.HasPrefix(missing[0], holder.Addr()) {
			t.Errorf("list without the holder: %+v", list)
		}
		l.Net.HealAll()
	})
}

func TestChartsDescribeTheSelectedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		for _, m := range l.Nodes {
			for selected, want := range map[string]string{"": m.Addr(), "unknown:1": m.Addr(), l.Nodes[1].Addr(): l.Nodes[1].Addr()} {
				var got struct{ Node string }
				getConsole(t, m, "/metrics", query("node", selected), &got)
				st.Equal(t, "series of "+selected+" on "+m.Addr(), got.Node, want)
			}
		}
	})
}

func TestSetupCodeWorksOnEveryNode(t *testing.T) {
	logOf := func(m *nodetest.Member) string { return m.Dir() + ".log" }
	for _, path := range []string{"/v1/auth/users/admin", "/v3/auth/user/admin", consolePath + "/setup"} {
		synctest.Test(t, func(t *testing.T) {
			l := nodetest.New(t, 2)
			for _, m := range l.Nodes {
				f, err := os.Create(logOf(m))
				st.Must(t, err)
				t.Cleanup(func() { st.Must(t, f.Close()) })
				m.LogTo(f)
				m.Tune(func(s *settings.Settings) { s.Auth.Enabled = settings.Yes })
				m.Start()
			}
			l.Ready()
			readLog := func(m *nodetest.Member) string {
				text, err := os.ReadFile(logOf(m))
				st.Must(t, err)
				return string(text)
			}
			code := regexp.MustCompile(`code=(\S+)`).FindStringSubmatch(readLog(l.Nodes[0]))[1]
			first, request := l.Nodes[1], "POST "+path+"?password="+firstPassword+"&code="
			for _, wrong := range []string{"", "aaaa-aaaa-aaaa"} {
				expectResponse(t, first, request+wrong, "status 403", "Pharos-Relayed-Conn", "remote=127.0.0.1:1&host=localhost&proto=HTTP/1.1")
			}
			expectResponse(t, first, request+code, "status 403", "Sec-Fetch-Site", "cross-site")
			cookie := expectResponse(t, first, request+code, `"username":"nacos"`)
			if strings.HasSuffix(path, "/setup") {
				expectResponse(t, first, "GET "+consolePath+"/me", `"username":"nacos"`, "Cookie", cookie)
			}
			_, records := first.Get(consolePath+"/audit", nil, "accessToken", login(t, first, "nacos", firstPassword))
			if !strings.Contains(records, path) || strings.Contains(records+readLog(first), code) {
				t.Errorf("the setup is not audited, or the code %s has leaked: %s%s", code, records, readLog(first))
			}
		})
	}
}

// Until an administrator exists, only a caller on the server's machine may verify a backup.
func TestLocalCallerStaysLocalWhenRelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 2)
		l.Nodes[0].Tune(func(s *settings.Settings) { s.Auth.Mode = string(settings.AuthObserve) }) // only the holder checks its callers
		for _, m := range l.Nodes {
			m.Start()
		}
		l.Ready()
		call := func(m *nodetest.Member, method, path string, change func(*http.Request)) *httptest.ResponseRecorder {
			ctx := conn.WithOwner(t.Context(), conn.TrustedOwner)
			r, w := httptest.NewRequestWithContext(ctx, method, "http://localhost/nacos"+consolePath+path, nil), httptest.NewRecorder()
			r.RemoteAddr = "127.0.0.1:1"
			r.Header.Set("X-Console", "1")
			change(r)
			m.Handler().ServeHTTP(w, r)
			return w
		}
		direct := func(*http.Request) {}
		var created struct{ Data struct{ Name string } }
		st.Must(t, json.Unmarshal(call(l.Nodes[0], http.MethodPost, "/backups", direct).Body.Bytes(), &created))
		verify := "/backups/verify?backup=" + created.Data.Name
		st.Equal(t, "local caller", call(l.Nodes[1], http.MethodGet, verify, direct).Code, http.StatusOK)
		for name, change := range map[string]func(*http.Request){
			"bare nginx":       func(r *http.Request) { r.Proto, r.ProtoMinor = "HTTP/1.0", 0 },
			"forwarding proxy": func(r *http.Request) { r.Header.Set("X-Forwarded-For", callerAddress) },
			"web page":         func(r *http.Request) { r.Header.Set("Origin", "http://example.com") },
			"another user":     func(r *http.Request) { *r = *r.WithContext(conn.WithOwner(r.Context(), conn.OtherOwner)) },
			"forged relay header": func(r *http.Request) {
				r.RemoteAddr = "198.51.100.1:1" // scripts/alone gives callerAddress to this machine
				r.Header.Set("Pharos-Relayed-Conn", "remote=127.0.0.1:1&host=localhost&proto=HTTP/1.1")
			},
		} {
			st.Equal(t, name, call(l.Nodes[1], http.MethodGet, verify, change).Code, http.StatusForbidden)
		}
	})
}
