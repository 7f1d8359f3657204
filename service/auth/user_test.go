package auth

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestUserManagementRejectsInvalidInput(t *testing.T) {
	ctx, s := t.Context(), withDeveloper(t)
	for name, err := range map[string]error{
		"blank username":        s.CreateUser(ctx, " ", password),
		"trailing space":        s.CreateUser(ctx, "carl ", password),
		"leading space":         s.CreateUser(ctx, " ann", password),
		"empty password":        s.ChangePassword(ctx, "li", ""),
		"token-shaped password": s.ChangePassword(ctx, "li", secretPrefix+strings.Repeat("A", secretLength)),
		"blank role":            s.AddRole(ctx, " ", "li"),
		"blank resource":        s.AddPermission(ctx, "devs", " ", "r"),
		"unknown action":        s.AddPermission(ctx, "devs", "dev:*:*", "wr"),
	} {
		if !service.Is(err, service.BadParam) {
			t.Errorf("%s: error = %v, want BadParam", name, err)
		}
	}
}

func TestLastAdministratorKeepsTheRole(t *testing.T) {
	ctx, s := t.Context(), withDeveloper(t)
	i := Importer{s.Service}
	requireNoError(t, i.User(ctx, "wang", cheapHash(t, password), false))
	requireNoError(t, i.Role(ctx, AdminRole, "li"))
	requireNoError(t, i.Role(ctx, AdminRole, "wang"))
	if err := s.RemoveRole(ctx, AdminRole, ""); !service.Is(err, service.BadParam) {
		t.Errorf("removing the role from all users: %v, want BadParam", err)
	}
	requireNoError(t, s.RemoveRole(ctx, AdminRole, "li"))
	if err := s.RemoveRole(ctx, AdminRole, "wang"); !service.Is(err, service.BadParam) {
		t.Errorf("removing the last administrator: %v, want BadParam", err)
	}
	if s.IsAdmin("li") || !s.IsAdmin("wang") {
		t.Errorf("administrators: li = %t, wang = %t, want only wang", s.IsAdmin("li"), s.IsAdmin("wang"))
	}
}

// Initial setup must not promote an existing user or change that user's password.
func TestCreateAdminWhenTheNameIsTaken(t *testing.T) {
	s, _ := openService(t)
	hash := cheapHash(t, password)
	requireNoError(t, Importer{s}.User(t.Context(), AdminName, hash, false))
	if _, err := s.CreateAdmin(t.Context(), "another"); !service.Is(err, service.BadParam) {
		t.Errorf("CreateAdmin() error = %v, want BadParam", err)
	}
	requireNoError(t, s.Reload(t.Context()))
	if s.HasAdmin() || s.hashOf(AdminName) != hash {
		t.Error("the existing user was changed")
	}
}

func TestDefaultPasswordIsFoundWithAnySalt(t *testing.T) {
	s := withDeveloper(t)
	for _, next := range []string{"first", "nacos", "second"} {
		requireNoError(t, s.ChangePassword(t.Context(), "li", next))
		wait.True(t, "the result for "+next, func() bool { return s.HasShippedPassword() == (next == "nacos") })
	}
}

func TestDefaultPasswordScanSkipsGeneratedPasswords(t *testing.T) {
	s := openRecordService(t, Options{})
	s.createApp(t, "orders")
	requireNoError(t, Importer{s.Service}.User(t.Context(), "legacy", defaultPasswordHash, false))
	requireNoError(t, s.Reload(t.Context()))
	requireNoError(t, s.AdoptUser(t.Context(), "legacy", nil))
	comparisons := 0
	found := s.scanPasswords(func() bool {
		comparisons++
		return true
	})
	if !found || comparisons > 0 {
		t.Errorf("found = %t after %d comparisons", found, comparisons)
	}
}

func TestPasswordLimitNamesItsUnit(t *testing.T) {
	s := withDeveloper(t)
	for want, long := range map[string]string{"72 characters": strings.Repeat("x", 73), "72 bytes": strings.Repeat("密", 25)} {
		if err := s.ChangePassword(t.Context(), "li", long); !strings.Contains(service.Text(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
