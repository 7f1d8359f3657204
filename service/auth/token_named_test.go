package auth

import (
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/service"
)

func requireNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cheapHash returns a bcrypt hash with the lowest cost, which keeps tests fast.
func cheapHash(t *testing.T, password string) string {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	requireNoError(t, err)
	return string(hash)
}

// withDeveloper returns a service whose user li may read the namespace dev.
func withDeveloper(t *testing.T) *recordService {
	t.Helper()
	s := openRecordService(t, Options{})
	i := Importer{s.Service}
	requireNoError(t, i.User(t.Context(), "li", cheapHash(t, password), false))
	requireNoError(t, i.Role(t.Context(), "devs", "li"))
	requireNoError(t, i.Permission(t.Context(), "devs", "dev:*:*", "r"))
	return s
}

func TestCreateTokenRejectsInvalidRequests(t *testing.T) {
	s, read := withDeveloper(t), []Permission{{"dev:*:*", "r"}}
	_, _, err := s.CreateToken(t.Context(), "li", NamedToken{Name: "ci", Scope: read}, time.Hour)
	requireNoError(t, err)
	scoped := func(resource, action string) NamedToken {
		return NamedToken{Name: "new", Scope: []Permission{{resource, action}}}
	}
	for name, c := range map[string]struct {
		creator  string
		token    NamedToken
		lifetime time.Duration
		want     service.Code
	}{
		"unknown creator":       {"nobody", scoped("dev:*:*", "r"), time.Hour, service.Unauthorized},
		"creator is a token":    {principalName("li", "ci"), scoped("dev:*:*", "r"), time.Hour, service.Forbidden},
		"duplicate name":        {"li", NamedToken{Name: "ci", Scope: read}, time.Hour, service.Conflict},
		"parenthesis in name":   {"li", NamedToken{Name: "a)", Scope: read}, time.Hour, service.BadParam},
		"zero lifetime":         {"li", scoped("dev:*:*", "r"), 0, service.BadParam},
		"excessive lifetime":    {"li", scoped("dev:*:*", "r"), maxNamedTokenTTL + 1, service.BadParam},
		"no scope":              {"li", NamedToken{Name: "new"}, time.Hour, service.BadParam},
		"too many permissions":  {"li", NamedToken{Name: "new", Scope: slices.Repeat(read, maxScopePermissions+1)}, time.Hour, service.TooLarge},
		"empty action":          {"li", scoped("dev:*:*", ""), time.Hour, service.BadParam},
		"multiline resource":    {"li", scoped("dev:*:a\nb", "r"), time.Hour, service.BadParam},
		"long resource":         {"li", scoped("dev:*:"+strings.Repeat("a", maxResourceBytes), "r"), time.Hour, service.BadParam},
		"console resource":      {"li", scoped(consolePrefix+"users", "r"), time.Hour, service.BadParam},
		"broader action":        {"li", scoped("dev:*:*", "rw"), time.Hour, service.Forbidden},
		"broader resource":      {"li", scoped("dev*:*:*", "r"), time.Hour, service.Forbidden},
		"administrator's token": {"li", NamedToken{Name: "new", Admin: true}, time.Hour, service.Forbidden},
	} {
		if secret, _, err := s.CreateToken(t.Context(), c.creator, c.token, c.lifetime); secret != "" || !service.Is(err, c.want) {
			t.Errorf("%s: secret = %q, error = %v, want code %d", name, secret, err, c.want)
		}
	}
	if all := s.NamedTokens(nil); len(all) != 1 {
		t.Errorf("stored tokens = %+v, want only the first", all)
	}
}

// A failed write must be reported, because the caller would otherwise rely on a change that did
// not happen.
func TestNamedTokenWriteFailures(t *testing.T) {
	ctx, s := t.Context(), withDeveloper(t)
	token := NamedToken{Name: "ci", Scope: []Permission{{"dev:*:*", "r"}}}
	secret, _, err := s.CreateToken(ctx, "li", token, time.Hour)
	requireNoError(t, err)
	s.failWrites.Store(true)
	token.Name = "new"
	_, _, createErr := s.CreateToken(ctx, "li", token, time.Hour)
	for name, err := range map[string]error{
		"create":       createErr,
		"revoke":       s.RevokeToken(ctx, s.Viewer(new("li")), "li", "ci"),
		"narrow scope": s.RemoveNamespaceScopes(ctx, "dev", time.Now()),
		"remove user":  s.RemoveUser(ctx, "li"),
		"reuse name":   Importer{s.Service}.User(ctx, "li", cheapHash(t, password), false),
	} {
		if !service.Is(err, service.Unavailable) {
			t.Errorf("%s: error = %v, want Unavailable", name, err)
		}
	}

	// The user is deleted, but the token record is still stored.
	if _, err := s.Token(secret); err == nil {
		t.Error("the token of a deleted user is valid")
	}
	s.failWrites.Store(false)
	requireNoError(t, Importer{s.Service}.User(ctx, "li", cheapHash(t, password), false))
	if _, err := s.Token(secret); err == nil {
		t.Error("a new user inherited the token of a deleted user")
	}
}
