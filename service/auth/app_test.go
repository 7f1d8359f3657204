package auth

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
)

var (
	readDev  = Permission{"dev:*:*", "r"}
	readProd = Permission{"prod:*:*", "r"}
)

func (s *recordService) createApp(t *testing.T, name string, permissions ...Permission) (password string) {
	t.Helper()
	password, err := s.CreateApplication(t.Context(), name, permissions)
	requireNoError(t, err)
	return password
}

// loginToken returns the access token of a login, or "" if the password is rejected.
func (s *recordService) loginToken(t *testing.T, user, password string) string {
	t.Helper()
	login, err := s.Login(t.Context(), user, password, "")
	if !service.Is(err, service.Unauthorized) {
		requireNoError(t, err)
	}
	return login.Token
}

func (s *recordService) reads(user, namespace string) bool {
	return s.Authorize(user, Resource{Namespace: namespace, Kind: Config}, Read) == nil
}

func requireKey(t *testing.T, err error, key string) {
	t.Helper()
	if e, ok := errors.AsType[*service.Error](err); !ok || e.Key != key {
		t.Fatalf("got %v, want an error with the key %s", err, key)
	}
}

func TestApplicationIsStoredInTheNacosTables(t *testing.T) {
	s := openRecordService(t, Options{})
	secret := s.createApp(t, "orders", readDev, readDev)
	row, err := s.db.User(t.Context(), "orders")
	requireNoError(t, err)
	requireNoError(t, bcrypt.CompareHashAndPassword([]byte(row.Password), []byte(secret)))
	if roles, grants := s.RolesOf("orders"), s.Permissions("", false); !slices.Equal(roles, []string{"app:orders"}) ||
		!slices.Equal(grants, []Grant{{"app:orders", "dev:*:*", "r"}}) {
		t.Errorf("roles %v, permissions %v", roles, grants)
	}

	migrated := openRecordService(t, Options{})
	requireNoError(t, Importer{migrated.Service}.Row(t.Context(), *row, false))
	requireNoError(t, Importer{migrated.Service}.Role(t.Context(), "app:orders", "orders"))
	if !migrated.IsApplication("orders") || migrated.loginToken(t, "orders", secret) == "" {
		t.Error("the rows do not make an application on another server")
	}
}

func TestApplicationCannotActAsAPerson(t *testing.T) {
	s := openRecordService(t, Options{})
	secret := s.createApp(t, "orders", readDev)
	_, _, err := s.OpenSession("orders", "")
	requireKey(t, err, "application_account")
	_, _, err = s.CreateToken(t.Context(), "orders", NamedToken{Name: "ci", Scope: []Permission{readDev}}, 0)
	requireKey(t, err, "application_token")
	requireKey(t, s.ReplacePassword(t.Context(), "orders", secret, "another", ""), "application_password")
	_, err = s.RotatePassword(t.Context(), "orders", "orders")
	requireKey(t, err, "application_password")
}

func TestCreateApplicationRejectsInvalidRequests(t *testing.T) {
	s := withDeveloper(t)
	s.createApp(t, "orders")
	requireNoError(t, s.AddRole(t.Context(), "app:taken", "li"))
	for name, want := range map[string]service.Code{
		"": service.BadParam, "a b": service.BadParam, strings.Repeat("a", 51): service.BadParam, "Nacos": service.BadParam, "ldap_x": service.BadParam,
		"li": service.Conflict, "orders": service.Conflict, "taken": service.Conflict,
	} {
		if _, err := s.CreateApplication(t.Context(), name, nil); service.CodeOf(err) != want {
			t.Errorf("%q: %v", name, err)
		}
	}
	if _, err := s.CreateApplication(t.Context(), "new", []Permission{{"dev:*:*", "x"}}); !service.Is(err, service.BadParam) {
		t.Errorf("an invalid action: %v", err)
	}
	if users := s.Users("", false); !slices.Equal(users, []string{"li", "orders"}) {
		t.Errorf("users: %v", users)
	}
}

func TestFailedCreationCanBeRepeated(t *testing.T) {
	s := openRecordService(t, Options{})
	s.o.Store = storetest.New(s.db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		if p, ok := op.(persistence.AddPermission); ok && p.Resource == readProd.Resource {
			return persistence.Result{}, persistence.ErrNarrow
		}
		return s.db.Apply(ctx, op)
	})
	if _, err := s.CreateApplication(t.Context(), "orders", []Permission{readDev, readProd}); !service.Is(err, service.BadParam) {
		t.Fatal(err)
	}
	s.createApp(t, "orders")
	if s.reads("orders", "dev") {
		t.Error("the application has a permission of the failed request")
	}
}

func TestLongApplicationNamesHaveDistinctRoles(t *testing.T) {
	s, prefix := openRecordService(t, Options{}), strings.Repeat("订", 49)
	s.createApp(t, prefix+"a", readDev)
	s.createApp(t, prefix+"b", readProd)
	if !s.reads(prefix+"a", "dev") || s.reads(prefix+"a", "prod") {
		t.Errorf("permissions: %v", s.Permissions("", false))
	}
}

func TestDeletedApplicationLeavesNothingToInherit(t *testing.T) {
	s := openRecordService(t, Options{})
	s.createApp(t, "orders", readDev)
	s.rotate(t, "orders")
	requireNoError(t, s.DeleteApplication(t.Context(), UserDeletion{User: "orders"}))
	requireNoError(t, s.CreateUser(t.Context(), "orders", password))
	if grants := s.Permissions("", false); len(grants) > 0 || s.IsApplication("orders") || s.applications.get("orders") != nil {
		t.Errorf("permissions %v, application %v", grants, s.IsApplication("orders"))
	}
}

