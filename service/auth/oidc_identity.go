package auth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/idp"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
)

// An account at the identity provider is one user, who retains the username of the first login.
//
// Records are stored by username, so an account can still have several records: earlier releases
// created one for each name that a token carried, and two nodes can register a new account
// concurrently. Such names are linked. They share their roles and the groups of the newest record,
// count as one person, and are deleted together.

// accountID identifies an account at an identity provider.
type accountID struct{ issuer, subject string }

// idOf returns the provider account of a record. Earlier releases stored no issuer, so their
// records belong to the configured issuer.
func (s *snapshotStore) idOf(o *externalUser) accountID {
	return accountID{cmp.Or(o.Issuer, s.issuer), o.Subject}
}

// addExternalUsers adds all external users to d.
func (s *snapshotStore) addExternalUsers(d *snapshot) {
	d.namesByAccount = map[accountID][]string{}
	for k, r := range s.externalUsers.Records {
		if r.Value == nil || r.Value.Subject == "" || d.isLocalUser(k.Name) {
			d.addExternalUser([]string{k.Name}, r.Value)
			continue
		}
		id := s.idOf(r.Value)
		d.namesByAccount[id] = append(d.namesByAccount[id], k.Name)
	}
	for _, names := range d.namesByAccount {
		slices.Sort(names)
		_, newest := s.newestRecord(names)
		d.addExternalUser(names, newest)
	}
}

// newestRecord returns the most recent record among linked names, or nil if no name has a record.
func (s *snapshotStore) newestRecord(names []string) (name string, _ *externalUser) {
	var best records.Record[externalUser]
	for _, n := range names {
		r := s.externalUsers.Read(records.Key{Name: n})
		if r.Value != nil && (best.Value == nil || cmp.Or(cmp.Compare(r.Value.Since, best.Value.Since), cmp.Compare(r.Modified, best.Modified)) > 0) {
			name, best = n, r
		}
	}
	return name, best.Value
}

// linkedNames returns all names of a user, including the given one. The caller must not modify them.
func (s *snapshot) linkedNames(user string) []string {
	if u := s.recordAccounts[user]; u != nil && u.linkedNames != nil {
		return u.linkedNames
	}
	return []string{user}
}

// samePerson reports whether two usernames belong to one user.
func (s *snapshot) samePerson(a, b string) bool {
	u := s.recordAccounts[a]
	return a == b || (u != nil && slices.Contains(u.linkedNames, b))
}

// SamePerson reports whether the viewer and user are one person. A named token counts as its creator.
func (v Viewer) SamePerson(user string) bool {
	return v.User != nil && v.auth != nil && v.auth.snapshots.Load().samePerson(Person(*v.User), Person(user))
}

// recordedNames returns the usernames that are recorded for a person.
func (s *Service) recordedNames(who *idp.Person) []string {
	d := s.snapshots.Load()
	names := slices.Clone(d.namesByAccount[accountID{s.snapshots.issuer, who.Subject}])
	for _, name := range d.namesByAccount[accountID{s.snapshots.issuer, who.FormerSubject}] {
		if o := s.snapshots.externalUsers.Get(name); o != nil && o.Issuer == "" { // written by an earlier release
			names = append(names, name)
		}
	}
	// A subject from another issuer may be a different person. If the name matches too, the provider
	// has only moved to a new URL.
	if claimed, err := prefixedUsername(who.Name); err == nil && len(names) == 0 && !d.isLocalUser(claimed) {
		if o := s.snapshots.externalUsers.Get(claimed); o != nil && o.Subject == who.Subject {
			return d.linkedNames(claimed)
		}
	}
	return names
}

// usernameOf returns the Pharos username of a person, given the names already recorded for that
// person.
func (s *Service) usernameOf(who *idp.Person, names []string) (string, error) {
	claimed, err := prefixedUsername(who.Name)
	switch newest, _ := s.snapshots.newestRecord(names); {
	case slices.Contains(names, claimed):
		return claimed, nil
	case newest != "":
		return newest, nil
	case who.Name == "":
		return "", service.Errorf(service.Forbidden, "the account has no name other than an unverified email address; verify the address at the identity provider").Keyed(keySSOName)
	case who.Unnamed() && who.UserInfoDown: // the user would keep the subject as a name forever
		return "", service.Errorf(service.Unavailable, "the username is unknown because the UserInfo request failed; try again later").Keyed("sso_down")
	}
	return claimed, err
}

