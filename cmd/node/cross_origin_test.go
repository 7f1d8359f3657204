package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
)

func withHeaders(pairs ...string) func(*http.Request) {
	return func(r *http.Request) {
		sendFrom(r, "127.0.0.1:5000", "127.0.0.1:8848")
		for i := 0; i < len(pairs); i += 2 {
			r.Header.Set(pairs[i], pairs[i+1])
		}
	}
}

func TestCrossOriginWritesNeedValidCredentials(t *testing.T) {
	t.Parallel()
	const site, publish = "Sec-Fetch-Site", "/nacos/v1/cs/configs?dataId=d&group=g&content=x"
	for _, mode := range []settings.AuthMode{settings.AuthOff, settings.AuthObserve} {
		g := newNode(t, func(s *settings.Settings) { s.Auth.Mode = string(mode) })
		g.insertUser(t, auth.AdminName, auth.AdminRole)
		g.login(t, "admin", auth.AdminName)
		for name, c := range map[string]struct {
			params  string
			headers []string
			allowed bool
		}{
			"an SDK":                 {"", nil, true},
			"the same origin":        {"", []string{site, "same-origin", "Origin", "https://front.example"}, true},
			"a matching Host":        {"", []string{"Origin", "http://127.0.0.1:8848"}, true},
			"a reverse proxy":        {"", []string{"Origin", "http://front.example", "X-Forwarded-Host", "front.example:80"}, true},
			"another site":           {"", []string{site, "cross-site"}, false},
			"another port":           {"", []string{site, "same-site"}, false},
			"another Origin":         {"", []string{"Origin", "http://other.example"}, false},
			"a sandboxed page":       {"", []string{"Origin", "null"}, false},
			"an invalid token":       {"&accessToken=x", []string{site, "cross-site"}, false},
			"an invalid header":      {"", []string{site, "cross-site", "Authorization", "Bearer x"}, false},
			"a wrong password":       {"&username=nacos&password=x", []string{site, "cross-site"}, false},
			"another site's token":   {"&accessToken=" + g.tokens["admin"], []string{site, "cross-site"}, true},
			"another site, password": {"&username=nacos&password=correct+horse", []string{site, "cross-site"}, true},
		} {
			w := g.call(http.MethodPost, publish+c.params, withHeaders(c.headers...))
			if allowed := w.Code == http.StatusOK; allowed != c.allowed || (!allowed && !strings.Contains(w.Body.String(), "another origin")) {
				t.Errorf("mode %s, %s: %d %s, want allowed %v", mode, name, w.Code, w.Body, c.allowed)
			}
		}
		if w := g.call(http.MethodGet, "/nacos/v1/cs/configs?dataId=d&group=g", withHeaders(site, "cross-site")); w.Code != http.StatusOK {
			t.Errorf("mode %s, a link from another site: %d %s", mode, w.Code, w.Body)
		}
	}
}

func TestNoRouteAcceptsAnonymousCrossOriginWrites(t *testing.T) {
	t.Parallel()
	g := newNode(t, func(s *settings.Settings) { s.Auth.Enabled = settings.No })
	for _, r := range g.api.Routes() {
		if r.Method == http.MethodGet && r.Access.Action != middleware.Write {
			continue
		}
		method := strings.Replace(r.Method, middleware.Any, http.MethodPost, 1)
		w := g.call(method, "/nacos"+r.Path, withHeaders("Sec-Fetch-Site", "cross-site", "Authorization", "Bearer x"))
		if w.Code != http.StatusForbidden && w.Code != http.StatusUnauthorized {
			t.Errorf("%s %s: %d %.200s", method, r.Path, w.Code, w.Body)
		}
	}
}
