package auth

import (
	"testing"
)

func TestRules(t *testing.T) {
	t.Parallel()
	orders := Resource{Namespace: "dev", Group: "G", Kind: "naming", Name: "orders"}
	for _, c := range []struct {
		pattern, actions string
		r                Resource
		action           Action
		want             bool
	}{
		{":*:*", "r", Resource{Group: "G", Kind: "config", Name: "a"}, Read, true},
		{":*:*", "r", Resource{Group: "G", Kind: "config", Name: "a"}, Write, false},
		{":*:*", "rw", orders, Read, false},
		{"public:*:*", "r", Resource{Namespace: "public", Group: "G", Kind: "config", Name: "a"}, Read, true},
		{"public:*:*", "r", Resource{Group: "G", Kind: "config", Name: "a"}, Read, true},
		{"dev:*:*", "rw", orders, Write, true},
		{"dev:G:naming/*", "r", orders, Read, true},
		{"dev:G:config/*", "r", orders, Read, false},
		{"dev:G:naming/ord*", "r", orders, Read, true},
		{"dev:G:naming/*s", "r", orders, Read, true},
		{"dev:G:naming/or*er*", "r", orders, Read, true},
		{"dev:G:naming/order", "r", orders, Read, false},
		{"dev:.*:naming/.*", "r", orders, Read, true},
		{"*", "rw", orders, Write, true},
		{"*", "rw", Resource{Fixed: "nacos/admin"}, Write, true},
		{"*:*:*", "rw", Resource{Fixed: "nacos/admin"}, Write, false},
		{"dev:*:*", "rw", Resource{Fixed: "nacos/admin"}, Read, false},
		{"nacos/admin", "r", Resource{Fixed: "nacos/admin"}, Read, true},
		// A dot is literal, and a group wildcard cannot span a colon.
		{"dev:G:config/app.yaml", "r", Resource{Namespace: "dev", Group: "G", Kind: "config", Name: "appXyaml"}, Read, false},
		{"dev:G*:config/x", "r", Resource{Namespace: "dev", Group: "G", Kind: "config", Name: "y:config/x"}, Read, false},
		{"dev:G:naming/orders", "r", Resource{Namespace: "dev", Group: "G", Kind: "naming"}, Read, false},
		// Only a permission that names the kind reveal grants it.
		{"dev:*:*", "rw", Resource{Namespace: "dev", Group: "G", Kind: Reveal, Name: "a"}, Read, false},
		{"*", "rw", Resource{Namespace: "dev", Group: "G", Kind: Reveal, Name: "a"}, Read, false},
		{"*:*:*", "rw", Resource{Namespace: "dev", Group: "G", Kind: Reveal, Name: "a"}, Read, false},
		{"dev:*:config/*", "rw", Resource{Namespace: "dev", Group: "G", Kind: Reveal, Name: "a"}, Read, false},
		{"dev:*:reveal/*", "r", Resource{Namespace: "dev", Group: "G", Kind: Reveal, Name: "a"}, Read, true},
		{"dev:*:reveal/*", "r", Resource{Namespace: "dev", Kind: Reveal}, Read, true},
		{"dev:G:reveal/a", "r", Resource{Namespace: "dev", Group: "G", Kind: Reveal, Name: "b"}, Read, false},
		{"dev:*:reveal/*", "rw", Resource{Namespace: "dev", Group: "G", Kind: "config", Name: "a"}, Read, false},
		{"", "rw", orders, Read, false},
	} {
		p := newRule("role", c.pattern, c.actions)
		if got := p.allows(c.r, c.action); got != c.want {
			t.Errorf("%q %s on %s, %c: %v", c.pattern, c.actions, c.r, c.action, got)
		}
	}
}

func BenchmarkAuthorize(b *testing.B) {
	s, _ := openService(b)
	ctx := b.Context()
	for _, err := range []error{
		s.CreateUser(ctx, "u", "password"), s.AddRole(ctx, "r", "u"), s.AddPermission(ctx, "r", "other:*:*", "rw"), s.AddPermission(ctx, "r", "dev:*:naming/*", "rw"),
	} {
		if err != nil {
			b.Fatal(err)
		}
	}
	l, err := s.Login(ctx, "u", "password", "")
	if err != nil {
		b.Fatal(err)
	}
	r := Resource{Namespace: "dev", Group: "G", Kind: "naming", Name: "orders"}
	b.ReportAllocs()
	for b.Loop() {
		u, err := s.Token(l.Token)
		if err == nil {
			err = s.Authorize(u, r, Write)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
