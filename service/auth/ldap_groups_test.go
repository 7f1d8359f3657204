package auth

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/pharos-registry/pharos/service"
)

const (
	devs   = "cn=devs,ou=groups,dc=example,dc=org"
	admins = "cn=admins,ou=groups,dc=example,dc=org"
	alice  = "cn=person 0,dc=example,dc=org"
)

// startLDAPWithGroups starts an LDAP server in which bob is in admins, and alice is in devs and in
// a group outside ou=groups.
func startLDAPWithGroups(t *testing.T) (address string, c *ldap.Conn) {
	t.Helper()
	address, _ = startSlapd(t)
	c, err := ldap.DialURL("ldap://" + address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	unit := ldap.NewAddRequest("ou=groups,dc=example,dc=org", nil)
	unit.Attribute("objectClass", []string{"organizationalUnit"})
	err = errors.Join(c.Bind("cn=admin,dc=example,dc=org", ldapRootPassword), c.Add(unit))
	for group, member := range map[string]string{devs: alice, "cn=admins,dc=example,dc=org": alice, admins: "cn=person 1,dc=example,dc=org"} {
		r := ldap.NewAddRequest(group, nil)
		r.Attribute("objectClass", []string{"groupOfNames"})
		r.Attribute("member", []string{member, "cn=nobody"})
		err = errors.Join(err, c.Add(r))
	}
	if err != nil {
		t.Fatal(err)
	}
	return address, c
}

func TestLDAPGroups(t *testing.T) {
	t.Parallel()
	address, _ := startLDAPWithGroups(t)
	search := func(o *LDAPOptions) { o.GroupAttribute, o.GroupFilter = "", "(member={dn})" }
	for name, c := range map[string]struct {
		change       func(*LDAPOptions)
		user, groups string
		admin        bool
	}{
		"by the attribute":        {func(*LDAPOptions) {}, "alice", "admins devs", false},
		"by a search":             {search, "alice", "admins devs", false},
		"below a base":            {func(o *LDAPOptions) { o.GroupBase = "OU=Groups,dc=example,dc=org" }, "alice", "devs", false},
		"an administrator":        {search, "bob", "admins", true},
		"another spelling":        {search, "Bob", "", false},
		"any case":                {func(o *LDAPOptions) { o.CaseSensitive = false }, "Bob", "admins", true},
		"an attribute of nobody":  {func(o *LDAPOptions) { o.GroupAttribute = "isMemberOf" }, "alice", "", false},
		"a search that fails":     {func(o *LDAPOptions) { search(o); o.GroupBase = "ou=gone,dc=example,dc=org" }, "alice", "", false},
		"a base with nobody's DN": {func(o *LDAPOptions) { o.GroupBase = "dc=other" }, "alice", "", false},
	} {
		s := openRecordService(t, Options{Second: newTestLDAP(t, address, func(o *LDAPOptions) {
			o.GroupAttribute, o.AdminGroup = "memberOf", admins
			c.change(o)
		})})
		l, err := s.Login(t.Context(), c.user, strings.ToLower(c.user)+"-password", "")
		if groups := strings.Join(s.GroupsOf(l.User), " "); err != nil || groups != c.groups || l.Admin != c.admin {
			t.Errorf("%s: %s is in %q, administrator: %t, %v", name, l.User, groups, l.Admin, err)
		}
	}
	for _, o := range []LDAPOptions{{GroupFilter: "(member=x)"}, {GroupFilter: "member={dn}"}, {AdminGroup: "admins"}, {GroupBase: "groups"}} {
		o.URL = "ldap://" + address
		if _, err := NewLDAP(o); err == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
}

// Without a quorum, a login succeeds unless the user would retain the permissions of a former
// group.
func TestLDAPGroupsThatCannotBeStored(t *testing.T) {
	t.Parallel()
	address, c := startLDAPWithGroups(t)
	s := openRecordService(t, Options{Second: newTestLDAP(t, address, func(o *LDAPOptions) { o.GroupAttribute = "memberOf" })})
	ctx := t.Context()
	if err := errors.Join(s.AddRole(ctx, "r", "GROUP_devs"), s.AddPermission(ctx, "r", "dev:*:*", "r")); err != nil {
		t.Fatal(err)
	}
	expect := func(away, in, reads bool) {
		t.Helper()
		s.failWrites.Store(away)
		l, err := s.Login(ctx, "alice", "alice-password", "")
		may := s.Authorize(l.User, Resource{Namespace: "dev", Group: "G", Kind: Config, Name: "d"}, Read) == nil
		if in != (err == nil) || (!in && !service.Is(err, service.Unavailable)) || may != reads {
			t.Errorf("reads: %t, %v", may, err)
		}
	}
	expect(true, true, false)
	expect(false, true, true)
	expect(true, true, true)
	leave := ldap.NewModifyRequest(devs, nil)
	leave.Delete("member", []string{alice})
	if err := c.Modify(leave); err != nil {
		t.Fatal(err)
	}
	expect(true, false, false)
	expect(false, true, false)
}
