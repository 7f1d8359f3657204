package node

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/audit"
)

const consoleAPI = "/nacos/v3/console/ext"

// sessionCookie returns the session cookie that a response sets.
func sessionCookie(t *testing.T, w *httptest.ResponseRecorder) *http.Cookie {
	t.Helper()
	for _, c := range w.Result().Cookies() {
		if c.Name == middleware.SessionCookie {
			return c
		}
	}
	t.Fatalf("no session: %d %s", w.Code, w.Body)
	return nil
}

// errorKey returns the error key of a console API response.
func errorKey(t *testing.T, w *httptest.ResponseRecorder) string {
	t.Helper()
	var e struct {
		Error struct {
			Key string `json:"key"`
		} `json:"error"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &e); err != nil {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	return e.Error.Key
}

func asConsole(more ...func(*http.Request)) func(*http.Request) {
	return func(r *http.Request) {
		r.Header.Set("X-Console", "1")
		for _, m := range more {
			m(r)
		}
	}
}

func withCookie(c *http.Cookie) func(*http.Request) { return func(r *http.Request) { r.AddCookie(c) } }

func (tn testNode) openSession(t *testing.T, user string) *http.Cookie {
	t.Helper()
	c := sessionCookie(t, tn.call(http.MethodPost, consoleAPI+"/session?username="+user+"&password="+strings.ReplaceAll(testPassword, " ", "+"), asConsole()))
	if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || c.Path != "/" {
		t.Errorf("the cookie is not for the browser alone: %+v", c)
	}
	return c
}

// TestConsoleSession covers login, logout and password changes, and checks which requests accept
// the session cookie.
func TestConsoleSession(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	c := g.openSession(t, "nacos")
	for _, x := range []struct {
		method, path string
		set          func(*http.Request)
		status       int
		key          string
	}{
		{http.MethodGet, consoleAPI + "/me", asConsole(withCookie(c)), 200, ""},
		{http.MethodGet, consoleAPI + "/me", withCookie(c), 401, "login"},
		{http.MethodGet, consoleAPI + "/me", asConsole(), 401, "login"},
		{http.MethodGet, "/nacos/v3/auth/user/list?pageNo=1&pageSize=1", asConsole(withCookie(c)), 200, ""},
		{http.MethodGet, "/nacos/v3/auth/user/list?pageNo=1&pageSize=1", withCookie(c), 403, ""},
		{http.MethodGet, "/nacos/v1/auth/users?search=accurate&pageNo=1&pageSize=1", asConsole(withCookie(c)), 403, ""}, // only v3 accepts the cookie
		{http.MethodGet, "/nacos/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=1", asConsole(withCookie(c)), 403, ""},
		{http.MethodPost, "/nacos/v3/console/core/namespace?namespaceName=x", asConsole(withCookie(c), withOrigin("http://evil.example")), 401, "login"},
		{http.MethodPost, "/nacos/v3/console/core/namespace?namespaceName=x", asConsole(withCookie(c), withOrigin("http://example.com")), 200, ""},
		{http.MethodPost, consoleAPI + "/session?username=nacos&password=wrong", asConsole(), 401, "password"},
		{http.MethodPost, consoleAPI + "/session?username=nobody&password=wrong", asConsole(), 401, "password"},
		{http.MethodPut, consoleAPI + "/me/password?old=wrong&new=other-Pw-1", asConsole(withCookie(c)), 401, "password"},
	} {
		w := g.call(x.method, x.path, x.set)
		if w.Code != x.status || (x.key != "" && errorKey(t, w) != x.key) {
			t.Errorf("%s %s: %d %s, want %d %s", x.method, x.path, w.Code, w.Body, x.status, x.key)
		}
		if w.Header().Get("Cache-Control") != "no-store" && strings.Contains(x.path, "/v3/") {
			t.Errorf("%s: may be kept: %v", x.path, w.Header())
		}
	}
	other := g.openSession(t, "nacos")
	if w := g.call(http.MethodDelete, consoleAPI+"/session", asConsole(withCookie(c))); w.Code != http.StatusOK || sessionCookie(t, w).Value != "" {
		t.Errorf("log-out: %d %s", w.Code, w.Body)
	}
	if w := g.call(http.MethodGet, consoleAPI+"/me", asConsole(withCookie(c))); w.Code != http.StatusUnauthorized {
		t.Errorf("after the log-out: %d %s", w.Code, w.Body)
	}
	w := g.call(http.MethodPut, consoleAPI+"/me/password?old="+strings.ReplaceAll(testPassword, " ", "+")+"&new=other-Pw-1", asConsole(withCookie(other)))
	if w.Code != http.StatusOK {
		t.Fatal(w.Code, w.Body)
	}
	if again := g.call(http.MethodGet, consoleAPI+"/me", asConsole(withCookie(sessionCookie(t, w)))); again.Code != http.StatusOK {
		t.Errorf("the user who changed the password is logged out: %s", again.Body)
	}
	if w := g.call(http.MethodGet, consoleAPI+"/me", asConsole(withCookie(other))); w.Code != http.StatusUnauthorized {
		t.Errorf("another session outlives the password: %d", w.Code)
	}
}

// A login check without credentials is not audited as a denial. A request with invalid credentials
// is.
func TestLoginCheckIsNotAuditedAsDenial(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	stale := g.openSession(t, "nacos")
	g.call(http.MethodDelete, consoleAPI+"/session", asConsole(withCookie(stale)))
	header := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	denied := func() (n int) {
		found, err := g.auth.audit.Find(audit.Query{Outcome: audit.Denied, Limit: 100}, func(*audit.Record) {})
		if err != nil {
			t.Fatal(err)
		}
		return len(found)
	}
	for name, x := range map[string]struct {
		method, path string
		set          func(*http.Request)
		rows         int
	}{
		"nobody":               {http.MethodGet, consoleAPI + "/me", asConsole(), 0},
		"nobody, as a program": {http.MethodGet, consoleAPI + "/me", nil, 0},
		"an ended session":     {http.MethodGet, consoleAPI + "/me", asConsole(withCookie(stale)), 1},
		"a page of others":     {http.MethodGet, consoleAPI + "/me", withCookie(stale), 1},
		"a forged token":       {http.MethodGet, consoleAPI + "/me", header("Authorization", "Bearer a.b.c"), 1},
		"a wrong password":     {http.MethodGet, consoleAPI + "/me?username=nacos&password=wrong", asConsole(), 1},
		"nobody, elsewhere":    {http.MethodGet, consoleAPI + "/overview", asConsole(), 1},
		"nobody, who writes":   {http.MethodPut, consoleAPI + "/me/password?old=a&new=b", asConsole(), 1},
	} {
		before := denied()
		if w := g.call(x.method, x.path, x.set); w.Code/100 != 4 {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
		if n := denied() - before; n != x.rows {
			t.Errorf("%s: %d rows in the audit log, want %d", name, n, x.rows)
		}
	}
}

func withOrigin(o string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Origin", o) }
}

// Every console write must reject cross-origin requests, even when no authentication is required.
func TestConsoleRejectsCSRF(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	for _, row := range n.api.Routes() {
		if !row.Ours || row.Method == http.MethodGet {
			continue
		}
		for _, set := range []func(*http.Request){
			nil, withOrigin("http://evil.example"), asConsole(withOrigin("null")), asConsole(func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }),
		} {
			w := n.call(row.Method, "/nacos"+row.Path+"?"+sampleQuery, set)
			if w.Code != http.StatusForbidden || errorKey(t, w) != "csrf" {
				t.Errorf("%s %s: %d %s", row.Method, row.Path, w.Code, w.Body)
			}
		}
	}
}

// TestCurrentUserPermissions checks the permissions that the console receives for a read-only user.
func TestCurrentUserPermissions(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	w := g.call(http.MethodGet, consoleAPI+"/me", func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["read only"]) })
	for _, want := range []string{`"admin":false`, `"public":{"config":"r","naming":"r","part":false,"reads":false}`, `"users":""`, `"roles":["role of read only"]`} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s is not in %s", want, w.Body)
		}
	}
}
