package auth

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
)

// snapshotBuilder creates a snapshot from the accounts that a node serves.
type snapshotBuilder struct {
	store    *persistence.DB
	methods  loginMethods
	public   *publicHashCheck
	previous *snapshot // supplies what has not changed
	relink   bool      // ask the database again which spellings are equal
}

func (b *snapshotBuilder) build(ctx context.Context) (*snapshot, error) {
	rows, err := b.store.Accounts(ctx)
	if err != nil {
		return nil, err
	}
	roles := rows.Roles()
	rules, fingerprint := b.compileRules(rows)
	d := newSnapshot(rows.Users(), roles, rules)
	d.rows, d.rulesFingerprint, d.revokedSessions = rows, fingerprint, newRevokedSessions(rows.EndedSessions())
	for _, c := range rows.Revocations() {
		d.cutoffs[c.User] = c.Before
	}
	b.linkSpellings(ctx, d)
	d.markPublicPasswords(b.public, b.methods)
	var publicNames []*account
	for _, name := range d.publicUsers {
		publicNames = append(publicNames, d.users[name].roleSources()...)
	}
	d.hasAdminRole = slices.ContainsFunc(roles, func(r persistence.Role) bool {
		return r.Role == AdminRole && !slices.Contains(publicNames, d.users[r.User])
	})
	for _, u := range d.users {
		if u.isSuspended() {
			u.admin, u.rules = false, nil
		}
		if u.admin && b.methods.admits(u) {
			d.admins = append(d.admins, u)
		}
	}
	return d, nil
}

// compileRules returns the rules of each role that has any, and their fingerprint. It compiles only the roles
// whose permissions have changed.
func (b *snapshotBuilder) compileRules(rows persistence.Accounts) (map[string][]rule, uint64) {
	roles, fingerprint := make(map[string][]rule), b.previous.rulesFingerprint
	if b.previous.roles != nil {
		roles = maps.Clone(b.previous.roles)
	}
	for role, permissions := range rows.PermissionsSince(b.previous.rows) {
		rules := make([]rule, len(permissions))
		for i, p := range permissions {
			rules[i] = newRule(role, p.Resource, p.Action)
		}
		fingerprint += fingerprintOf(rules) - fingerprintOf(roles[role])
		roles[role] = rules
	}
	maps.DeleteFunc(roles, func(_ string, rules []rule) bool { return len(rules) == 0 })
	return roles, fingerprint
}

// spelling is the name of a local user, and a similar name that has roles but no row in the users table.
type spelling struct{ user, other string }

// linkSpellings gives each local user the roles that are stored under another spelling of the name,
// such as "App" for "app". Nacos looks up a user's roles with SQL, so the collation of the roles
// table decides which spellings are equal. The database is queried only for likely candidates.
func (b *snapshotBuilder) linkSpellings(ctx context.Context, d *snapshot) {
	orphans := map[string][]string{} // by folded name
	for name, u := range d.users {
		if !u.stored && !hasExternalPrefix(name) {
			orphans[foldName(name)] = append(orphans[foldName(name)], name)
		}
	}
	if len(orphans) == 0 {
		return
	}
	d.equalSpellings = map[spelling]bool{}
	for name, u := range d.users {
		if !u.stored {
			continue
		}
		for _, otherName := range slices.Sorted(slices.Values(orphans[foldName(name)])) {
			if other := d.users[otherName]; b.isEqual(ctx, d, spelling{name, otherName}) {
				u.spellings, u.rules, u.admin = append(u.spellings, other), append(u.rules, other.rules...), u.admin || other.admin
			}
		}
	}
}

// isEqual reports whether the database treats two names as equal, and stores the result in d. If the query
// fails, the previous result stays, or the names count as different until the next reload.
func (b *snapshotBuilder) isEqual(ctx context.Context, d *snapshot, s spelling) bool {
	isEqual, isKnown := b.previous.equalSpellings[s]
	if !isKnown || b.relink {
		rows, err := b.store.Roles(persistence.OnPrimary(ctx), persistence.Match{Text: s.user}, persistence.Match{}, 1, wholeTablePageSize)
		if err == nil {
			isEqual = slices.ContainsFunc(rows.Items, func(r persistence.Role) bool { return r.User == s.other })
		}
	}
	d.equalSpellings[s] = isEqual
	return isEqual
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
