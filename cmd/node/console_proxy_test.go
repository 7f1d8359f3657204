package node

import (
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
)

// TestLoginBehindProxy sends a console login with the headers that proxies and other sites produce.
func TestLoginBehindProxy(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	const allowed, denied = "allowed", "denied"
	for name, c := range map[string]struct{ origin, host, forwardedHost, fetchSite, want string }{
		"Host is forwarded":             {"http://reg.example:8080", "reg.example:8080", "", "", allowed},
		"X-Forwarded-Host is set":       {"http://reg.example:8080", "upstream", "reg.example:8080", "", allowed},
		"default HTTP port is added":    {"http://reg.example", "reg.example:80", "", "", allowed},
		"default HTTPS port is added":   {"https://reg.example", "upstream", "reg.example:443", "", allowed},
		"TLS ends at a bare proxy":      {"https://reg.example", "upstream", "", "same-origin", allowed},
		"bare proxy":                    {"http://reg.example", "127.0.0.1:8848", "", "", allowed},
		"port is dropped":               {"http://reg.example:8080", "reg.example", "", "", allowed},
		"opaque origin":                 {"null", "reg.example", "", "", denied},
		"cross-site despite equal Host": {"https://reg.example", "reg.example", "", "cross-site", denied},
		"same site, another origin":     {"https://evil.reg.example", "reg.example", "", "same-site", denied},
	} {
		w := g.call(http.MethodPost, consoleAPI+"/session?username=nacos&password="+url.QueryEscape(testPassword), asConsole(withOrigin(c.origin), func(r *http.Request) {
			r.Host = c.host
			r.Header.Set("X-Forwarded-Host", c.forwardedHost)
			r.Header.Set("Sec-Fetch-Site", c.fetchSite)
		}))
		got := w.Body.String()
		switch {
		case w.Code == http.StatusOK:
			got = allowed
		case w.Code != http.StatusForbidden || errorKey(t, w) != "csrf" || len(w.Result().Cookies()) > 0:
		default:
			got = denied
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// A proxy with permissive CORS headers lets every page send X-Console, so the session must not follow.
func TestSessionIsBoundToItsOrigin(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	const own = "http://reg.example:8080"
	cookie := sessionCookie(t, g.call(http.MethodPost, consoleAPI+"/session?username=nacos&password="+url.QueryEscape(testPassword), asConsole(withOrigin(own))))
	for name, c := range map[string]struct {
		host    string
		headers []string
		allowed bool
	}{
		"the origin of the login":           {"upstream", []string{"Origin", own}, true},
		"a script":                          {"upstream", nil, true},
		"another node's console":            {"reg.example:8848", []string{"Origin", "http://reg.example:8848"}, true},
		"another port":                      {"upstream", []string{"Origin", "http://reg.example:3000"}, false},
		"port 80, if the proxy drops ports": {"reg.example", []string{"Origin", "http://reg.example"}, false},
		"a forged X-Forwarded-Host":         {"upstream", []string{"Origin", "http://reg.example:3000", "X-Forwarded-Host", "reg.example:3000"}, false},
		"a sandboxed page":                  {"upstream", []string{"Origin", "null"}, false},
		"a foreign Sec-Fetch-Site":          {"upstream", []string{"Origin", own, "Sec-Fetch-Site", "same-site"}, false},
	} {
		for method, path := range map[string]string{http.MethodGet: consoleAPI + "/me", http.MethodPost: "/nacos/v3/console/cs/config?dataId=d&groupName=g&content=x"} {
			w := g.call(method, path, asConsole(withCookie(cookie), withHeaders(c.headers...), func(r *http.Request) { r.Host = c.host }))
			if (w.Code == http.StatusOK) != c.allowed {
				t.Errorf("%s from %s: %d %s, want allowed %v", method, name, w.Code, w.Body, c.allowed)
			}
		}
	}
}

func TestServersOnOneHostKeepTheirSessions(t *testing.T) {
	t.Parallel()
	jar, _ := cookiejar.New(nil)
	nodes := map[string]testNode{"8000": newEnforcingNode(t), "8001": newEnforcingNode(t)}
	login := "POST /session?username=nacos&password=" + url.QueryEscape(testPassword)
	for _, step := range []struct {
		port, request string
		status        int
	}{
		{"8000", login, 200},
		{"8001", login, 200},
		{"8000", "GET /me", 200},
		{"8000", "POST /config/publish?dataId=d&groupName=g&content=x&expect=absent", 200},
		{"8001", "DELETE /session", 200},
		{"8001", "GET /me", 401},
		{"8000", "GET /me", 200},
	} {
		page := &url.URL{Scheme: "http", Host: "reg.example:" + step.port}
		method, path, _ := strings.Cut(step.request, " ")
		w := nodes[step.port].call(method, consoleAPI+path, asConsole(func(r *http.Request) {
			if method != http.MethodGet {
				r.Header.Set("Origin", page.String())
			}
			for _, c := range jar.Cookies(page) {
				r.AddCookie(c)
			}
		}))
		jar.SetCookies(page, w.Result().Cookies())
		if w.Code != step.status {
			t.Fatalf("%s on port %s: %d %s, want %d", step.request, step.port, w.Code, w.Body, step.status)
		}
	}
}
