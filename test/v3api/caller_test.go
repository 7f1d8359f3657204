// Package v3api tests what the recordings of Nacos 3.0.3 do not show of the v3 API: later
// additions, and the requests of Nacos's own console.
package v3api

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/server"
)

// caller is a logged-in user of a server.
type caller struct {
	t     *testing.T
	base  string
	token string
}

// start starts a server that enforces authorization, and logs its administrator in.
func start(t *testing.T, settings map[string]string) caller {
	t.Helper()
	all := map[string]string{"nacos.core.auth.enabled": "true"}
	maps.Copy(all, settings)
	c := caller{t: t, base: server.Start(t, server.Options{Settings: all}).URL("")}
	c.ok("POST /v3/auth/user/admin?password=nacos")
	return c.as("nacos", "nacos")
}

func (c caller) as(user, password string) caller {
	c.t.Helper()
	_, body := c.send("POST /v3/auth/user/login?username="+user+"&password="+password, nil, "")
	var login struct{ AccessToken string }
	if err := json.Unmarshal([]byte(body), &login); err != nil || login.AccessToken == "" {
		c.t.Fatal("login:", body)
	}
	c.token = login.AccessToken
	return c
}

// send sends a request, "METHOD /path?query", with exactly these headers.
func (c caller) send(request string, header map[string]string, body string) (status int, answer string) {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.base+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	for k, v := range header {
		r.Header.Set(k, v)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

// want checks the status of an answer, and that it has all parts. It returns the answer.
func (c caller) want(status int, request string, parts ...string) string {
	c.t.Helper()
	got, body := c.send(request, map[string]string{"accessToken": c.token}, "")
	if got != status || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(body, p) }) {
		c.t.Errorf("%s: %d %s\nwant %d with %q", request, got, body, status, parts)
	}
	return body
}

// ok is want for a success in the envelope of v3.
func (c caller) ok(request string, parts ...string) string {
	c.t.Helper()
	return c.want(http.StatusOK, request, append(parts, `{"code":0,`)...)
}
