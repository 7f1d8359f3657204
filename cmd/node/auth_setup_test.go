package node

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware/conn"
)

// newNode returns a standalone node without an administrator. If change is not nil, it adjusts the
// default settings.
func newNode(t *testing.T, change func(*settings.Settings)) testNode {
	t.Helper()
	set := settings.Default()
	set.Data.Dir = t.TempDir()
	set.Cluster.Standalone = true
	if change != nil {
		change(&set)
	}
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return testNode{Node: n, tokens: map[string]string{}}
}

// withoutAuth opens a node to the test's requests, which appear to come from another machine.
func withoutAuth(s *settings.Settings) { s.Auth.Enabled = settings.No }

func inObserveMode(s *settings.Settings) { s.Auth.Mode = string(settings.AuthObserve) }

// Only a direct request from localhost can create the first administrator without the setup code.
// Remote, proxied and cross-origin requests need the code.
func TestFirstAdministratorSetupCode(t *testing.T) {
	t.Parallel()
	header := func(k, v string) func(*http.Request) { return func(r *http.Request) { r.Header.Set(k, v) } }
	owner := func(o conn.Owner) func(*http.Request) {
		return func(r *http.Request) { *r = *r.WithContext(conn.WithOwner(r.Context(), o)) }
	}
	for name, c := range map[string]struct {
		from, host string
		code       string
		set        func(*http.Request)
		may        bool
	}{
		"this machine":          {from: "127.0.0.1:5000", host: "127.0.0.1:8848", may: true},
		"this machine by name":  {from: "127.0.0.1:5000", host: "localhost:8848", may: true},
		"this machine, IPv6":    {from: "[::1]:5000", host: "[::1]:8848", may: true},
		"mapped":                {from: "[::ffff:127.0.0.1]:5000", host: "127.0.0.1", may: true},
		"elsewhere":             {from: "192.0.2.7:5000", host: "192.0.2.1:8848"},
		"elsewhere, code":       {from: "192.0.2.7:5000", host: "192.0.2.1:8848", code: "right", may: true},
		"elsewhere, wrong code": {from: "192.0.2.7:5000", host: "192.0.2.1:8848", code: "wrong"},
		"its other address":     {from: "192.0.2.1:5000", host: "192.0.2.1:8848"},
		"forwarded for":         {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("X-Forwarded-For", "127.0.0.1")},
		"forwarded, code":       {from: "127.0.0.1:5000", host: "127.0.0.1:8848", code: "right", set: header("X-Forwarded-For", "192.0.2.7"), may: true},
		"forwarded proto":       {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("X-Forwarded-Proto", "https")},
		"real ip":               {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("X-Real-IP", "192.0.2.7")},
		"forwarded, standard":   {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("Forwarded", "for=192.0.2.7")},
		"via":                   {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("Via", "1.1 proxy")},
		"an empty header":       {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("X-Forwarded-For", "")},
		"a silent proxy":        {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: func(r *http.Request) { r.Proto, r.ProtoMinor = "HTTP/1.0", 0 }},
		"another user":          {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: owner(conn.OtherOwner)},
		"another user, code":    {from: "127.0.0.1:5000", host: "127.0.0.1:8848", code: "right", set: owner(conn.OtherOwner), may: true},
		"an unknown user":       {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: owner(conn.UnknownOwner)},
		"a name of others":      {from: "127.0.0.1:5000", host: "rebound.example:8848"},
		"another page":          {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("Origin", "https://page.example")},
		"another page's fetch":  {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("Sec-Fetch-Site", "cross-site")},
		"the console":           {from: "127.0.0.1:5000", host: "127.0.0.1:8848", set: header("Origin", "http://127.0.0.1:8848"), may: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newNode(t, nil)
			code := strings.Replace(c.code, "right", g.auth.setupCode, 1)
			w := g.call(http.MethodPost, g.env.settings.Server.ContextPath+"/v1/auth/users/admin?password=a-first-password&code="+code, func(r *http.Request) {
				sendFrom(r, c.from, c.host)
				if c.set != nil {
					c.set(r)
				}
			})
			if (w.Code == http.StatusOK) != c.may || g.auth.service.HasAdmin() != c.may {
				t.Errorf("%d %s, want made %v", w.Code, w.Body, c.may)
			}
		})
	}
}

// In observe mode, the management API is open to the server's machine until an administrator exists,
// except for changes to users, roles and permissions. Afterward, it requires authentication.
func TestBeforeTheFirstAdministrator(t *testing.T) {
	t.Parallel()
	g := newNode(t, inObserveMode)
	base := g.env.settings.Server.ContextPath
	checkDenied := func(method, path string, want bool) {
		t.Helper()
		if w := g.call(method, base+path, fromLocalhost); (w.Code == http.StatusForbidden) != want {
			t.Errorf("%s %s: %d %s, want refused %v", method, path, w.Code, w.Body, want)
		}
	}
	checkDenied("POST", "/v1/auth/users?username=u&password=p", true)
	checkDenied("POST", "/v1/auth/roles?role=r&username=u", true)
	checkDenied("POST", "/v1/auth/permissions?role=r&resource=*&action=rw", true)
	checkDenied("PUT", "/v1/auth/users?username=u&newPassword=p", true)
	checkDenied("POST", "/v1/console/namespaces?customNamespaceId=n&namespaceName=n", false)
	checkDenied("GET", "/v1/cs/history?search=accurate&dataId=d&group=g&pageNo=1&pageSize=1", false)
	if _, err := g.auth.service.CreateAdmin(t.Context(), testPassword); err != nil {
		t.Fatal(err)
	}
	checkDenied("POST", "/v1/console/namespaces?customNamespaceId=m&namespaceName=m", true)
	checkDenied("GET", "/v1/cs/history?search=accurate&dataId=d&group=g&pageNo=1&pageSize=1", true)
	checkDenied("POST", "/v1/cs/configs?dataId=d&group=g&content=x", false) // client APIs are in observe mode
}

