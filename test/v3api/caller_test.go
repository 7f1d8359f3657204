// Package v3api tests the parts of the v3 API that the Nacos 3.0.3 recordings do not cover: later
// additions, and the requests of the Nacos console.
package v3api

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// caller sends requests to a server as one user.
type caller struct {
	t     *testing.T
	base  string
	token string
}

const adminPassword = "v3-admin-password"

// start starts a server that enforces authorization, and returns its logged-in administrator.
func start(t *testing.T, settings map[string]string) caller {
	t.Helper()
	all := map[string]string{"nacos.core.auth.enabled": "true"}
	maps.Copy(all, settings)
	c := caller{t: t, base: server.Start(t, server.Options{Settings: all}).URL("")}
	c.expectOK("POST /v3/auth/user/admin?password=" + adminPassword)
	return c.logInAs("nacos", adminPassword)
}

func (c caller) logInAs(user, password string) caller {
	c.t.Helper()
	_, body := c.send("POST /v3/auth/user/login?username="+user+"&password="+password, nil, "")
	var login struct{ AccessToken string }
	if err := json.Unmarshal([]byte(body), &login); err != nil || login.AccessToken == "" {
		c.t.Fatal("login:", body)
	}
	c.token = login.AccessToken
	return c
}

// send sends a request of the form "METHOD /path?query" with only the given headers, so it adds no
// token.
func (c caller) send(request string, header map[string]string, body string) (status int, responseBody string) {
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

// expect sends a request and checks that the response has the given status and contains all parts.
// It returns the response body.
func (c caller) expect(status int, request string, parts ...string) string {
	c.t.Helper()
	got, body := c.send(request, map[string]string{"accessToken": c.token}, "")
	if got != status || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(body, p) }) {
		c.t.Errorf("%s: %d %s\nwant %d with %q", request, got, body, status, parts)
	}
	return body
}

// expectOK is like expect for a successful v3 response, which has status 200 and code 0.
func (c caller) expectOK(request string, parts ...string) string {
	c.t.Helper()
	return c.expect(http.StatusOK, request, append(parts, `{"code":0,`)...)
}