func TestChangeOfPermissionsNeverDeniesWhatBothListsAllow(t *testing.T) {
	s := openRecordService(t, Options{})
	s.createApp(t, "orders", Permission{"dev:*:config/*", "r"}, readProd)
	s.o.Store = storetest.New(s.db, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		r, err := s.db.Apply(ctx, op)
		if s.Reload(ctx) != nil || !s.reads("orders", "dev") {
			t.Errorf("denied after %+v", op)
		}
		return r, err
	})
	requireNoError(t, s.SetApplicationPermissions(t.Context(), "orders", []Permission{readDev}))
	if s.reads("orders", "prod") {
		t.Error("a removed permission still applies")
	}
}

func TestUserBecomesAnApplication(t *testing.T) {
	s := withDeveloper(t)
	token := s.loginToken(t, "li", password)
	for range 2 {
		requireNoError(t, s.AdoptUser(t.Context(), "li", []Permission{readProd}))
	}
	if !s.IsApplication("li") || !s.accepts(token) || s.loginToken(t, "li", password) == "" || !s.reads("li", "dev") || !s.reads("li", "prod") {
		t.Fatal("the user has lost its password, token or permissions")
	}
	next := s.rotate(t, "li")
	if !s.accepts(token) {
		t.Error("the rotation has ended a token from before the user was an application")
	}
	s.finish(t, "li")
	if s.accepts(token) || !s.accepts(s.loginToken(t, "li", next)) {
		t.Error("finishing must end the older token, and no new one")
	}
}

func TestTokenBecomesAnApplication(t *testing.T) {
	s := withDeveloper(t)
	requireNoError(t, s.AddPermission(t.Context(), "devs", readProd.Resource, "r"))
	secret, _, err := s.CreateToken(t.Context(), "li", NamedToken{Name: "ci", Scope: []Permission{readDev, readProd}}, DefaultLifetime)
	requireNoError(t, err)
	requireNoError(t, s.RemovePermission(t.Context(), "devs", readProd.Resource, "r"))
	login := s.loginToken(t, "anybody", secret)
	connection, err := s.CheckToken(login)
	requireNoError(t, err)

	narrowed, err := s.AdoptToken(t.Context(), "orders", "li", "ci", nil)
	requireNoError(t, err)
	requireNoError(t, s.RemoveUser(t.Context(), "li"))
	for _, credential := range []string{secret, login, s.loginToken(t, "anybody", secret)} {
		if user, err := s.Token(credential); err != nil || user != "orders" {
			t.Errorf("authenticated as %q: %v", user, err)
		}
	}
	if !narrowed || !s.reads("orders", "dev") || s.reads("orders", "prod") || len(s.NamedTokens(nil)) > 0 {
		t.Errorf("narrowed %v, permissions %v, tokens %v", narrowed, s.Permissions("", false), s.NamedTokens(nil))
	}
	next := s.rotate(t, "orders")
	if s.CheckConnection(connection, Source{Address: "192.0.2.1"}, time.Now()) != nil || !s.reads(connection.User, "dev") {
		t.Error("a connection from before the change has lost its access")
	}
	_, _, err = s.FinishRotation(t.Context(), RotationEnd{Name: "orders"})
	requireKey(t, err, "password_in_use")
	s.finish(t, "orders")
	if s.accepts(secret) || s.accepts(login) || s.CheckConnection(connection, Source{}, time.Now()) == nil || s.loginToken(t, "orders", next) == "" {
		t.Error("finishing must end the secret, its login token and its connection, and keep the new password")
	}
}

func TestNewCommandsWaitForOlderNodes(t *testing.T) {
	older := []string{"10.0.0.2:8848"}
	s := openRecordService(t, Options{OlderNodes: func() []string { return older }})
	login := Session{User: "li", TTL: s.o.Signer.ttl}
	if _, err := s.CreateApplication(t.Context(), "orders", nil); !service.Is(err, service.Unavailable) || s.AnnouncedTTL(login, "") != login.TTL {
		t.Errorf("%v, tokenTtl %v", err, s.AnnouncedTTL(login, ""))
	}
	older = nil
	s.createApp(t, "orders")
	for _, c := range []struct {
		user, agent string
		isShort     bool
	}{{"li", "Nacos-Java-Client:v1.4.8", true}, {"li", "", true}, {"li", "pharos login", false}, {"LDAP_li", "", false}, {"LDAP_li (token ci)", "", true}} {
		login.User = c.user
		if got := s.AnnouncedTTL(login, c.agent); (got == maxAnnouncedTTL) != c.isShort || (got == login.TTL) == c.isShort {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// A cheap hash must not make a failed login cheap, or its duration would reveal the applications.
func TestWrongPasswordCostsOneUsualComparison(t *testing.T) {
	_, cheap, err := generatePassword()
	requireNoError(t, err)
	for _, c := range []struct {
		hashes passwordHashes
		costs  []int
	}{
		{passwordHashes{}, []int{10}},
		{passwordHashes{current: "plain text"}, []int{10}},
		{passwordHashes{current: defaultPasswordHash}, []int{10}},
		{passwordHashes{current: cheap}, []int{4, 10}},
		{passwordHashes{cheap, cheap}, []int{4, 4, 10}},
		{passwordHashes{cheap, defaultPasswordHash}, []int{4, 10}},
	} {
		var costs []int
		for _, hash := range hashesToCompare(c.hashes, bcryptCost) {
			cost, _ := bcrypt.Cost([]byte(hash))
			costs = append(costs, cost)
		}
		if !slices.Equal(costs, c.costs) {
			t.Errorf("%+v: costs %v, want %v", c.hashes, costs, c.costs)
		}
	}
}