// TestAuthModes checks, for each combination of settings, which APIs admit an unauthenticated
// caller and which state the console receives.
func TestAuthModes(t *testing.T) {
	t.Parallel()
	type seen struct{ client, management bool } // whether an unauthenticated caller is admitted
	for name, c := range map[string]struct {
		set           func(*settings.Auth)
		before, after seen // before and after the first administrator exists
		enabled       string
		login         string // login_page_enabled with an administrator
		request       string // auth_admin_request without an administrator
	}{
		"nothing said": {func(*settings.Auth) {}, seen{false, false}, seen{false, false}, "true", "true", "false"},
		"only observe": {func(a *settings.Auth) { a.Mode = "observe" }, seen{true, false}, seen{true, false}, "false", "true", "false"},
		"false":        {func(a *settings.Auth) { a.Enabled = settings.No }, seen{true, true}, seen{true, true}, "false", "false", "false"},
		"true":         {func(a *settings.Auth) { a.Enabled = settings.Yes }, seen{false, false}, seen{false, false}, "true", "true", "true"},
		"mode off":     {func(a *settings.Auth) { a.Mode = "off" }, seen{true, true}, seen{true, true}, "false", "false", "false"},
		"mode observe": {func(a *settings.Auth) { a.Mode, a.Enabled = "observe", settings.Yes }, seen{true, false}, seen{true, false}, "false", "true", "false"},
		"mode enforce": {func(a *settings.Auth) { a.Mode = "enforce" }, seen{false, false}, seen{false, false}, "true", "true", "true"},
		"3.x: false, admin true": {
			func(a *settings.Auth) { a.Enabled, a.Admin = settings.No, settings.Yes }, seen{true, false}, seen{true, false}, "false", "true", "false",
		},
		"3.x: true, admin false": {
			func(a *settings.Auth) { a.Enabled, a.Admin = settings.Yes, settings.No }, seen{false, true}, seen{false, true}, "true", "true", "true",
		},
		"3.x: console true": {
			func(a *settings.Auth) { a.Console = settings.Yes }, seen{false, false}, seen{false, false}, "true", "true", "false",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newNode(t, func(s *settings.Settings) { c.set(&s.Auth) })
			base := g.env.settings.Server.ContextPath
			probe := func() seen {
				return seen{
					client:     g.call(http.MethodGet, base+"/v1/ns/instance/list?serviceName=s", nil).Code != http.StatusForbidden,
					management: g.call(http.MethodGet, base+"/v1/core/cluster/nodes", nil).Code != http.StatusForbidden,
				}
			}
			if got := probe(); got != c.before {
				t.Errorf("before the first administrator a stranger passes %+v, want %+v", got, c.before)
			}
			if got := *g.serverState()["auth_admin_request"]; got != c.request {
				t.Errorf("auth_admin_request %s, want %s", got, c.request)
			}
			if _, err := g.auth.service.CreateAdmin(t.Context(), testPassword); err != nil {
				t.Fatal(err)
			}
			if got := probe(); got != c.after {
				t.Errorf("then a stranger passes %+v, want %+v", got, c.after)
			}
			st := g.serverState()
			if *st["auth_enabled"] != c.enabled || *st["login_page_enabled"] != c.login {
				t.Errorf("auth_enabled %s, login_page_enabled %s, want %s and %s", *st["auth_enabled"], *st["login_page_enabled"], c.enabled, c.login)
			}
		})
	}
}

func TestExplainPermission(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	base := g.env.settings.Server.ContextPath
	for query, want := range map[string]string{
		"username=nacos&action=w&resource=console/users":                      `"allowed":true,"reason":"the user is an administrator"`,
		"username=nobody&action=r&groupName=G&name=d":                         `"allowed":false,"reason":"the user does not exist or has no role"`,
		"username=no+role&action=r&groupName=G&name=d":                        `"allowed":false,"reason":"the user has no role"`,
		"username=read+only&action=r&groupName=G&name=d":                      `"allowed":true,"reason":"one of the user's roles has a matching permission","resource":":G:config/d","role":"role of read only","pattern":":*:*","action":"r"`,
		"username=read+only&action=w&groupName=G&name=d":                      `"allowed":false,"reason":"none of the user's roles has a matching permission"`,
		"username=read+only&action=r&resource=console/users":                  `"allowed":false,"reason":"this operation requires an administrator"`,
		"username=wrong+namespace&action=w&namespaceId=elsewhere&type=naming": `"allowed":true,"reason":"one of the user's roles has a matching permission","resource":"elsewhere:*:naming/*"`,
	} {
		w := g.call(http.MethodGet, base+"/v1/auth/rights/explain?"+query, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["admin"]) })
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s, want %s", query, w.Code, w.Body, want)
		}
	}
	if w := g.call(http.MethodGet, base+"/v1/auth/rights/explain?username=nacos&action=r", nil); w.Code != http.StatusForbidden {
		t.Errorf("a stranger: %d", w.Code)
	}
}
