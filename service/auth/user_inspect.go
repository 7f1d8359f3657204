package auth

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
)

// Accounts describes who can use a server with given auth tables. All lists are sorted.
type Accounts struct {
	Admins       []string // administrators who can log in, including external users and groups
	LockedAdmins []string // holders of AdminRole who cannot log in

	NonAdmins         []string // local users who can log in, but are not administrators
	WithoutPermission []string // the NonAdmins who have no permission that can match a request
	WithoutPassword   []string // local users whose password is not a bcrypt hash, so that they cannot log in
	Disabled          []string // users whose row has enabled=0
}

// InspectOptions holds the settings that decide who can log in.
type InspectOptions struct {
	LDAP, OIDC bool // the provider is configured
}

// InspectAccounts reads the users, roles and permissions in store as a Service would. It writes
// nothing.
func InspectAccounts(ctx context.Context, store *persistence.DB, o InspectOptions) (a Accounts, _ error) {
	methods := loginMethods{ldap: o.LDAP, oidc: o.OIDC}
	b := snapshotBuilder{store: store, methods: methods, public: &publicHashCheck{}, previous: &snapshot{}}
	d, err := b.build(ctx)
	if err != nil {
		return a, err
	}
	for name, u := range d.users {
		switch {
		case u.publicPassword: // see Service.PublicPasswordUsers
			continue
		case u.disabled:
			a.Disabled = append(a.Disabled, name)
			continue
		case u.admin && methods.admits(u):
			a.Admins = append(a.Admins, name)
		case u.admin:
			a.LockedAdmins = append(a.LockedAdmins, name)
		}
		switch {
		case !u.stored || strings.HasPrefix(name, ldapPrefix): // Nacos stores a placeholder for each LDAP user
		case !isUsableHash(u.passwordHash):
			a.WithoutPassword = append(a.WithoutPassword, name)
		case !u.admin:
			a.NonAdmins = append(a.NonAdmins, name)
			if !u.hasRule(func(r *rule) bool { return neverMatchReason(r.resource, r.action) == "" }) {
				a.WithoutPermission = append(a.WithoutPermission, name)
			}
		}
	}
	for _, names := range [][]string{a.Admins, a.LockedAdmins, a.NonAdmins, a.WithoutPermission, a.WithoutPassword, a.Disabled} {
		slices.Sort(names)
	}
	return a, nil
}
