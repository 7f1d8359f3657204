package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// apply writes ops directly to the database, and reloads the auth service.
func (tn testNode) apply(t *testing.T, ops ...persistence.Op) {
	t.Helper()
	for _, op := range ops {
		_, err := tn.store.mainDB.Apply(t.Context(), op)
		st.Must(t, err)
	}
	st.Must(t, tn.auth.service.Reload(t.Context()))
}

func TestOnlyAdministratorsWhoCanLogInCount(t *testing.T) {
	t.Parallel()
	hash, err := cheapHash()
	st.Must(t, err)
	for _, c := range []struct {
		name, password string
		providers      auth.InspectOptions
		counts         bool
	}{
		{name: "root", password: hash, counts: true},
		{name: "root", password: "$2y" + hash[3:], counts: true},
		{name: "root", password: "{bcrypt}" + hash},
		{name: "root", password: hash[:50]},
		{name: "root", password: "plain text"},
		{name: "root", providers: auth.InspectOptions{LDAP: true, OIDC: true}},
		{name: "LDAP_ann", providers: auth.InspectOptions{OIDC: true}},
		{name: "LDAP_ann", providers: auth.InspectOptions{LDAP: true}, counts: true},
		{name: "OIDC_ann", providers: auth.InspectOptions{LDAP: true}},
		{name: "OIDC_ann", providers: auth.InspectOptions{OIDC: true}, counts: true},
		{name: "GROUP_ops"},
		{name: "GROUP_ops", providers: auth.InspectOptions{OIDC: true}, counts: true},
	} {
		db, err := persistence.Open(t.TempDir() + "/accounts.db")
		st.Must(t, err)
		ops := []persistence.Op{persistence.AddRole{Role: auth.AdminRole, User: c.name}, persistence.CreateUser{Name: "app", Password: hash}}
		if c.password != "" {
			ops = append(ops, persistence.CreateUser{Name: c.name, Password: c.password})
		}
		for _, op := range ops {
			_, err = db.Apply(t.Context(), op)
			st.Must(t, err)
		}
		got, err := auth.InspectAccounts(t.Context(), db, c.providers)
		st.Must(t, err)
		st.Must(t, db.Close())
		if len(got.Admins) == 1 != c.counts || len(got.LockedAdmins) == 1 == c.counts || strings.Join(got.WithoutPermission, " ") != "app" {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestAdministratorOfDisabledProviderKeepsManagementClosed(t *testing.T) {
	t.Parallel()
	g := newNode(t, func(*settings.Settings) {})
	g.apply(t, persistence.AddRole{Role: auth.AdminRole, User: "LDAP_ann"})
	st.Equal(t, "status", g.call(http.MethodGet, "/nacos/v1/core/cluster/nodes", nil).Code, http.StatusForbidden)
	st.Equal(t, "setup is possible", g.auth.service.HasAdmin(), false)
}

func TestSetupTakesOverAnAccountOnlyWithTheCode(t *testing.T) {
	t.Parallel()
	g := newNode(t, func(*settings.Settings) {})
	g.insertUser(t, auth.AdminName, "")
	g.login(t, "app", auth.AdminName)
	g.apply(t, persistence.AddRole{Role: auth.AdminRole, User: "renamed"})
	st.Equal(t, "management from this machine", g.call(http.MethodGet, "/nacos/v1/core/cluster/nodes", withHeaders()).Code, http.StatusOK)
	state := g.call(http.MethodGet, "/nacos/v3/console/ext/capabilities", withHeaders()).Body.String()
	if !strings.Contains(state, `"setupNeeded":true,"setupHere":false`) || !strings.Contains(state, `"setupReplaces":true`) {
		t.Errorf("capabilities: %s", state)
	}

	const setup = "/nacos/v1/auth/users/admin?password=a-new-password&code="
	st.Equal(t, "without the code", g.call(http.MethodPost, setup, withHeaders()).Code, http.StatusForbidden)
	st.Equal(t, "from another site", g.call(http.MethodPost, setup+g.auth.setupCode, withHeaders("Sec-Fetch-Site", "cross-site")).Code, http.StatusForbidden)
	if w := g.call(http.MethodPost, setup+g.auth.setupCode, nil); !strings.Contains(w.Body.String(), "replaced the password") {
		t.Fatalf("with the code: %d %s", w.Code, w.Body)
	}
	s, err := g.auth.service.Login(t.Context(), auth.AdminName, "a-new-password", "")
	st.Must(t, err)
	st.Equal(t, "administrator", s.Admin, true)
	if _, err := g.auth.service.Token(g.tokens["app"]); err == nil {
		t.Error("a token for the replaced password is still valid")
	}
	if err := g.auth.service.RemoveRole(t.Context(), auth.AdminRole, auth.AdminName); err == nil {
		t.Error("removed the only administrator who can log in")
	}
	st.Must(t, g.auth.service.RemoveRole(t.Context(), auth.AdminRole, "renamed"))
}

func TestPasswordSettingPromotesOnlyIfItMatches(t *testing.T) {
	t.Parallel()
	g := newNode(t, func(s *settings.Settings) { s.Auth.Enabled = settings.Yes })
	g.insertUser(t, auth.AdminName, "")
	for _, password := range []string{"another password", testPassword} {
		g.env.settings.Auth.AdminPassword = password
		st.Must(t, g.auth.bootstrapAdmin(t.Context()))
		st.Equal(t, password, g.auth.service.HasAdmin(), password == testPassword)
		g.login(t, "app", auth.AdminName) // the password is unchanged
	}
}
