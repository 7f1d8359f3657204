package auth

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// credentials holds one credential of each kind for a user.
type credentials struct{ login, session, named string }

// withAdministrator returns a service whose only administrator is AdminName, and that user's credentials.
func withAdministrator(t *testing.T) (*recordService, credentials) {
	t.Helper()
	s := withDeveloper(t)
	_, err := s.CreateAdmin(t.Context(), password)
	requireNoError(t, err)
	login, err := s.Login(t.Context(), AdminName, password, "")
	requireNoError(t, err)
	session, _, err := s.OpenSession(AdminName, "")
	requireNoError(t, err)
	named, _, err := s.CreateToken(t.Context(), AdminName, NamedToken{Name: "ci", Admin: true}, time.Hour)
	requireNoError(t, err)
	return s, credentials{login.Token, session, named}
}

func (c credentials) countValid(s *recordService) int {
	_, errLogin := s.Token(c.login)
	_, errSession := s.Session(c.session)
	_, errNamed := s.Token(c.named)
	return len(slices.DeleteFunc([]error{errLogin, errSession, errNamed}, func(err error) bool { return err != nil }))
}

// withPublicAdmin returns a service on the accounts of the Nacos schema.
func withPublicAdmin(t *testing.T) *recordService {
	t.Helper()
	s := withDeveloper(t)
	requireNoError(t, Importer{s.Service}.User(t.Context(), AdminName, cheapHash(t, "nacos"), false))
	requireNoError(t, Importer{s.Service}.Role(t.Context(), AdminRole, AdminName))
	return s
}

// The rows change as by SQL, which revokes nothing.
func TestSuspendedAccountHasNoAccess(t *testing.T) {
	for name, c := range map[string]struct {
		password string
		enabled  bool
		want     error
	}{
		"public password": {"nacos", true, ErrPublicPassword},
		"disabled":        {password, false, errDisabled},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			s, earlier := withAdministrator(t)
			if n := earlier.countValid(s); n != 3 {
				t.Fatalf("%d credentials are valid before the change, want 3", n)
			}
			requireNoError(t, s.commit(ctx, persistence.UpdatePassword{Name: AdminName, Password: cheapHash(t, c.password), Enabled: &c.enabled}))
			if n := earlier.countValid(s); n != 0 {
				t.Errorf("%d earlier credentials are still valid", n)
			}
			if s.HasAdmin() || s.IsAdmin(AdminName) || s.Authorize(AdminName, Resource{Namespace: "dev", Kind: Config}, Read) == nil {
				t.Error("the account still has permissions")
			}
			if _, err := s.Login(ctx, AdminName, c.password, ""); !errors.Is(err, c.want) {
				t.Errorf("Login() error = %v, want %v", err, c.want)
			}
			if err := s.ReplacePassword(ctx, AdminName, c.password, "taken over", ""); !errors.Is(err, c.want) {
				t.Errorf("ReplacePassword() error = %v, want %v", err, c.want)
			}
			if _, err := s.Login(ctx, AdminName, "wrong", ""); !errors.Is(err, ErrAnonymous) {
				t.Errorf("a wrong password: error = %v, want the usual one", err)
			}
			if len(s.Roles(AdminName, AdminRole, false)) != 1 {
				t.Error("the role assignment is no longer listed")
			}

			reset, err := s.PreparePasswordReset(AdminName, "a new password")
			requireNoError(t, err)
			requireNoError(t, s.ResetPassword(ctx, reset))
			if login, err := s.Login(ctx, AdminName, "a new password", ""); err != nil || !login.Admin {
				t.Errorf("after a reset: %+v, %v", login, err)
			}
		})
	}
}

// bcrypt repeats a password with a NUL in between, so this string matches the hash of "nacos".
func TestEquivalentOfThePublicPasswordIsRejected(t *testing.T) {
	if _, err := withPublicAdmin(t).Login(t.Context(), AdminName, "nacos\x00nacos", ""); !errors.Is(err, ErrPublicPassword) {
		t.Errorf("Login() error = %v, want ErrPublicPassword", err)
	}
}

func TestPublicPasswordCannotBeSet(t *testing.T) {
	ctx, s := t.Context(), withPublicAdmin(t)
	_, errCreate := s.CreateAdmin(ctx, "nacos")
	_, errSetup := s.SetUpAdmin(ctx, AdminName, "nacos", true)
	_, errReset := s.PreparePasswordReset("", "nacos")
	for i, err := range []error{errCreate, errSetup, errReset, s.ChangePassword(ctx, AdminName, "nacos"), s.ChangePassword(ctx, AdminName, "nacos\x00nacos")} {
		if !errors.Is(err, ErrPublicPasswordChosen) {
			t.Errorf("call %d: error = %v, want ErrPublicPasswordChosen", i, err)
		}
	}
}

func TestNoAdministratorGetsThePublicPassword(t *testing.T) {
	ctx, s := t.Context(), withDeveloper(t)
	requireNoError(t, s.ChangePassword(ctx, "li", "nacos"))
	if err := s.AppointAdmin(ctx, "li"); !service.Is(err, service.BadParam) || s.IsAdmin("li") {
		t.Errorf("AppointAdmin() error = %v, want BadParam", err)
	}
	requireNoError(t, s.ChangePassword(ctx, "li", password))
	requireNoError(t, s.AppointAdmin(ctx, "li"))
	if err := s.ChangePassword(ctx, "li", "nacos"); !errors.Is(err, ErrPublicPasswordChosen) {
		t.Errorf("ChangePassword() error = %v, want ErrPublicPasswordChosen", err)
	}
}

