package node

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// fromLocalhost makes a request appear to come from the server's machine. Test requests appear
// remote by default.
func fromLocalhost(r *http.Request) { sendFrom(r, "127.0.0.1:1", "localhost") }

// sendFrom gives a request a source address and a host, and a socket of the server's user.
func sendFrom(r *http.Request, address, host string) {
	*r = *r.WithContext(conn.WithOwner(r.Context(), conn.TrustedOwner))
	r.RemoteAddr, r.Host = address, host
}

// withAuthSwitches returns a function that sets the auth switches for clients, the admin API and
// the console.
func withAuthSwitches(clients, admin, console settings.Choice) func(*settings.Settings) {
	return func(s *settings.Settings) {
		s.Auth.Enabled, s.Auth.Admin, s.Auth.Console = clients, admin, console
		s.Outbound.Allow = []string{"none"}
	}
}

func isDenied(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// probeRoutes calls every route and variant as an unauthenticated remote caller, and reports which
// of them admit the caller. It sends no other parameters, so few handlers change any state.
func (tn testNode) probeRoutes() map[string]bool {
	passed := map[string]bool{}
	for _, row := range tn.api.Routes() {
		paths := []string{row.Path}
		for _, v := range row.Variants {
			paths = append(paths, row.Path+"?"+v.Param+"="+v.Value)
		}
		for _, path := range paths {
			w := tn.call(strings.Replace(row.Method, middleware.Any, http.MethodGet, 1), "/nacos"+path, asConsole(func(r *http.Request) {
				if strings.HasSuffix(path, "/events") { // the stream stays open until the client disconnects
					ctx, leave := context.WithCancel(r.Context())
					leave()
					*r = *r.WithContext(ctx)
				}
			}))
			passed[path+"\t"+row.Method] = !isDenied(w.Code)
		}
	}
	return passed
}

// TestRoutesForStrangers checks which routes admit an unauthenticated remote caller, against a
// golden file. There, "after" marks the routes that create the first administrator, which afterward
// only report that one exists. "until" would mean only until an administrator exists.
func TestRoutesForStrangers(t *testing.T) {
	t.Parallel()
	const yes, no, unsaid = settings.Yes, settings.No, settings.Unsaid
	head, cells := []string{"PATH", "METHOD"}, map[string]string{}
	for _, m := range []struct {
		name string
		set  func(*settings.Settings)
	}{
		{"DEFAULT", withAuthSwitches(unsaid, unsaid, unsaid)},
		{"OBSERVE", func(s *settings.Settings) {
			withAuthSwitches(unsaid, unsaid, unsaid)(s)
			s.Auth.Mode = string(settings.AuthObserve)
		}},
		{"ENFORCE", withAuthSwitches(yes, unsaid, unsaid)},
		{"OFF", withAuthSwitches(no, unsaid, unsaid)},
		{"CLIENTS OFF", withAuthSwitches(no, yes, yes)},
		{"ADMIN OFF", withAuthSwitches(yes, no, yes)},
		{"CONSOLE OFF", withAuthSwitches(yes, yes, no)},
		{"BOTH OFF", withAuthSwitches(yes, no, no)},
	} {
		g := newNode(t, m.set)
		before := g.probeRoutes()
		if g.auth.service.HasAdmin() {
			t.Fatalf("%s: a stranger has made an administrator", m.name)
		}
		g.insertUser(t, auth.AdminName, auth.AdminRole)
		head = append(head, m.name)
		for route, after := range g.probeRoutes() {
			cells[route] += "\t" + cmp.Or(map[[2]bool]string{{true, true}: "always", {true, false}: "until", {false, true}: "after"}[[2]bool{before[route], after}], "-")
		}
	}
	rows := []string{}
	for route, row := range cells {
		rows = append(rows, route+row)
	}
	checkGolden(t, "strangers.txt", strings.Join(head, "\t"), rows)
}

// Endpoints that expose credentials require authentication even if authorization is off, so such a
// server must support creating an administrator.
func TestCredentialsWithoutAuthorization(t *testing.T) {
	t.Parallel()
	off := withAuthSwitches(settings.No, settings.Unsaid, settings.Unsaid)
	g := newNode(t, off)
	if w := g.call(http.MethodGet, consoleAPI+"/backups/file", fromLocalhost); !isDenied(w.Code) || !strings.Contains(w.Body.String(), "create the first administrator") {
		t.Errorf("a backup without a login: %d %.200q", w.Code, w.Body)
	}
	if g.auth.setupCode == "" {
		t.Error("there is no code for the first administrator")
	}
	g = newNode(t, func(s *settings.Settings) {
		off(s)
		s.Auth.AdminPassword = testPassword
	})
	g.login(t, "admin", auth.AdminName)
	for _, path := range []string{"/v3/console/ext/backups/file", "/v3/admin/core/bundle"} {
		if anonymous, admin := g.callAs("", http.MethodGet, path, nil), g.callAs("admin", http.MethodGet, path, nil); !isDenied(anonymous.Code) || admin.Code != http.StatusOK {
			t.Errorf("%s: %d for a stranger, %d for the administrator", path, anonymous.Code, admin.Code)
		}
	}
}

func TestAdminAndConsoleAuthSwitches(t *testing.T) {
	t.Parallel()
	const yes, no, unsaid = settings.Yes, settings.No, settings.Unsaid
	for _, c := range []struct {
		clients, admin, console settings.Choice
		adminOpen, consoleOpen  bool
		findings                []string
	}{
		{yes, no, yes, true, false, []string{"admin_api_open"}},
		{yes, no, unsaid, true, false, []string{"admin_api_open"}},
		{yes, yes, no, false, true, []string{"console_open"}},
		{unsaid, unsaid, no, false, true, []string{"console_open"}},
		{no, yes, unsaid, false, false, []string{"auth_open"}},
		{no, unsaid, unsaid, true, true, []string{"auth_open", "management_open"}},
	} {
		g := newNode(t, withAuthSwitches(c.clients, c.admin, c.console))
		g.insertUser(t, auth.AdminName, auth.AdminRole)
		const admin, console = "/v3/admin/core/namespace/list", "/v3/console/core/namespace/list"
		if isDenied(g.callAs("", http.MethodGet, admin, nil).Code) == c.adminOpen || isDenied(g.callAs("", http.MethodGet, console, nil).Code) == c.consoleOpen {
			t.Errorf("%+v: the APIs do not obey their own switches", c)
		}
		if got := g.callConsolePort(t, "", http.MethodGet, admin, ""); isDenied(got.Code) == (c.adminOpen && c.consoleOpen) {
			t.Errorf("%+v: the admin API on the console's port: %+v", c, got)
		}
		var found, want doctor.Findings
		g.env.checkedSettings().Access.CheckOpenAPIs(g.auth.service, &found)
		for _, check := range c.findings {
			want.Add(check, "")
		}
		if !slices.EqualFunc(found, want, func(a, b doctor.Finding) bool { return a.Check == b.Check }) {
			t.Errorf("%+v: the doctor finds %v", c, found)
		}
	}
}
