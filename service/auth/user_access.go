package auth

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// maxRolesPerChange limits each list of a RoleChange.
const maxRolesPerChange = 100

// RoleChange adds roles to a user, and removes others. Only AppointAdmin adds AdminRole.
type RoleChange struct {
	User        string
	Add, Remove []string
}

// ChangeRoles applies a change that CheckAccessChange accepts. It adds before it removes, so a request
// that both sets of roles allow is never denied. If a write fails, it undoes the earlier ones.
func (s *Service) ChangeRoles(ctx context.Context, viewer Viewer, c RoleChange) error {
	s.refreshAccount(ctx, c.User) // the checks below use local data
	if err := s.checkRoleChange(viewer, &c); err != nil {
		return err
	}
	ops := s.roleOps(&c)
	if slices.Contains(c.Remove, AdminRole) {
		if err := s.checkAdminRemains(c.User); err != nil { // force cannot override this error, so it comes first
			return err
		}
	}
	if err := s.CheckAccessChange(ctx, AccessChange{Ops: ops}); err != nil {
		return err
	}
	for i, op := range ops {
		if err := s.writeRole(ctx, op); err != nil {
			s.undoRoles(context.WithoutCancel(ctx), ops[:i])
			return err
		}
	}
	return nil
}

func (s *Service) checkRoleChange(viewer Viewer, c *RoleChange) error {
	if max(len(c.Add), len(c.Remove)) > maxRolesPerChange {
		return service.Errorf(service.BadParam, "each list is limited to %d roles; send the remaining roles in another request", maxRolesPerChange).
			Because("too_many_items", "limit", maxRolesPerChange)
	}
	for _, role := range c.Add {
		if slices.Contains(c.Remove, role) {
			return service.Errorf(service.BadParam, "role %.60q cannot be both added and removed", role).Because("listed_twice")
		}
		if err := cmp.Or(viewer.MayStaff(role), s.checkAssignment(role, c.User)); err != nil {
			return err
		}
	}
	for _, role := range c.Remove {
		if err := viewer.MayDismiss(role); err != nil {
			return err
		}
	}
	return nil
}

// roleOps returns the writes of a change that are not in effect yet. AdminRole is removed last.
func (s *Service) roleOps(c *RoleChange) (ops []persistence.Op) {
	var has []string
	if u := s.snapshots.Load().users[c.User]; u != nil {
		has = u.roles
	}
	for _, role := range slices.Compact(slices.Sorted(slices.Values(c.Add))) {
		if !slices.Contains(has, role) {
			ops = append(ops, persistence.AddRole{Role: role, User: c.User})
		}
	}
	for _, role := range has {
		if role != AdminRole && slices.Contains(c.Remove, role) {
			ops = append(ops, persistence.RemoveRole{Role: role, User: c.User})
		}
	}
	if slices.Contains(c.Remove, AdminRole) {
		ops = append(ops, persistence.RemoveRole{Role: AdminRole, User: c.User})
	}
	return ops
}

func (s *Service) writeRole(ctx context.Context, op persistence.Op) error {
	switch op := op.(type) {
	case persistence.AddRole:
		return s.AddRole(ctx, op.Role, op.User)
	case persistence.RemoveRole:
		return s.RemoveRole(ctx, op.Role, op.User)
	}
	return nil
}

func (s *Service) undoRoles(ctx context.Context, written []persistence.Op) {
	for _, op := range slices.Backward(written) {
		var inverse persistence.Op
		switch op := op.(type) {
		case persistence.AddRole:
			inverse = persistence.RemoveRole(op)
		case persistence.RemoveRole:
			inverse = persistence.AddRole(op)
		}
		if err := s.writeRole(ctx, inverse); err != nil {
			s.o.Log.Warn("failed to undo part of a change of roles; check the user's roles", "change", op, "error", err)
		}
	}
}

// RevokePermission is RemovePermission for a change that CheckAccessChange accepts.
func (s *Service) RevokePermission(ctx context.Context, g Grant) error {
	if err := s.CheckAccessChange(ctx, AccessChange{Ops: []persistence.Op{persistence.RemovePermission(g)}}); err != nil {
		return err
	}
	return s.RemovePermission(ctx, g.Role, g.Resource, g.Action)
}

// SetPassword is ChangePassword for a change that CheckAccessChange accepts. A user's own change is always
// accepted, and only warns.
func (s *Service) SetPassword(ctx context.Context, caller, name, password string) error {
	if s.snapshots.Load().samePerson(Person(caller), name) {
		ctx = WithForce(ctx)
	}
	return s.changePassword(ctx, name, password, func() error {
		return s.CheckAccessChange(ctx, AccessChange{Ops: []persistence.Op{persistence.UpdatePassword{Name: name}}})
	})
}
