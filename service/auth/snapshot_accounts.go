package auth

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
)

// readAccounts reads the users, roles and permissions into a new snapshot.
func readAccounts(ctx context.Context, store *persistence.DB, methods loginMethods, public *publicHashCheck) (*snapshot, error) {
	users, err := store.Users(ctx, persistence.Match{}, 1, wholeTablePageSize)
	if err != nil {
		return nil, err
	}
	roles, err := store.Roles(ctx, persistence.Match{}, persistence.Match{}, 1, wholeTablePageSize)
	if err != nil {
		return nil, err
	}
	perms, err := store.Permissions(ctx, persistence.Match{}, 1, wholeTablePageSize)
	if err != nil {
		return nil, err
	}
	d := newSnapshot(users.Items, roles.Items, perms.Items)
	if err := d.linkSpellings(ctx, store); err != nil {
		return nil, err
	}
	d.markPublicPasswords(public, methods)
	var publicNames []*account
	for _, name := range d.publicUsers {
		publicNames = append(publicNames, d.users[name].roleSources()...)
	}
	d.hasAdminRole = slices.ContainsFunc(roles.Items, func(r persistence.Role) bool {
		return r.Role == AdminRole && !slices.Contains(publicNames, d.users[r.User])
	})
	for _, u := range d.users {
		if u.isSuspended() {
			u.admin, u.rules = false, nil
		}
		if u.admin && methods.admits(u) {
			d.admins = append(d.admins, u)
		}
	}
	return d, nil
}

// linkSpellings gives each local user the roles that are stored under another spelling of the name,
// such as "App" for "app". Nacos looks up a user's roles with SQL, so the collation of the roles
// table decides which spellings are equal. The database is queried only for likely candidates.
func (s *snapshot) linkSpellings(ctx context.Context, store *persistence.DB) error {
	orphans := map[string]bool{} // the folded names that have roles but no row in the users table
	for name, u := range s.users {
		if !u.stored && !hasExternalPrefix(name) {
			orphans[foldName(name)] = true
		}
	}
	if len(orphans) == 0 {
		return nil
	}
	for name, u := range s.users {
		if !u.stored || !orphans[foldName(name)] {
			continue
		}
		rows, err := store.Roles(ctx, persistence.Match{Text: name}, persistence.Match{}, 1, wholeTablePageSize)
		if err != nil {
			return err
		}
		for _, r := range rows.Items {
			if other := s.users[r.User]; other != nil && !other.stored && !slices.Contains(u.spellings, other) {
				u.spellings = append(u.spellings, other)
				u.rules = append(u.rules, other.rules...)
				u.admin = u.admin || other.admin
			}
		}
	}
	return nil
}

// roleSources returns the accounts whose rows in the roles table apply to a.
func (a *account) roleSources() []*account { return append([]*account{a}, a.spellings...) }

// holdsAdminRole reports whether the roles table gives a AdminRole, even if a is suspended.
func (a *account) holdsAdminRole() bool {
	return slices.ContainsFunc(a.roleSources(), func(r *account) bool { return slices.Contains(r.roles, AdminRole) })
}

// isSuspended reports whether the account's rows grant nothing for now. a may be nil.
func (a *account) isSuspended() bool { return a != nil && (a.disabled || a.publicPassword) }

// hasExternalPrefix reports whether name belongs to an external user or a group, which have roles
// but need no row in the users table.
func hasExternalPrefix(name string) bool {
	return slices.ContainsFunc([]string{ldapPrefix, oidcPrefix, groupPrefix}, func(p string) bool { return strings.HasPrefix(name, p) })
}
