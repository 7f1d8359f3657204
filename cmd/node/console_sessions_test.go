package node

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/base/audit"
)

type sessionsResponse struct {
	TotalCount int
	PageItems  []struct {
		ID, Username, Address, Agent string
		Since, Expires, LastSeen     int64
		Current                      bool
	}
	Nodes []struct{ OK bool }
}

func (tn testNode) sessions(t *testing.T, query string, set func(*http.Request)) (out sessionsResponse) {
	t.Helper()
	w := tn.call(http.MethodGet, consoleAPI+"/sessions?"+query, set)
	if err := json.Unmarshal(w.Body.Bytes(), &struct{ Data any }{&out}); err != nil || w.Code != http.StatusOK {
		t.Fatal(w.Code, w.Body)
	}
	return out
}

// sessionID returns the ID of the session that the cookie belongs to.
func (tn testNode) sessionID(t *testing.T, c *http.Cookie) string {
	t.Helper()
	s, err := tn.auth.service.Session(c.Value)
	if err != nil {
		t.Fatal(err)
	}
	return s.ID
}

// Users see their own sessions. A user with permission to manage users sees all sessions.
func TestSessionsAreListed(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	admin, one, two := g.openSession(t, "nacos"), g.openSession(t, "no+role"), g.openSession(t, "no+role")
	agent := func(r *http.Request) {
		r.Header.Set("User-Agent", "a browser")
		r.RemoteAddr = "192.0.2.9:1"
	}
	got := g.sessions(t, "", asConsole(withCookie(one), agent))
	if got.TotalCount != 2 || len(got.PageItems) != 2 || len(got.Nodes) != 1 || !got.Nodes[0].OK {
		t.Fatalf("%+v", got)
	}
	first := got.PageItems[0]
	if !first.Current || first.ID != g.sessionID(t, one) || first.Username != "no role" || first.Address != "192.0.2.9" || first.Agent != "a browser" ||
		first.Since == 0 || first.Expires <= first.Since || first.LastSeen < first.Since {
		t.Errorf("%+v", first)
	}
	if other := got.PageItems[1]; other.Current || other.ID != g.sessionID(t, two) {
		t.Errorf("%+v", other)
	}
	if all := g.sessions(t, "", asConsole(withCookie(admin))); all.TotalCount != 3 || !all.PageItems[0].Current || all.PageItems[0].Username != "nacos" {
		t.Errorf("%+v", all)
	}
	bearer := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["admin"]) }
	for query, n := range map[string]int{"q=no+role": 2, "q=192.0.2.9": 1, "q=nothing": 0, "pageNo=2&pageSize=2": 3} {
		if got := g.sessions(t, query, asConsole(bearer)); got.TotalCount != n || (len(got.PageItems) > 0 && got.PageItems[0].Current) {
			t.Errorf("%s: %+v", query, got)
		}
	}
	if got := g.sessions(t, "pageNo=2&pageSize=2", asConsole(bearer)); len(got.PageItems) != 1 {
		t.Errorf("the second page: %+v", got)
	}
}

// Users can revoke their own sessions, and a user with permission to manage users can revoke any
// session. Every attempt is audited.
func TestRevokeSessions(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	admin, ownSession, other, third, foreignSession := g.openSession(t, "nacos"), g.openSession(t, "no+role"), g.openSession(t, "no+role"), g.openSession(t, "no+role"), g.openSession(t, "read+only")
	id := func(c *http.Cookie) string { return "id=" + url.QueryEscape(g.sessionID(t, c)) }
	live := func(c *http.Cookie) bool {
		return g.call(http.MethodGet, consoleAPI+"/me", asConsole(withCookie(c))).Code == http.StatusOK
	}
	for _, x := range []struct {
		name, query string
		as          *http.Cookie
		status      int
		key         string
		over        []*http.Cookie
		outcome     string
	}{
		{"nothing is said", "", ownSession, 400, "invalid", nil, audit.Failed},
		{"both", id(other) + "&others=true", ownSession, 400, "invalid", nil, audit.Failed},
		{"one that is not there", "id=none", ownSession, 404, "not_found", nil, audit.Failed},
		{"another's, as one's own", id(foreignSession), ownSession, 404, "not_found", nil, audit.Failed},
		{"another's", id(foreignSession) + "&username=read+only", ownSession, 403, "forbidden", nil, audit.Denied},
		{"all of another", "others=true&username=read+only", ownSession, 403, "forbidden", nil, audit.Denied},
		{"one's own", id(other), ownSession, 200, "", []*http.Cookie{other}, audit.Done},
		{"all others", "others=true", ownSession, 200, "", []*http.Cookie{third}, audit.Done},
		{"another's, by who looks after users", id(foreignSession) + "&username=read+only", admin, 200, "", []*http.Cookie{foreignSession}, audit.Done},
		{"all of another, by who looks after users", "others=true&username=no+role", admin, 200, "", []*http.Cookie{ownSession}, audit.Done},
	} {
		count := func() int {
			found, err := g.auth.audit.Find(audit.Query{Outcome: x.outcome, Contains: "ext/sessions", Limit: 100}, func(*audit.Record) {})
			if err != nil {
				t.Fatal(err)
			}
			return len(found)
		}
		before := count()
		w := g.call(http.MethodDelete, consoleAPI+"/sessions?"+x.query, asConsole(withCookie(x.as)))
		if w.Code != x.status || (x.key != "" && errorKey(t, w) != x.key) {
			t.Errorf("%s: %d %s", x.name, w.Code, w.Body)
		}
		if x.status == 200 && !strings.Contains(w.Body.String(), `{"ended":1}`) {
			t.Errorf("%s: %s", x.name, w.Body)
		}
		if n := count() - before; n != 1 {
			t.Errorf("%s: %d rows in the audit log", x.name, n)
		}
		for _, c := range x.over {
			if live(c) {
				t.Errorf("%s: it goes on", x.name)
			}
		}
		if x.over == nil && (!live(ownSession) || !live(foreignSession)) {
			t.Errorf("%s: something was ended", x.name)
		}
	}
	if !live(admin) || live(ownSession) || live(foreignSession) {
		t.Error("at the end only the administrator is logged in")
	}
	if again := g.openSession(t, "no+role"); !live(again) {
		t.Error("who logs in again is not let in")
	}
	if w := g.call(http.MethodDelete, consoleAPI+"/sessions?others=true", withCookie(admin)); w.Code != http.StatusForbidden {
		t.Errorf("without the header: %d %s", w.Code, w.Body)
	}
}
