package node

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// prometheusTargets returns the Prometheus service discovery targets that each caller receives
// under the given auth setting. A denied caller maps to nil.
func prometheusTargets(t *testing.T, mode settings.AuthMode) map[string][]string {
	t.Helper()
	set := settings.Default()
	set.Data.Dir = t.TempDir()
	set.Cluster.Standalone = true
	set.Auth.Mode, set.Auth.TokenSecret = string(mode), testSecret
	set.Metrics.Discovery = true
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	g := testNode{Node: n, tokens: map[string]string{"anonymous": ""}}
	ctx := context.Background()
	if _, err := n.auth.service.CreateAdmin(ctx, testPassword); err != nil {
		t.Fatal(err)
	}
	g.login(t, "admin", "nacos")
	for name, resource := range map[string]string{
		"one service": ":G:naming/mine", "one group": ":G:naming/*", "one namespace": "dev:*:*", "configs": ":*:config/*", "no role": "",
		"discovery": ":*:discovery/mine",
	} {
		if err := n.auth.service.CreateUser(ctx, name, testPassword); err != nil {
			t.Fatal(err)
		}
		if resource != "" {
			if err := n.auth.service.AddRole(ctx, "role of "+name, name); err != nil {
				t.Fatal(err)
			}
			if err := n.auth.service.AddPermission(ctx, "role of "+name, resource, "r"); err != nil {
				t.Fatal(err)
			}
		}
		g.login(t, name, name)
	}
	for _, q := range []string{
		"serviceName=mine&groupName=G&ip=192.0.2.1&port=1", "serviceName=other&groupName=G&ip=192.0.2.2&port=1",
		"serviceName=mine&groupName=H&ip=192.0.2.3&port=1", "serviceName=mine&groupName=G&ip=192.0.2.4&port=1&namespaceId=dev",
	} {
		w := g.call(http.MethodPost, set.Server.ContextPath+"/v1/ns/instance?"+q, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["admin"]) })
		if w.Code != http.StatusOK {
			t.Fatal(w.Code, w.Body)
		}
	}
	if mode == settings.AuthEnforce {
		g.call(http.MethodGet, set.Server.ContextPath+"/prometheus", func(r *http.Request) { r.SetBasicAuth("scraper", "wrong") })
		if found, err := n.auth.audit.Find(audit.Query{User: "scraper", Limit: 2}, func(*audit.Record) {}); err != nil || len(found) != 1 || found[0].User != "" {
			t.Errorf("audit records of a failed Basic login: %v, %v", found, err)
		}
	}
	got := map[string][]string{}
	for caller, token := range g.tokens {
		w := g.call(http.MethodGet, set.Server.ContextPath+"/prometheus", func(r *http.Request) {
			if token != "" {
				r.Header.Set("Authorization", "Bearer "+token)
			}
		})
		if w.Code == http.StatusForbidden || w.Code == http.StatusUnauthorized {
			got[caller] = nil
			continue
		}
		var all []struct{ Targets []string }
		if err := json.Unmarshal(w.Body.Bytes(), &all); err != nil {
			t.Fatalf("%s: %d %s: %v", caller, w.Code, w.Body, err)
		}
		got[caller] = []string{}
		for _, x := range all {
			got[caller] = append(got[caller], x.Targets...)
		}
		slices.Sort(got[caller])
	}
	return got
}

// In enforce mode, a list omits the services that the caller cannot read. In the other modes, the
// list is complete.
func TestPrometheusTargetsAreFilteredByPermission(t *testing.T) {
	t.Parallel()
	all := []string{"192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1", "192.0.2.4:1"}
	everybody := map[string][]string{}
	for _, caller := range []string{"anonymous", "admin", "one service", "one group", "one namespace", "configs", "no role", "discovery"} {
		everybody[caller] = all
	}
	for _, c := range []struct {
		mode settings.AuthMode
		want map[string][]string
	}{
		{settings.AuthEnforce, map[string][]string{
			"anonymous": nil, "admin": all, "one service": {"192.0.2.1:1"}, "one group": {"192.0.2.1:1", "192.0.2.2:1"},
			"one namespace": {"192.0.2.4:1"}, "configs": {}, "no role": {}, "discovery": {"192.0.2.1:1", "192.0.2.3:1"},
		}},
		{settings.AuthObserve, everybody},
		{settings.AuthOff, everybody},
	} {
		t.Run(string(c.mode), func(t *testing.T) {
			t.Parallel()
			if d := cmp.Diff(c.want, prometheusTargets(t, c.mode)); d != "" {
				t.Error(d)
			}
		})
	}
}

