package auth

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
)

func TestImportRejectsInvalidInput(t *testing.T) {
	s, _ := openService(t)
	ctx, i, hash := t.Context(), Importer{s}, cheapHash(t, password)
	for name, err := range map[string]error{
		"plaintext password": i.User(ctx, "li", password, false),
		"truncated hash":     i.User(ctx, "li", hash[:30], false),
		"excessive cost":     i.User(ctx, "li", strings.Replace(hash, "$04$", "$15$", 1), false),
		"blank name":         i.User(ctx, " ", hash, false),
		"long name":          i.User(ctx, strings.Repeat("a", maxNameLength+1), hash, false),
		"unknown action":     i.Permission(ctx, "devs", "dev:*:*", "x"),
	} {
		if !service.Is(err, service.BadParam) {
			t.Errorf("%s: error = %v, want BadParam", name, err)
		}
	}
	if s.hashOf("li") != "" {
		t.Error("a rejected user was stored")
	}
}

func TestImportReplacesAPasswordOnlyOnRequest(t *testing.T) {
	ctx, s := t.Context(), withDeveloper(t)
	for _, c := range []struct {
		replace        bool
		valid, invalid string
	}{{false, password, "imported"}, {true, "imported", password}} {
		requireNoError(t, Importer{s.Service}.User(ctx, "li", cheapHash(t, "imported"), c.replace))
		if _, err := s.Login(ctx, "li", c.valid, ""); err != nil {
			t.Errorf("replace = %t: login with %q: %v", c.replace, c.valid, err)
		}
		if _, err := s.Login(ctx, "li", c.invalid, ""); !service.Is(err, service.Unauthorized) {
			t.Errorf("replace = %t: login with %q: %v, want Unauthorized", c.replace, c.invalid, err)
		}
	}
}
