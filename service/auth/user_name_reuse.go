package auth

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// UserHooks let other services look after their references to a username.
type UserHooks struct {
	// Deleting runs before a user is deleted. An error prevents the deletion.
	Deleting func(ctx context.Context, name string) error
	// Creating runs before a local user is created. An error prevents the creation.
	Creating func(ctx context.Context, name string) error
	// Moving runs before a token gets a new principal name. An error prevents the change.
	Moving func(former, next string) error
	// WithoutApprover returns the sorted namespaces in which none of the given accounts can approve a change
	// request.
	WithoutApprover func(accounts *Service) []string
}

// SetUserHooks sets the hooks. Call it before the server accepts requests. The hooks are not an
// option of New, because they read the change history, which depends on this Service.
func (s *Service) SetUserHooks(h UserHooks) { s.hooks = h }

func runHook(ctx context.Context, hook func(context.Context, string) error, name string) error {
	if hook == nil {
		return nil
	}
	return hook(ctx, name)
}

func (h UserHooks) checkMove(former, next string) error {
	if h.Moving == nil {
		return nil
	}
	return h.Moving(former, next)
}

// clearName removes what a deleted user has left behind, before a new user gets the name.
func (s *Service) clearName(ctx context.Context, name string) error {
	if err := s.removeUserRecords(ctx, name); err != nil {
		return err
	}
	if err := s.removeOrphanedRoles(ctx, name); err != nil {
		return err
	}
	return runHook(ctx, s.hooks.Creating, name)
}

// removeOrphanedRoles removes the roles of a deleted user, which Nacos leaves in the table. The
// database's collation may also match other spellings of the name, whose roles stay only if such a user
// exists. It skips external users and groups, which have no user row by design, and keeps AdminRole if
// no other administrator can log in.
func (s *Service) removeOrphanedRoles(ctx context.Context, name string) error {
	if hasExternalPrefix(name) {
		return nil
	}
	rows, err := s.o.Store.DB.Roles(ctx, persistence.Match{Text: name}, persistence.Match{}, 1, wholeTablePageSize)
	if err != nil {
		return translateDBError(err)
	}
	for _, r := range rows.Items {
		if u := s.snapshots.Load().users[r.User]; (u != nil && u.stored) || (r.Role == AdminRole && s.isLastAdmin(r.User)) {
			continue
		}
		if err := s.RemoveRole(ctx, r.Role, r.User); err != nil {
			return err
		}
		s.o.Log.Warn("removed role of deleted user because the name is being reused", "user", r.User, "role", r.Role)
	}
	return nil
}

// inNamespace reports whether a resource pattern names exactly this namespace. It returns false for
// the IDs "", "public" and "null", which in a pattern all stand for the public namespace.
func inNamespace(pattern, id string) bool {
	return canonicalNamespace(id) != "" && strings.HasPrefix(pattern, id+":")
}

// NamespaceGrants returns the permissions that name a namespace, and reports whether one of them
// grants ownership. Patterns that match several namespaces are not included.
func (s *Service) NamespaceGrants(id string) (grants []Grant, owned bool) {
	for _, rules := range s.snapshots.Load().roles {
		for i := range rules {
			if p := &rules[i]; inNamespace(p.resource, id) {
				grants, owned = append(grants, Grant{p.role, p.resource, p.action}), owned || p.grantsOwnership
			}
		}
	}
	return grants, owned
}

// RemoveNamespaceScopes removes the permissions that name a namespace from the scopes of the named
// tokens that were created up to the given time. The rest of each scope stays valid.
func (s *Service) RemoveNamespaceScopes(ctx context.Context, id string, createdBefore time.Time) error {
	isInNamespace := func(p Permission) bool { return inNamespace(p.Resource, id) }
	affected := func(t *NamedToken) bool {
		return t.Created <= createdBefore.UnixMilli() && slices.ContainsFunc(t.Scope, isInNamespace)
	}
	for _, t := range s.NamedTokens(nil) {
		if !affected(&t) {
			continue
		}
		err := s.snapshots.namedTokens.Update(ctx, principalName(t.Maker, t.Name), func(old *tokenRecord) (*tokenRecord, error) {
			if old == nil || !affected(&old.NamedToken) {
				return old, nil
			}
			next := *old
			next.Scope = slices.DeleteFunc(slices.Clone(old.Scope), isInNamespace)
			return &next, nil
		})
		if err != nil {
			return err
		}
		s.o.Log.Warn("removed deleted namespace from token scope because its ID is being reused",
			"namespace", id, "user", t.Maker, "name", t.Name, "previous_scope", t.Scope)
	}
	return nil
}