// These routes do not filter their results, so they deny users who can read only part of the
// namespace.
func TestUnfilteredListsRequireNamespacePermission(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	ctx, base := t.Context(), g.env.settings.Server.ContextPath
	for _, err := range []error{
		g.auth.service.CreateUser(ctx, "part", testPassword), g.auth.service.AddRole(ctx, "part", "part"),
		g.auth.service.AddPermission(ctx, "part", ":G:config/mine", "r"), g.auth.service.AddPermission(ctx, "part", ":G:naming/mine", "r"),
		g.auth.service.AddPermission(ctx, "part", "dev:*:*", "r"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	g.login(t, "part", "part")
	for path, may := range map[string]bool{
		"/v1/cs/configs?search=accurate&dataId=&group=&pageNo=1&pageSize=9":                       false,
		"/v1/cs/configs?search=accurate&dataId=&group=&pageNo=1&pageSize=9&tenant=dev":            true,
		"/v1/cs/configs?search=blur&dataId=*&group=G&pageNo=1&pageSize=9":                         false,
		"/v1/cs/configs?search=blur&dataId=*&group=G&pageNo=1&pageSize=9&tenant=dev":              true,
		"/v1/ns/service/list?pageNo=1&pageSize=9":                                                 false,
		"/v1/ns/service/list?pageNo=1&pageSize=9&namespaceId=dev":                                 true,
		"/v2/ns/service/list?pageNo=1&pageSize=9&namespaceId=dev":                                 true,
		"/v1/ns/catalog/services?pageNo=1&pageSize=9":                                             false,
		"/v1/ns/catalog/services?pageNo=1&pageSize=9&namespaceId=dev":                             true,
		"/v1/console/namespaces":                                                                  true, // consoles need it for the namespace selector
		"/v1/cs/history?search=accurate&dataId=other&group=G&pageNo=1&pageSize=9":                 false,
		"/v1/cs/history?search=accurate&dataId=mine&group=G&pageNo=1&pageSize=9":                  true,
		"/v1/cs/history?search=accurate&dataId=mine&group=G&pageNo=1&pageSize=9&tenant=elsewhere": false,
	} {
		w := g.call(http.MethodGet, base+path, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens["part"]) })
		if (w.Code != http.StatusForbidden) != may {
			t.Errorf("%s: %d %s, want passed %v", path, w.Code, w.Body, may)
		}
	}
}

// TestManagementModes checks how the auth settings affect the management API, before and after the
// first administrator exists.
func TestManagementModes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name          string
		set           func(*settings.Auth)
		before, after int // status of an unauthenticated config search
		client        int // status of an unauthenticated read of a missing config
	}{
		{"nothing said", func(*settings.Auth) {}, 403, 403, 403},
		{"observe", func(a *settings.Auth) { a.Mode = "observe" }, 403, 403, 404},
		{"off", func(a *settings.Auth) { a.Enabled = settings.No }, 200, 200, 404},
		{"on", func(a *settings.Auth) { a.Enabled = settings.Yes }, 403, 403, 403},
		{"3.x: admin on", func(a *settings.Auth) { a.Admin = settings.Yes }, 403, 403, 403},
		{"3.x: admin off", func(a *settings.Auth) { a.Admin = settings.No }, 200, 200, 403},
		{"3.x: console on", func(a *settings.Auth) { a.Console = settings.Yes }, 403, 403, 403},
		{"3.x: admin off, console on", func(a *settings.Auth) { a.Admin, a.Console = settings.No, settings.Yes }, 200, 200, 403},
		{"3.x: clients off, admin on", func(a *settings.Auth) { a.Enabled, a.Admin = settings.No, settings.Yes }, 403, 403, 404},
		{"3.x: clients on, admin off", func(a *settings.Auth) { a.Enabled, a.Admin = settings.Yes, settings.No }, 200, 200, 403},
		{"mode enforce", func(a *settings.Auth) { a.Mode = "enforce" }, 403, 403, 403},
		{"mode observe over true", func(a *settings.Auth) { a.Enabled, a.Mode = settings.Yes, "observe" }, 403, 403, 404},
		{"mode off", func(a *settings.Auth) { a.Mode = "off" }, 200, 200, 404},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			set := settings.Default()
			set.Data.Dir = t.TempDir()
			set.Cluster.Standalone = true
			set.Auth.TokenSecret = testSecret
			c.set(&set.Auth)
			n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = n.Close() })
			g := testNode{Node: n}
			const list = "/v1/cs/configs?search=accurate&dataId=&group=&pageNo=1&pageSize=9"
			if w := g.call(http.MethodGet, set.Server.ContextPath+list, nil); w.Code != c.before {
				t.Errorf("before the first administrator: %d %s, want %d", w.Code, w.Body, c.before)
			}
			if _, err := n.auth.service.CreateAdmin(context.Background(), testPassword); err != nil {
				t.Fatal(err)
			}
			if w := g.call(http.MethodGet, set.Server.ContextPath+list, nil); w.Code != c.after {
				t.Errorf("after: %d %s, want %d", w.Code, w.Body, c.after)
			}
			if w := g.call(http.MethodGet, set.Server.ContextPath+"/v1/cs/configs?dataId=none&group=G", nil); w.Code != c.client {
				t.Errorf("client: %d %s, want %d", w.Code, w.Body, c.client)
			}
		})
	}
}