func TestAnonymousTokenNeverIdentifiesAUser(t *testing.T) {
	s := withPublicAdmin(t)
	token := s.AnonymousLogin(AdminName).Token
	if user, err := s.Token(token); user != "" || !errors.Is(err, ErrPublicPassword) {
		t.Errorf("Token() = %q, %v, want ErrPublicPassword", user, err)
	}
	requireNoError(t, s.ChangePassword(t.Context(), AdminName, password))
	if user, err := s.Token(token); user != "" || !errors.Is(err, ErrExpired) {
		t.Errorf("with another password: Token() = %q, %v, want ErrExpired", user, err)
	}
}

func TestSetupLeavesThePublicAccountUnlessItIsNamed(t *testing.T) {
	for _, c := range []struct{ existing, user, want string }{{"", "", "admin"}, {"Admin", "", "admin2"}, {"", "root", "root"}, {"", AdminName, AdminName}} {
		ctx, s := t.Context(), withPublicAdmin(t)
		if c.existing != "" {
			requireNoError(t, s.CreateUser(ctx, c.existing, password))
		}
		if _, err := s.SetUpAdmin(ctx, "li", password, false); !service.Is(err, service.Forbidden) {
			t.Errorf("an existing user without the code: error = %v, want Forbidden", err)
		}
		admin, err := s.SetUpAdmin(ctx, c.user, password, false)
		requireNoError(t, err)
		if admin.User != c.want || !s.IsAdmin(c.want) || (len(s.PublicPasswordUsers()) > 0) == (c.want == AdminName) {
			t.Errorf("%+v: created %q; the public password remains for %q", c, admin.User, s.PublicPasswordUsers())
		}
	}
}

func TestImportStoresTheDisabledFlag(t *testing.T) {
	s := withDeveloper(t)
	for i, disabled := range []bool{true, false, true} {
		requireNoError(t, Importer{s.Service}.Row(t.Context(), persistence.User{Name: "wang", Password: cheapHash(t, password), Disabled: disabled}, i > 0))
		if _, err := s.Login(t.Context(), "wang", password, ""); (err != nil) != disabled {
			t.Errorf("import %d, disabled %t: Login() error = %v", i, disabled, err)
		}
	}
}

func TestPublicPasswordMakesNoAdministratorUnderAnyName(t *testing.T) {
	ctx, s := t.Context(), withDeveloper(t)
	for _, name := range []string{"root", "admin"} {
		requireNoError(t, Importer{s.Service}.User(ctx, name, cheapHash(t, "nacos"), false))
		if _, err := s.Login(ctx, name, "nacos", ""); err != nil {
			t.Errorf("%s as an ordinary user: Login() error = %v", name, err)
		}
		requireNoError(t, Importer{s.Service}.Role(ctx, AdminRole, name))
		if _, err := s.Login(ctx, name, "nacos", ""); !errors.Is(err, ErrPublicPassword) {
			t.Errorf("%s: Login() error = %v, want ErrPublicPassword", name, err)
		}
	}
	if got := s.OnlyPublicAdmins(); s.HasAdmin() || s.HasShippedPassword() || !slices.Equal(got, []string{"admin", "root"}) {
		t.Errorf("HasAdmin() = %t, HasShippedPassword() = %t, OnlyPublicAdmins() = %q", s.HasAdmin(), s.HasShippedPassword(), got)
	}
	if _, err := s.Token(s.AnonymousLogin("root").Token); !errors.Is(err, ErrPublicPassword) {
		t.Errorf("the anonymous token: error = %v, want ErrPublicPassword", err)
	}
	if admin, err := s.SetUpAdmin(ctx, "", password, false); err != nil || admin.User != AdminName || len(s.OnlyPublicAdmins()) > 0 {
		t.Errorf("SetUpAdmin() = %+v, %v", admin, err)
	}
	reset, err := s.PreparePasswordReset("root", password)
	requireNoError(t, err)
	requireNoError(t, s.ResetPassword(ctx, reset))
	if got := s.PublicPasswordUsers(); !s.IsAdmin("root") || !slices.Equal(got, []string{"admin"}) {
		t.Errorf("after a reset: IsAdmin() = %t, PublicPasswordUsers() = %q", s.IsAdmin("root"), got)
	}
}

func TestLDAPPlaceholderSuspendsOnlyIfItCanLogIn(t *testing.T) {
	for _, ldap := range []bool{true, false} {
		const name = ldapPrefix + "ann"
		d := newSnapshot([]persistence.User{{Name: name, Password: cheapHash(t, "nacos")}}, []persistence.Role{{Role: AdminRole, User: name}}, nil)
		d.markPublicPasswords(&publicHashCheck{}, loginMethods{ldap: ldap})
		if d.hasPublicPassword(name) == ldap {
			t.Errorf("LDAP %t: the suspended users are %q", ldap, d.publicUsers)
		}
	}
}

func TestReloadRepeatsNoComparison(t *testing.T) {
	s, _ := withAdministrator(t)
	check := &s.tables.public
	check.mu.Lock()
	check.results[s.hashOf(AdminName)] = func() bool { return true } // a comparison would return false
	check.mu.Unlock()
	requireNoError(t, s.Reload(t.Context()))
	if len(s.PublicPasswordUsers()) != 1 {
		t.Error("the reload compared a known hash again")
	}
}
