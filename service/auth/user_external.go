package auth

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
)

// Prefixes of names that have roles in the Nacos tables, but no user row.
const (
	oidcPrefix  = "OIDC_"  // a single sign-on user
	groupPrefix = "GROUP_" // an LDAP or provider group, whose members inherit its roles
)

// Limits on the number of external users, and on the groups per user.
const (
	maxExternalUsers = 50_000
	maxGroups        = 1000
)

// externalUser is the record of an LDAP or single sign-on user, as of the user's last login. It is
// stored under the username, so that every node can authorize the user.
type externalUser struct {
	Issuer  string   `json:"issuer,omitempty"`  // "" for LDAP users and in records of earlier releases
	Subject string   `json:"subject,omitempty"` // the account's permanent ID at the issuer
	Groups  []string `json:"groups,omitempty"`  // sorted
	Admin   bool     `json:"admin,omitempty"`
	Since   int64    `json:"since,omitempty"` // when the provider issued these claims, in Unix seconds

	Login *providerLogin `json:"login,omitempty"`
}

// samePermissions reports whether two records have the same groups and administrator status.
func (u *externalUser) samePermissions(other *externalUser) bool {
	return u.Admin == other.Admin && slices.Equal(u.Groups, other.Groups)
}

// isLocalUser reports whether name belongs to a user with a local password. LDAP names never do,
// because Nacos creates a placeholder row for each LDAP user.
func (s *snapshot) isLocalUser(name string) bool {
	u := s.users[name]
	return u != nil && u.passwordHash != "" && !strings.HasPrefix(name, ldapPrefix)
}

// roleHolders returns the users and groups whose roles an external user has.
func (s *snapshot) roleHolders(names []string, o *externalUser) (all []*account) {
	for _, name := range names {
		if own := s.users[name]; own != nil {
			all = append(all, own)
		}
	}
	for _, group := range o.Groups {
		if g := s.users[groupPrefix+group]; g != nil && g.passwordHash == "" {
			all = append(all, g)
		}
	}
	return all
}

// addExternalUser adds an external user under each of the user's linked names.
func (s *snapshot) addExternalUser(names []string, o *externalUser) {
	if o == nil || s.isLocalUser(names[0]) {
		return
	}
	u := account{admin: o.Admin, external: o, linkedNames: names}
	for _, holder := range s.roleHolders(names, o) {
		u.roles = append(u.roles, holder.roles...)
		u.admin = u.admin || holder.admin
	}
	if s.users[names[0]].isSuspended() { // the row that Nacos creates for an LDAP user
		u.disabled, u.admin, u.roles = true, false, nil
	}
	slices.Sort(u.roles)
	u.roles = slices.Compact(u.roles)
	u.rules = s.rulesOf(u.roles)
	for _, name := range names {
		u.name = name
		s.recordAccounts[name] = new(u) // each name gets its own copy
	}
}

// reflectsRecord reports whether s already has the groups, administrator status, subject and issuer
// of the record o. A record that another request is storing can be readable shortly before the
// snapshot includes it.
func (s *snapshot) reflectsRecord(name string, o *externalUser) bool {
	u := s.recordAccounts[name]
	return u != nil && u.external != nil && u.external.samePermissions(o) && u.external.Subject == o.Subject && u.external.Issuer == o.Issuer
}

// keySSOName is the message key of the login errors that an administrator must resolve.
const keySSOName = "sso_name"

// groupTooLong reports whether a group's name does not fit the roles table, so that it cannot have roles.
func groupTooLong(group string) bool {
	return utf8.RuneCountInString(groupPrefix+group) > maxNameLength
}

// usableGroups returns a sorted copy of groups without duplicates and without names that are too long.
func usableGroups(groups []string) []string {
	groups = slices.DeleteFunc(append([]string{}, groups...), groupTooLong)
	slices.Sort(groups)
	return slices.Compact(groups)
}

// storeExternalUser stores the groups that LDAP or the provider reported for name, a username with
// its LDAP_ or OIDC_ prefix. It writes only for a new user or if the groups or administrator status
// changed, so a known user can log in without a quorum. It ignores data older than the record, so
// an old token cannot restore a group.
func (s *Service) storeExternalUser(ctx context.Context, name string, o externalUser) error {
	o.Groups = usableGroups(o.Groups)
	switch {
	case s.snapshots.externalUsers == nil:
		return errNoRecords
	case s.snapshots.Load().isLocalUser(name) || Person(name) != name:
		return service.Errorf(service.Forbidden, "username %s is already used by a local user or a token; contact an administrator", name).Keyed(keySSOName)
	case len(o.Groups) > maxGroups:
		return service.Errorf(service.Forbidden, "user %s is in more than %d groups; configure LDAP or the identity provider to send only the groups that Pharos needs", name, maxGroups).Keyed(keySSOName)
	}
	// nextRecord returns the record that replaces old, or old itself if nothing has to be written.
	nextRecord := func(old *externalUser) (*externalUser, error) {
		_, newest := s.snapshots.newestRecord(s.snapshots.Load().linkedNames(name))
		newest = cmp.Or(newest, old)
		switch {
		case old == nil:
			return &o, s.checkLookalike(name)
		case old.Subject != o.Subject:
			return nil, service.Errorf(service.Forbidden, "username %s belongs to a different account that logged in earlier; an administrator must delete that user first", name).Keyed(keySSOName)
		case o.Since < newest.Since, newest.samePermissions(&o):
			return old, nil
		}
		return &o, nil
	}
	// Decide on local data first. Skip the write if the record would not change and the snapshot includes it.
	known := s.snapshots.externalUsers.Get(name)
	_, newest := s.snapshots.newestRecord(s.snapshots.Load().linkedNames(name))
	if want, err := nextRecord(known); err != nil || (want == known && s.snapshots.Load().reflectsRecord(name, cmp.Or(newest, known))) {
		return err
	}
	ctx = audit.With(ctx, nil) // the change history shows the login, and there is nothing to undo
	_, err := s.snapshots.externalUsers.Change(ctx, records.Ref{Key: records.Key{Name: name}, Author: name}, func(old records.Record[externalUser]) (*externalUser, error) {
		return nextRecord(old.Value)
	})
	return err
}

