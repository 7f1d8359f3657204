package auth

import (
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
)

func TestTokensEndWithTheirLDAPUser(t *testing.T) {
	t.Parallel()
	address, stop := startSlapd(t)
	ctx, s := t.Context(), withDeveloper(t)
	directory := newTestLDAP(t, address, nil)
	s.o.Second = directory
	requireNoError(t, Importer{s.Service}.User(ctx, "LDAP_local", cheapHash(t, password), false))
	requireNoError(t, Importer{s.Service}.User(ctx, "LDAP_gone", cheapHash(t, publicPassword), false)) // the row that Nacos creates
	secrets := map[string]string{"gone": storeOldToken(t, s, "LDAP_gone", "gone", time.Hour), "twin": storeOldToken(t, s, "LDAP_twin", "twin", time.Hour)}
	for _, user := range []string{"alice", "bob", "local"} {
		requireNoError(t, s.AddRole(ctx, "devs", ldapPrefix+user))
		secrets[user] = createReadToken(t, s, ldapPrefix+user, user, DefaultLifetime)
	}
	// expect runs checks with l, and compares the tokens that have ended.
	expect := func(step string, l *LDAP, checks int, want string) {
		t.Helper()
		check, ended := &directoryCheck{auth: s.Service, ldap: l}, []string{}
		for range checks {
			_ = check.run(ctx)
		}
		for _, user := range []string{"alice", "bob", "gone", "local", "twin"} {
			if !s.accepts(secrets[user]) {
				ended = append(ended, user)
			}
		}
		if strings.Join(ended, " ") != want {
			t.Fatalf("%s: ended tokens = %q, want %q", step, ended, want)
		}
	}
	for step, change := range map[string]func(*LDAPOptions){
		"wrong search password": func(o *LDAPOptions) { o.BindPassword = "wrong" },
		"missing base":          func(o *LDAPOptions) { o.BaseDN = "ou=typo,dc=example,dc=org" },
		"unused attribute":      func(o *LDAPOptions) { o.Attribute = "mail" },
	} {
		expect(step, newTestLDAP(t, address, change), missesBeforeRevocation, "")
	}
	expect("too few checks", directory, missesBeforeRevocation-1, "")
	expect("correct settings", directory, missesBeforeRevocation, "gone")
	expect("wrong attribute", newTestLDAP(t, address, func(o *LDAPOptions) { o.Attribute = "cn" }), missesBeforeRevocation, "gone")
	expect("narrow base", newTestLDAP(t, address, func(o *LDAPOptions) { o.BaseDN = "cn=person 1,dc=example,dc=org" }), missesBeforeRevocation, "gone")

	c, disconnect, err := directory.connect(ctx)
	requireNoError(t, err)
	defer disconnect()
	requireNoError(t, c.Del(ldap.NewDelRequest("cn=person 0,dc=example,dc=org", nil)))
	expect("alice has left", directory, missesBeforeRevocation, "alice gone")
	stop()
	expect("unreachable", directory, missesBeforeRevocation, "alice gone")
}