// registerPerson records a person's groups and returns the username. It needs a quorum only for a
// new user, or a change of groups, subject or issuer. The username is also returned with an error,
// if it is known.
func (s *Service) registerPerson(ctx context.Context, who *idp.Person) (string, error) {
	ctx = audit.With(ctx, nil) // the change history shows the login, and there is nothing to undo
	names := s.recordedNames(who)
	if len(names) == 0 { // another node may have registered the person under a different name
		if _, err := s.snapshots.externalUsers.Latest(ctx, records.Ref{}); err != nil {
			return "", service.Stored(err)
		}
		names = s.recordedNames(who)
	}
	name, err := s.usernameOf(who, names)
	if err != nil {
		return "", err
	}
	if len(names) == 0 {
		names = []string{name}
	} else if err := s.relinkSubject(ctx, names, who.Subject); err != nil {
		return name, err
	}
	_, old := s.snapshots.newestRecord(names)
	next := s.recordFor(who, old)
	if err := s.storeExternalUser(ctx, name, next); err != nil {
		return name, err
	}
	s.saveLogin(ctx, name, &next)
	return name, s.checkUnreadableGroupClaims(name, who, &next)
}

// relinkSubject moves records with a former subject or issuer to the person's current account.
func (s *Service) relinkSubject(ctx context.Context, names []string, subject string) error {
	id := accountID{s.snapshots.issuer, subject}
	for _, name := range names {
		seen := s.snapshots.externalUsers.Get(name)
		if seen == nil || s.snapshots.idOf(seen) == id {
			continue
		}
		err := s.snapshots.externalUsers.Update(ctx, name, func(old *externalUser) (*externalUser, error) {
			if old == nil || old.Subject != seen.Subject {
				return old, nil
			}
			next := *old
			next.Issuer, next.Subject = id.issuer, id.subject
			return &next, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// revocationName returns the name under which the tokens of a subject are revoked. It fits the
// username column, and the space keeps it apart from the names of the provider's users.
func revocationName(subject string) string {
	return fmt.Sprintf("%s %.16x", oidcPrefix, sha256.Sum256([]byte(subject)))
}

// formerNameKey returns the name of a revocation row whose cutoff records the last time at which
// subject had the username user.
func formerNameKey(subject, user string) string { return revocationName(subject + "\n" + user) }

// revokeSubject revokes the provider's current tokens for a user who is being deleted, whichever
// username those tokens carry. Otherwise a token with a newer name would recreate the user.
func (s *Service) revokeSubject(ctx context.Context, user string) error {
	u := s.snapshots.Load().recordAccounts[user]
	if u == nil || u.external == nil || u.external.Subject == "" {
		return nil
	}
	for _, name := range u.linkedNames {
		if err := s.revokeTokens(ctx, formerNameKey(u.external.Subject, name)); err != nil {
			return err
		}
	}
	return s.revokeTokens(ctx, revocationName(u.external.Subject))
}

// WasUser reports whether user is a former username of the viewer: the viewer's account at the
// identity provider had that name at the given time, and the user was deleted later. The account
// may then have logged in again under a new name.
func (v Viewer) WasUser(user string, at time.Time) bool {
	if v.User == nil || v.auth == nil {
		return false
	}
	d := v.auth.snapshots.Load()
	u := d.recordAccounts[Person(*v.User)]
	if u == nil || u.external == nil {
		return false
	}
	until, ok := d.cutoffs[formerNameKey(u.external.Subject, Person(user))]
	return ok && at.Unix() <= until.Unix()
}

// isBearerRevoked reports whether a provider token was issued before its user was deleted or logged
// out.
func (s *Service) isBearerRevoked(who *idp.Person, names []string) bool {
	d := s.snapshots.Load()
	user, _ := s.usernameOf(who, names) // registerPerson reports the error
	return slices.ContainsFunc([]string{user, revocationName(who.Subject), revocationName(who.FormerSubject)}, func(name string) bool {
		return d.isRevoked(Token{User: name, Issued: who.Issued})
	})
}