// withQuorumTimeout limits the wait for a write that is optional for a login. If the store has no
// barrier, the write needs no quorum and gets no timeout.
func (s *Service) withQuorumTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if !s.o.Store.HasBarrier() {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, catchUpTimeout)
}

// foldName normalizes a name like a MySQL collation that ignores case, accents and trailing spaces.
func foldName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return unicode.ToUpper(r)
	}, norm.NFKD.String(strings.TrimRight(name, " ")))
}

// checkLookalike rejects a new single sign-on user whose name MySQL would consider equal to another
// user's. The two would share preferences and revocations, and be deleted together.
func (s *Service) checkLookalike(name string) error {
	if !strings.HasPrefix(name, oidcPrefix) {
		return nil
	}
	d, want := s.snapshots.Load(), foldName(name)
	for _, accounts := range []map[string]*account{d.users, d.recordAccounts} {
		for other, u := range accounts {
			if other != name && (u.passwordHash != "" || d.recordAccounts[other] != nil) && foldName(other) == want {
				return service.Errorf(service.Forbidden, "username %s is too similar to the existing username %s; contact an administrator", name, other).Keyed(keySSOName)
			}
		}
	}
	return nil
}

// checkLocalName rejects a new local username that has surrounding spaces, or that would inherit
// the roles of a group or a single sign-on user.
func (s *Service) checkLocalName(name string) error {
	if name != strings.TrimSpace(name) {
		return service.Errorf(service.BadParam, "username must not start or end with a space").Because("padded").At("username")
	}
	prefix, _, hasPrefix := strings.Cut(foldName(name), "_")
	prefix += "_"
	if hasPrefix && ((prefix == oidcPrefix && s.provider != nil) || (prefix == groupPrefix && s.supportsGroups())) {
		return service.Errorf(service.BadParam, "the prefix %s is reserved for external users and groups; assign a role to this name without creating a user, or choose another name", prefix).
			Because("reserved_prefix", "name", prefix).At("username")
	}
	return nil
}

func (s *Service) supportsGroups() bool { return s.provider != nil || s.o.Second != nil }

// externalUserNames returns the matching external users who have a record but no local password.
func (s *Service) externalUserNames(match func(string) bool) (all []string) {
	d := s.snapshots.Load()
	for name, u := range d.recordAccounts {
		if row := d.users[name]; u.creator == nil && (row == nil || !row.stored) && match(name) {
			all = append(all, name)
		}
	}
	return all
}

// GroupsOf returns the sorted groups of an external user as of the last login, or nil for any other
// user.
func (s *Service) GroupsOf(user string) []string {
	if s.snapshots.externalUsers == nil {
		return nil
	}
	if _, o := s.snapshots.newestRecord(s.snapshots.Load().linkedNames(user)); o != nil {
		return append([]string{}, o.Groups...)
	}
	return nil
}

// removeUserRecords deletes a user's named tokens, login policy state and external user record, so
// that a later user with the same name does not inherit them.
func (s *Service) removeUserRecords(ctx context.Context, name string) error {
	if s.snapshots.namedTokens == nil {
		return nil
	}
	s.scan.results.Delete(name)
	if err := cmp.Or(s.applications.remove(ctx, name), s.forgetUses(ctx, name)); err != nil {
		return err
	}
	if err := s.policy.Forget(ctx, policyName(name)); err != nil {
		return err
	}
	for k, r := range s.snapshots.namedTokens.Records {
		if r.Value != nil && r.Value.Maker == name {
			if err := s.snapshots.namedTokens.Remove(ctx, k.Name); err != nil && !service.Is(err, service.NotFound) {
				return err
			}
		}
	}
	if s.snapshots.externalUsers.Get(name) == nil {
		return nil
	}
	return s.snapshots.externalUsers.Update(ctx, name, func(*externalUser) (none *externalUser, _ error) { return none, nil })
}

// canLogIn reports whether name is a user who is not suspended.
func (s *Service) canLogIn(d *snapshot, name string) bool {
	return s.isUser(d, name) && !d.users[name].isSuspended()
}

// isUser reports whether name is a local user or a known single sign-on user. If LDAP is enabled,
// it also accepts every LDAP name.
func (s *Service) isUser(d *snapshot, name string) bool {
	if u := d.users[name]; u != nil && u.passwordHash != "" {
		return true
	}
	return (s.o.Second != nil && strings.HasPrefix(name, ldapPrefix)) || s.isProviderUser(d, name)
}
