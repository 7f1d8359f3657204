package node

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/console/preference"
)

func (tn testNode) putPreference(key, value string, set func(*http.Request)) *httptest.ResponseRecorder {
	return tn.call(http.MethodPut, consoleAPI+"/prefs?"+url.Values{"key": {key}, "value": {value}}.Encode(), set)
}

// Preferences are per user, shared by all of the user's sessions, and deleted with the user.
func TestPreferences(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	one, two, other := g.openSession(t, "no+role"), g.openSession(t, "no+role"), g.openSession(t, "read+only")
	bearer := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["no role"]) }
	for _, x := range []struct {
		name, key, value string
		set              func(*http.Request)
		status           int
		reason           string
	}{
		{"a value", "settings", `{"theme":"dark"}`, asConsole(withCookie(one)), 200, ""},
		{"with a token", "views.configs", `[{"name":"a, b"}]`, asConsole(bearer), 200, ""},
		{"of another user", "settings", `{"theme":"light"}`, asConsole(withCookie(other)), 200, ""},
		{"no JSON", "settings", `{`, asConsole(withCookie(one)), 400, "invalid"},
		{"no key", "", `1`, asConsole(withCookie(one)), 400, "missing"},
		{"another key", "A B", `1`, asConsole(withCookie(one)), 400, "invalid"},
		{"too long", "settings", `"` + strings.Repeat("x", preference.MaxValue) + `"`, asConsole(withCookie(one)), 413, "too_large"},
		{"nobody", "settings", `1`, asConsole(), 401, "login"},
		{"without the header", "settings", `1`, withCookie(one), 403, "csrf"},
	} {
		if w := g.putPreference(x.key, x.value, x.set); w.Code != x.status || (x.reason != "" && errorKey(t, w) != x.reason) {
			t.Errorf("%s: %d %s", x.name, w.Code, w.Body)
		}
	}
	const mine = `"data":{"settings":{"theme":"dark"},"views.configs":[{"name":"a, b"}]}`
	for name, x := range map[string]struct {
		set  func(*http.Request)
		want string
	}{
		"one":     {asConsole(withCookie(one)), mine},
		"another": {asConsole(withCookie(two)), mine},
		"a token": {asConsole(bearer), mine},
		"others":  {asConsole(withCookie(other)), `"data":{"settings":{"theme":"light"}}`},
	} {
		if w := g.call(http.MethodGet, consoleAPI+"/prefs", x.set); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), x.want) {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
	if w := g.call(http.MethodGet, consoleAPI+"/prefs", asConsole()); w.Code != http.StatusUnauthorized {
		t.Errorf("anonymous: %d %s", w.Code, w.Body)
	}
	if err := g.auth.service.RemoveUser(t.Context(), "no role"); err != nil {
		t.Fatal(err)
	}
	if err := g.auth.service.CreateUser(t.Context(), "no role", testPassword); err != nil {
		t.Fatal(err)
	}
	if w := g.call(http.MethodGet, consoleAPI+"/prefs", asConsole(withCookie(g.openSession(t, "no+role")))); !strings.Contains(w.Body.String(), `"data":{}`) {
		t.Errorf("who has the name of one who was removed inherits %s", w.Body)
	}
	open := newNode(t, withoutAuth)
	if w := open.call(http.MethodGet, "/nacos/v3/console/ext/prefs", asConsole()); w.Code != http.StatusUnauthorized {
		t.Errorf("without authentication: %d %s", w.Code, w.Body)
	}
}
