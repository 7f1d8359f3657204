package node

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// TestLoginBehindProxy sends a console login with the headers that proxies and other sites produce.
func TestLoginBehindProxy(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	const allowed, denied, deniedWithHint = "allowed", "denied", "denied with a hint"
	for name, c := range map[string]struct{ origin, host, forwardedHost, fetchSite, want string }{
		"Host is forwarded":             {"http://reg.example:8080", "reg.example:8080", "", "", allowed},
		"X-Forwarded-Host is set":       {"http://reg.example:8080", "upstream", "reg.example:8080", "", allowed},
		"default HTTP port is added":    {"http://reg.example", "reg.example:80", "", "", allowed},
		"default HTTPS port is added":   {"https://reg.example", "upstream", "reg.example:443", "", allowed},
		"TLS ends at a bare proxy":      {"https://reg.example", "upstream", "", "same-origin", allowed},
		"bare proxy":                    {"http://reg.example", "127.0.0.1:8848", "", "", deniedWithHint},
		"port is dropped":               {"http://reg.example:8080", "reg.example", "", "", deniedWithHint},
		"another port":                  {"http://reg.example", "reg.example:8080", "", "", deniedWithHint},
		"default port of other scheme":  {"http://reg.example", "reg.example:443", "", "", deniedWithHint},
		"another host":                  {"http://evil.example", "reg.example", "reg.example", "", deniedWithHint},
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
		case strings.Contains(got, "proxy_set_header Host $http_host;") && strings.Contains(got, `"header":"Host"`):
			got = deniedWithHint
		default:
			got = denied
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
