package auth

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
)

// AppointAdmin assigns AdminRole to a local user, or to an external user whom a login has recorded.
// Any other name could be a typo, which would then count as the remaining administrator. A user who
// already has the role is not an error.
func (s *Service) AppointAdmin(ctx context.Context, user string) error {
	s.Fresh(ctx, 0)
	if err := s.Reload(ctx); err != nil {
		return translateDBError(err)
	}
	if a := s.snapshots.Load().account(user); a == nil || (!a.stored && a.external == nil) || !s.tables.methods.admits(a) {
		return service.Errorf(service.BadParam, "user %.60q cannot become an administrator; name a user who is in the user list and can log in", user).
			Because("admin_unknown").At("username")
	}
	if err := s.rejectPublicPassword(ctx, user); err != nil {
		return err
	}
	return s.grantAdminRole(ctx, user)
}

// rejectPublicPassword returns an error if the public password logs in as user, who is about to
// become an administrator.
func (s *Service) rejectPublicPassword(ctx context.Context, user string) error {
	if s.IsAdmin(user) || s.isLDAPPlaceholder(user, publicPassword) {
		return nil
	}
	isPublic, err := s.passwords.check(ctx, user, s.hashOf(user), publicPassword)
	if isPublic {
		return service.Errorf(service.BadParam, "user %s cannot become an administrator with the public default password of Nacos; change the password first", user).
			Because("admin_public_password").At("username")
	}
	return err
}

// removeAdmin removes AdminRole from a user, unless no other administrator would remain.
func (s *Service) removeAdmin(ctx context.Context, user string) error {
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	release, err := s.leaseRemoval(ctx)
	if err != nil {
		return err
	}
	err = translateDBError(s.Reload(ctx)) // includes the removal by the previous holder
	if err == nil {
		err = s.checkAdminRemains(user)
	}
	if err == nil {
		if err := s.commit(ctx, persistence.RemoveRole{Role: AdminRole, User: user}); err != nil {
			return translateDBError(err) // the write may still take effect, so the lease must expire first
		}
	}
	release()
	return err
}

// checkAdminRemains returns an error if no administrator would remain without the AdminRole of user.
func (s *Service) checkAdminRemains(user string) error {
	switch {
	case s.isLastAdmin(user):
		return service.Errorf(service.BadParam, "the last administrator cannot be removed").Because("admin_last")
	case s.isLastConsoleAdmin(user):
		return service.Errorf(service.BadParam, "the last administrator who can use the console cannot be removed; change the login policy first").
			Because("admin_last")
	}
	return nil
}

// adminNames returns the names under which the roles table makes a user an administrator.
func (s *snapshot) adminNames(user string) (names []string) {
	for _, name := range s.linkedNames(user) {
		if u := s.users[name]; u != nil && u.admin {
			for _, source := range u.roleSources() {
				if slices.Contains(source.roles, AdminRole) {
					names = append(names, source.name)
				}
			}
		}
	}
	return names
}

const (
	removalTimeout = 10 * time.Second
	removalTTL     = 3 * removalTimeout
)

// removalLease is the record that lets one request in the cluster remove an administrator. Without
// it, two administrators could remove each other on different nodes.
type removalLease struct {
	Holder string `json:"holder"` // empty after the release

	seen time.Time // when this node received the record, so that expiry needs no common clock
}

// UnmarshalJSON decodes the record, and starts its lifetime on this node.
func (l *removalLease) UnmarshalJSON(b []byte) error {
	type plain removalLease
	l.seen = time.Now()
	return json.Unmarshal(b, (*plain)(l))
}

func (s *Service) openRemovals(ctx context.Context) (err error) {
	if s.o.Records.Store != nil {
		kind := records.Kind{Name: "admin removal", Plural: "administrator removals", Total: 1, Resource: "console/users"}
		s.removals, err = records.Open(ctx, s.o.Records, kind, records.Hooks[removalLease]{})
	}
	return err
}

// leaseRemoval acquires the removalLease, and fails if another request holds it. Without record
// storage there is no lease, and only Service.roleRemovalMu applies.
func (s *Service) leaseRemoval(ctx context.Context) (release func(), err error) {
	if s.removals == nil {
		return func() {}, nil
	}
	const key = "server"
	ctx, holder := audit.With(ctx, nil), rand.Text() // the change history shows only the removal
	err = s.removals.Update(ctx, key, func(old *removalLease) (*removalLease, error) {
		if old != nil && old.Holder != "" && time.Since(old.seen) < removalTTL {
			return nil, service.Errorf(service.Unavailable, "another request is removing an administrator; try again")
		}
		return &removalLease{Holder: holder}, nil
	})
	return func() {
		_ = s.removals.Update(ctx, key, func(old *removalLease) (*removalLease, error) { // otherwise, the lease expires
			if old == nil || old.Holder != holder {
				return old, nil
			}
			return &removalLease{}, nil
		})
	}, err
}
