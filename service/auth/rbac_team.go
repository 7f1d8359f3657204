package auth

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

// RoleAllows reports whether the permissions of a role grant action on r.
func (s *Service) RoleAllows(role string, r Resource, action Action) bool {
	return slices.ContainsFunc(s.snapshots.Load().roles[role], func(p rule) bool { return p.allows(r, action) })
}

// CheckTeam returns an error if role cannot be managed as a team. As in MySQL, names that differ
// only in case are considered equal.
func (s *Service) CheckTeam(role string) error {
	switch {
	case role == "" || role != strings.TrimSpace(role) || utf8.RuneCountInString(role) > maxNameLength:
		return service.Errorf(service.BadParam, "team name must be 1 to %d characters long and must not start or end with a space", maxNameLength).
			Because("team_name", "limit", maxNameLength).At("name")
	case strings.EqualFold(role, AdminRole):
		return service.Errorf(service.BadParam, "%s is the administrator role and cannot be managed as a team", AdminRole).
			Because("reserved", "name", AdminRole).At("name")
	}
	roles := s.snapshots.Load().roles
	if _, exists := roles[role]; exists {
		return nil
	}
	for other := range roles {
		if strings.EqualFold(other, role) {
			return service.Errorf(service.BadParam, "team %s already exists, and team names must differ by more than case; choose another name", other).
				Because("exists", "name", other).At("name")
		}
	}
	return nil
}

// CheckMember validates a new team member, and reports whether the user must be created first. A
// password indicates a new user. An existing user with the same password is accepted as the result
// of an earlier attempt.
func (s *Service) CheckMember(ctx context.Context, name, password string) (create bool, err error) {
	if password == "" {
		if !s.mayHaveRoles(name) {
			return false, service.Errorf(service.BadParam, "user %q not found; provide a password to create the user", name).
				Because("user_missing", "name", name)
		}
		return false, nil
	}
	if err := checkUser(name, password); err != nil {
		return false, err
	}
	if name == AdminName {
		return false, service.Errorf(service.BadParam, "username %s is reserved for the first administrator; choose another name", AdminName).
			Because("reserved", "name", AdminName)
	}
	u := s.snapshots.Load().users[name]
	if u == nil || u.passwordHash == "" {
		return true, cmp.Or(s.checkLocalName(name), s.policy.CheckPassword(password))
	}
	same, err := s.passwords.check(ctx, name, u.passwordHash, password)
	if err == nil && !same {
		err = service.Errorf(service.BadParam, "user %q already exists; omit the password to add the existing user, or choose another name", name).
			Because("member_exists", "name", name)
	}
	return false, err
}

// HasRole reports whether the user is a member of a team, directly or through a group.
func (v Viewer) HasRole(role string) bool {
	return v.User != nil && slices.Contains(v.auth.RolesOf(*v.User), role)
}

// InGroup reports whether name has the form GROUP_name and the user was in that group of the
// directory or identity provider at their last login.
func (v Viewer) InGroup(name string) bool {
	group, ok := strings.CutPrefix(name, groupPrefix)
	if !ok || v.User == nil {
		return false
	}
	u := v.auth.snapshots.Load().account(*v.User)
	return u != nil && u.external != nil && slices.Contains(u.external.Groups, group)
}

// NamesOnlyTeam reports whether name is the name of a team, and not also that of a user or group.
func (v Viewer) NamesOnlyTeam(name string) bool {
	if v.auth == nil {
		return false
	}
	_, isTeam := v.auth.snapshots.Load().roles[name]
	return isTeam && !v.auth.mayHaveRoles(name)
}

// Grantee is a user or a group, with the actions that it may perform on a resource.
type Grantee struct {
	Name    string
	Group   bool
	Actions string // see [Service.Actions]
}

// Grantees returns the users and groups that have a permission on r, sorted by name. The permissions
// in assumed, by role, replace the stored permissions of those roles.
func (s *Service) Grantees(r Resource, assumed map[string][]Grant) (all []Grantee) {
	d := s.snapshots.Load()
	roles := maps.Clone(d.roles)
	for role, grants := range assumed {
		roles[role] = nil
		for _, g := range grants {
			roles[role] = append(roles[role], newRule(role, g.Resource, g.Action))
		}
	}
	names := slices.AppendSeq(s.Users("", false), maps.Keys(d.users))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		u := d.account(name)
		if u == nil || u.isSuspended() || !s.mayHaveRoles(name) {
			continue
		}
		trial := account{admin: u.admin}
		for _, source := range u.roleSources() {
			for _, role := range source.roles {
				trial.rules = append(trial.rules, roles[role])
			}
		}
		if actions := trial.actions(r); actions != "" {
			all = append(all, Grantee{name, !u.stored && strings.HasPrefix(name, groupPrefix), actions})
		}
	}
	return all
}
