package auth

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// withTwoAdmins makes li and root administrators. li has the tokens "dev", which her other role
// covers, and "prod" and "all", which it does not. All of them are in use, unlike her token "unused".
func withTwoAdmins(t *testing.T) (s *recordService, secrets map[string]string) {
	t.Helper()
	ctx := t.Context()
	s, secrets = withDeveloper(t), map[string]string{}
	requireNoError(t, Importer{s.Service}.User(ctx, "root", cheapHash(t, password), false))
	requireNoError(t, s.AppointAdmin(ctx, "root"))
	requireNoError(t, s.AppointAdmin(ctx, "li"))
	prod := []Permission{{"prod:*:config/*", "r"}}
	for _, token := range []NamedToken{{Name: "dev", Scope: []Permission{{"dev:*:*", "r"}}}, {Name: "prod", Scope: prod}, {Name: "all", Admin: true}, {Name: "unused", Scope: prod}} {
		secret, _, err := s.CreateToken(ctx, "li", token, time.Hour)
		requireNoError(t, err)
		secrets[token.Name] = secret
		if token.Name != "unused" && !s.accepts(secret) {
			t.Fatalf("the token %s is rejected", token.Name)
		}
	}
	return s, secrets
}

func (s *recordService) demote(ctx context.Context, user string) error {
	return s.ChangeRoles(ctx, Viewer{}, RoleChange{User: user, Remove: []string{AdminRole}})
}

// namedTokens returns the sorted names of the tokens in a refusal of the guard.
func namedTokens(refusal error) string {
	var names []string
	for _, match := range regexp.MustCompile(`token (\w+) of `).FindAllStringSubmatch(fmt.Sprint(refusal), -1) {
		names = append(names, match[1])
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func TestRemovingAdminRoleProtectsTokensInUse(t *testing.T) {
	s, _ := withTwoAdmins(t)
	ctx := t.Context()
	cutsOff := func() string { return namedTokens(s.demote(ctx, "li")) }
	if got := cutsOff(); got != "all, prod" || !s.IsAdmin("li") {
		t.Fatalf("the rejection names %q", got)
	}
	requireNoError(t, s.AddPermission(ctx, "devs", "prod:*:*", "r"))
	if got := cutsOff(); got != "all" {
		t.Fatalf("with another role that covers prod, the rejection names %q", got)
	}
	requireNoError(t, s.demote(WithForce(ctx), "li"))
	if s.IsAdmin("li (token all)") {
		t.Error("the token is still an administrator")
	}
}

func TestRemovingAdminRoleOfAGroupProtectsTokensOfItsMembers(t *testing.T) {
	s, _ := withTwoAdmins(t)
	ctx := t.Context()
	s.o.Second = &LDAP{}
	requireNoError(t, s.storeExternalUser(ctx, "LDAP_wu", externalUser{Groups: []string{"ops"}}))
	for _, holder := range []string{"GROUP_ops", "LDAP_wu"} {
		requireNoError(t, s.grantAdminRole(ctx, holder))
	}
	s.accepts(createReadToken(t, s, "LDAP_wu", "ci", time.Hour))
	requireNoError(t, s.demote(ctx, "LDAP_wu")) // the group still makes wu an administrator
	if err := s.demote(ctx, "GROUP_ops"); namedTokens(err) != "ci" {
		t.Errorf("error = %v, want one that names the token", err)
	}
}

func TestDeletingAnAdministratorKeepsTransferredPermissions(t *testing.T) {
	s, secrets := withTwoAdmins(t)
	ctx := t.Context()
	if warning := s.ValidTokensWarning("li"); !strings.Contains(warning, "stay valid: all, dev, prod, unused;") {
		t.Errorf("warning = %q", warning)
	}
	if _, err := s.DeleteUser(ctx, UserDeletion{User: "li", Caller: "root"}); service.ParamsOf(err)["reason"] != "admin_delete" {
		t.Fatalf("without a choice for the tokens: %v", err)
	}
	moved, err := s.DeleteUser(ctx, UserDeletion{User: "li", Caller: "root", Transfer: true})
	if err != nil || len(moved) != 3 || s.Exists("li") {
		t.Fatalf("transferred %+v, %v", moved, err)
	}
	user, err := s.Token(secrets["prod"])
	requireNoError(t, err)
	requireNoError(t, s.Authorize(user, Resource{Namespace: "prod", Group: "G", Kind: Config, Name: "a"}, Read))
	if s.IsAdmin(user) || !s.IsAdmin("root (token all)") {
		t.Errorf("the permissions have changed: %+v", moved)
	}

	if _, err := s.DeleteUser(ctx, UserDeletion{User: "root", Caller: "root", Force: true}); service.ParamsOf(err)["reason"] != "admin_last" || !s.accepts(secrets["all"]) {
		t.Errorf("deleting the last administrator: %v", err)
	}
}
