package sdk

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

// How long a token lives in the auth suite. The Java and the Go SDK log in again
// after nine tenths of it, Java looking every 5 s: 11 s lets both be in time, and
// makes a client that is late show under make timed. Java's second generation may take
// fourteen fifteenths, in whole seconds; once it is late, it waits for a minute.
const (
	tokenSeconds       = 11
	secondTokenSeconds = 16
)

// admin talks to the management API as the first administrator.
type admin struct {
	t     *testing.T
	srv   *server.Server
	token string
}

// makeUsers sets up the accounts that the programs use: one that may do all in
// the public namespace, one that may read there, one without any role, and one
// whose password the programs get wrong.
func makeUsers(t *testing.T, srv *server.Server, s suite) []string {
	t.Helper()
	const password = "Sdk-check-2024"
	a := &admin{t: t, srv: srv}
	a.post("/v1/auth/users/admin", "password", password)
	var login struct{ AccessToken string }
	if err := json.Unmarshal([]byte(a.post("/v1/auth/users/login", "username", "nacos", "password", password)), &login); err != nil {
		t.Fatalf("login of the administrator: %v", err)
	}
	a.token = login.AccessToken
	for _, user := range []string{"sdk-writer", "sdk-nobody", "sdk-wrong"} {
		a.post("/v1/auth/users", "username", user, "password", password)
	}
	for user, action := range map[string]string{"sdk-writer": "rw", "sdk-wrong": "rw"} {
		a.post("/v1/auth/roles", "role", "role-"+user, "username", user)
		a.post("/v1/auth/permissions", "role", "role-"+user, "resource", ":*:*", "action", action)
	}
	a.post("/v1/cs/configs", "dataId", "sdk-secret", "group", "SDK_GROUP", "content", "open sesame")
	// The reader's password is a named token.
	var named struct{ Data struct{ Secret string } }
	if err := json.Unmarshal([]byte(a.post("/v3/console/ext/token", "name", "reader", "scope", `[{"resource":":*:*","action":"r"}]`)), &named); err != nil {
		t.Fatalf("the token of the reader: %v", err)
	}
	// Only now, or the administrator's token could end in the middle of all this.
	srv.Change(func(o *server.Options) {
		o.Settings = maps.Clone(o.Settings)
		o.Settings["nacos.core.auth.plugin.nacos.token.expire.seconds"] = strconv.Itoa(s.token)
	})
	srv.Restart()
	return []string{
		"AUTH_WRITER=sdk-writer:" + password,
		"AUTH_READER=sdk-reader:" + named.Data.Secret,
		"AUTH_NOBODY=sdk-nobody:" + password,
		"AUTH_WRONG=sdk-wrong:not-" + password,
		"AUTH_TOKEN_SECONDS=" + strconv.Itoa(s.token),
	}
}

// putOffPolls tells SDKs to keep their lists for an hour, so that what a subscriber is told
// was pushed. Java asks each minute even so, which is too seldom for its program to end.
func putOffPolls(t *testing.T, srv *server.Server, _ suite) []string {
	t.Helper()
	(&admin{t: t, srv: srv}).send(http.MethodPut, "/v1/ns/operator/switches", "entry", "pushCacheMillis", "value", "3600000")
	return nil
}

func (a *admin) post(path string, pairs ...string) string {
	a.t.Helper()
	return a.send(http.MethodPost, path, pairs...)
}

func (a *admin) send(method, path string, pairs ...string) string {
	a.t.Helper()
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	ctx, cancel := context.WithTimeout(a.t.Context(), wait.Limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, a.srv.URL(path), strings.NewReader(form.Encode()))
	if err != nil {
		a.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if a.token != "" {
		req.Header.Set("Authorization", "Bearer "+a.token)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		a.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	if resp.StatusCode != http.StatusOK {
		a.t.Fatalf("%s %s: %d %s", method, path, resp.StatusCode, body)
	}
	return string(body)
}
