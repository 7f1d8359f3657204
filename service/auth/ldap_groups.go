package auth

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

// ldapUser is a user whom LDAP has authenticated, with the user's groups.
type ldapUser struct {
	externalUser

	name string
	// canonical is set if the login name is spelled as in the directory. LDAP ignores case and
	// spaces, and a user's groups must not be stored under every variant.
	canonical bool
	err       error // set if the group search failed
}

// groupRules holds the parsed group options.
type groupRules struct {
	base, admins *ldap.DN // nil if not set
}

func parseGroupRules(o *LDAPOptions) (r groupRules, err error) {
	if o.GroupBase != "" {
		if r.base, err = ldap.ParseDN(o.GroupBase); err != nil {
			return r, fmt.Errorf("pharos.auth.ldap.group.base: %w", err)
		}
	}
	if o.AdminGroup != "" {
		if r.admins, err = ldap.ParseDN(o.AdminGroup); err != nil {
			return r, fmt.Errorf("pharos.auth.ldap.group.admin must be a DN such as cn=admins,ou=groups,dc=example,dc=org: %w", err)
		}
	}
	if o.GroupFilter != "" {
		filter := groupFilter(o.GroupFilter, "cn=a", "a")
		if _, err = ldap.CompileFilter(filter); err != nil || filter == o.GroupFilter {
			return r, fmt.Errorf("pharos.auth.ldap.group.filter: invalid value %q; use an LDAP filter that contains {dn} or {user}, such as (member={dn})", o.GroupFilter)
		}
	}
	return r, nil
}

func groupFilter(pattern, dn, user string) string {
	return strings.NewReplacer("{dn}", ldap.EscapeFilter(dn), "{user}", ldap.EscapeFilter(user)).Replace(pattern)
}

// resolveGroups returns the user with the groups from its directory entry and from the group
// search. The connection c must be bound as the user, and may be rebound as the search account.
func (l *LDAP) resolveGroups(c *ldap.Conn, user string, entry *ldap.Entry) ldapUser {
	storedName := entry.GetEqualFoldAttributeValue(l.o.Attribute)
	canonical := storedName == user || (!l.o.CaseSensitive && strings.ToLower(storedName) == user)
	m := ldapUser{name: ldapPrefix + user, canonical: canonical}
	groups := entry.GetEqualFoldAttributeValues(l.o.GroupAttribute)
	if m.canonical && l.o.GroupFilter != "" {
		var found []string
		found, m.err = l.searchGroups(c, groupFilter(l.o.GroupFilter, entry.DN, storedName))
		groups = append(groups, found...)
	}
	for _, text := range groups {
		dn, err := ldap.ParseDN(text)
		if err != nil || len(dn.RDNs) == 0 || len(dn.RDNs[0].Attributes) == 0 {
			continue
		}
		m.Admin = m.Admin || (l.groups.admins != nil && l.groups.admins.EqualFold(dn))
		if l.groups.base == nil || l.groups.base.AncestorOfFold(dn) {
			m.Groups = append(m.Groups, dn.RDNs[0].Attributes[0].Value)
		}
	}
	return m
}

// searchGroups returns the DNs of the groups that match a filter.
func (l *LDAP) searchGroups(c *ldap.Conn, filter string) (all []string, _ error) {
	if err := c.Bind(l.o.BindDN, l.o.BindPassword); err != nil {
		return nil, err
	}
	base := l.o.GroupBase
	if base == "" {
		base = l.o.BaseDN
	}
	res, err := c.Search(ldap.NewSearchRequest(base, ldap.ScopeWholeSubtree, ldap.NeverDerefAliases,
		maxGroups, int(l.o.Timeout.Seconds()), false, filter, []string{"dn"}, nil))
	if err != nil {
		return nil, err
	}
	for _, e := range res.Entries {
		all = append(all, e.DN)
	}
	return all, nil
}

// authenticateExternal checks a password with Options.Second and, for LDAP, stores the user's
// groups. If the groups cannot be read or stored, the login fails only if the user would otherwise
// retain permissions that may have been withdrawn.
func (s *Service) authenticateExternal(ctx context.Context, user, password string, login policy.Login) (string, error) {
	l, ok := s.o.Second.(*LDAP)
	if !ok || s.snapshots.externalUsers == nil {
		return s.o.Second.Authenticate(ctx, user, password)
	}
	var reason string // stays empty if the directory lacks the user
	m, err := l.login(ctx, user, password, func(account string, correct bool) bool {
		reason = "rejected by LDAP"
		if s.policy.LockedUntil(account) != 0 {
			reason = "account locked"
		}
		return s.policy.Attempt(account, correct, login)
	})
	if err != nil {
		return "", loginError{err, reason}
	}
	if Person(m.name) != m.name { // the name has the form of a named token's principal name
		return "", ErrAnonymous
	}
	// A user without a record needs none if the name is not canonical, or if the user is known to have no groups.
	hasRecord := s.snapshots.externalUsers.Get(m.name) != nil
	if !hasRecord && (!m.canonical || (m.err == nil && m.samePermissions(&externalUser{}))) {
		return m.name, nil
	}
	if !m.canonical {
		m.externalUser = externalUser{} // Clear the groups that are stored under the name's outdated spelling.
	}
	if err = m.err; err == nil {
		ctx, cancel := s.withQuorumTimeout(ctx)
		defer cancel()
		err = s.storeExternalUser(ctx, m.name, m.externalUser)
	}
	if err != nil && s.storedGrantsMore(m.name, &m.externalUser) {
		return "", service.Wrap(service.Unavailable, err, "failed to read or store the user's LDAP groups; try again")
	}
	if err != nil {
		s.o.Log.Warn("failed to read or store LDAP groups; user logged in without them", "user", m.name, "error", err)
	}
	return m.name, nil
}

// storedGrantsMore reports whether the user's stored record grants administrator status or a
// group's roles that the new record o does not grant.
func (s *Service) storedGrantsMore(name string, o *externalUser) bool {
	old, d := s.snapshots.externalUsers.Get(name), s.snapshots.Load()
	if old == nil {
		return false
	}
	if old.Admin && !o.Admin {
		return true
	}
	return slices.ContainsFunc(old.Groups, func(g string) bool {
		hasRoles := d.users[groupPrefix+g] != nil
		return hasRoles && !slices.Contains(o.Groups, g)
	})
}
