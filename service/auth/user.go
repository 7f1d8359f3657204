package auth

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// maxNameLength is the width of the Nacos username and role columns, in characters.
const maxNameLength = 50

// CreateUser adds a user without any role.
func (s *Service) CreateUser(ctx context.Context, name, password string) error {
	if err := cmp.Or(checkUser(name, password), s.checkLocalName(name)); err != nil {
		return err
	}
	s.Fresh(ctx, 0) // the checks below use local data
	err := s.addUser(ctx, name, func() (string, error) {
		if err := s.policy.CheckPassword(password); err != nil {
			return "", err
		}
		return hashPassword(password)
	})
	if errors.Is(err, persistence.ErrExists) {
		return service.Errorf(service.BadParam, "user '%s' already exist!", name).Because("exists", "name", name).At("username")
	}
	return err
}

// addUser stores a user with the hash that newHash returns. It returns persistence.ErrExists if the
// name is taken.
func (s *Service) addUser(ctx context.Context, name string, newHash func() (string, error)) error {
	if u, err := s.storedUser(ctx, name); u != nil || err != nil { // fail early, so that the existing user's tokens are not revoked
		return cmp.Or[error](err, persistence.ErrExists)
	}
	hash, err := newHash()
	if err != nil {
		return err
	}
	// A deleted user with this name may have tokens without a stored cutoff. They must not become
	// valid again.
	if err := s.revokeTokens(ctx, name); err != nil {
		return err
	}
	if err := s.clearName(ctx, name); err != nil {
		return err
	}
	err = s.commit(ctx, persistence.CreateUser{Name: name, Password: hash})
	if errors.Is(err, persistence.ErrExists) {
		return err
	}
	return translateDBError(err)
}

func checkUser(name, password string) error {
	switch {
	case strings.TrimSpace(name) == "":
		return service.Errorf(service.BadParam, "username is blank").Because("required").At("username")
	case utf8.RuneCountInString(name) > maxNameLength:
		return service.Errorf(service.BadParam, "username is limited to %d characters", maxNameLength).
			Because("too_long", "limit", maxNameLength).At("username")
	case IsNamed(password):
		return service.Errorf(service.BadParam, "the password must not have the same format as a named token; choose another password").
			Because("password_like_token").At("password")
	case name == AdminName && isPublicPassword(password):
		return ErrPublicPasswordChosen
	case password == "":
		return service.Errorf(service.BadParam, "password is blank").Because("required").At("password")
	case utf8.RuneCountInString(password) > maxPasswordBytes: // the message of Nacos
		return service.Errorf(service.BadParam, "Password length must not exceed %d characters", maxPasswordBytes).
			Because("too_long", "limit", maxPasswordBytes).At("password")
	case len(password) > maxPasswordBytes:
		return service.Errorf(service.BadParam, "Password length must not exceed %d bytes in UTF-8, and this password has %d", maxPasswordBytes, len(password)).
			Because("too_many_bytes", "limit", maxPasswordBytes).At("password")
	}
	return nil
}

// RemoveUser deletes a user and revokes the user's tokens. It also deletes roles and named tokens,
// so that a later user with the same name does not inherit them. A single sign-on user is removed
// under all linked names. A user with AdminRole cannot be removed, and a missing user is not an
// error.
func (s *Service) RemoveUser(ctx context.Context, name string) error {
	s.refreshAccount(ctx, name) // the checks below use local data
	d := s.snapshots.Load()
	if unpadded := strings.TrimRight(name, " "); d.account(name) == nil && d.account(unpadded) != nil {
		return nil // MySQL would apply the revocation to the user without the spaces
	}
	// The given name comes last, so that a retry after a failure still finds the linked names.
	names := append(slices.DeleteFunc(slices.Clone(d.linkedNames(name)), func(n string) bool { return n == name }), name)
	if err := d.checkRemovable(name); err != nil {
		return err
	}
	if err := s.revokeSubject(ctx, name); err != nil {
		return err
	}
	for _, n := range names {
		if err := s.removeName(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// checkRemovable returns an error if the user has AdminRole under any name. An administrator whose
// status comes from a provider role can be deleted.
func (s *snapshot) checkRemovable(name string) error {
	for _, n := range s.linkedNames(name) {
		if u := s.users[n]; u != nil && u.admin {
			return service.Errorf(service.BadParam, "cannot delete admin: %s", n).Because("admin_delete")
		}
	}
	return nil
}

// removeName deletes one username with its login tokens, roles and records.
func (s *Service) removeName(ctx context.Context, name string) error {
	if err := runHook(ctx, s.hooks.Deleting, name); err != nil {
		return err
	}
	if err := s.revokeTokens(ctx, name); err != nil {
		return err
	}
	if err := s.commit(ctx, persistence.RemoveUser{Name: name, Roles: true}); err != nil {
		return translateDBError(err)
	}
	if err := s.removeOwnPermissions(ctx, name); err != nil {
		return err
	}
	return s.removeUserRecords(ctx, name)
}

func errUserMissing(name string) error {
	return service.Errorf(service.BadParam, "user %s not exist!", name).Because("user_missing", "name", name).At("username")
}

// ChangePassword sets a user's password, and revokes the user's login tokens and sessions. Setting the
// current password changes nothing.
func (s *Service) ChangePassword(ctx context.Context, name, password string) error {
	return s.changePassword(ctx, name, password, func() error { return nil })
}

// changePassword is ChangePassword with a last check, which runs only for a valid, different password.
func (s *Service) changePassword(ctx context.Context, name, password string, check func() error) error {
	if err := checkUser(name, password); err != nil {
		return err
	}
	s.refreshAccount(ctx, name) // the checks below use local data
	switch u := s.snapshots.Load().users[name]; {
	case u == nil || !u.stored:
		return errUserMissing(name)
	case isPublicPassword(password) && u.holdsAdminRole():
		return ErrPublicPasswordChosen
	}
	if same, err := s.checkNewPassword(ctx, name, password); same || err != nil {
		return err
	}
	if err := check(); err != nil {
		return err
	}
	hash, err := hashPassword(password)
	if err != nil {
		return err
	}
	return s.setPassword(ctx, name, hash, false)
}

// ReplacePassword changes a local user's password after verifying the old one, which may have
// expired. The verification counts as a login from address, and fails with service.Unauthorized.
func (s *Service) ReplacePassword(ctx context.Context, name, old, password, address string) error {
	s.recheckLogin(ctx, 0, name, address) // another node may have replaced the old password
	if _, err := s.checkPassword(ctx, passwordCheck{user: name, password: old, address: address, mayWait: true, localOnly: true}); err != nil {
		return err
	}
	if err := s.CheckPasswordChange(name, name); err != nil {
		return err
	}
	return s.ChangePassword(ctx, name, password)
}

// setPassword revokes a user's login tokens and sessions, and stores a new password hash. If enable is
// true, it also enables a disabled user.
func (s *Service) setPassword(ctx context.Context, name, hash string, enable bool) error {
	// Revoke first. If the second write fails, the caller retries, and no old token is valid in the
	// meantime.
	if err := s.revokeTokens(ctx, name); err != nil {
		return err
	}
	op := persistence.UpdatePassword{Name: name, Password: hash}
	if enable && s.IsDisabled(name) {
		op.Enabled = new(true)
	}
	return translateDBError(s.commit(ctx, op))
}

// IsDisabled reports whether the user's row has enabled=0.
func (s *Service) IsDisabled(name string) bool {
	u := s.snapshots.Load().users[name]
	return u != nil && u.disabled
}

// Logout revokes all login tokens of a user. It returns service.Unsupported if the revocation table
// is missing and the database user cannot create it.
func (s *Service) Logout(ctx context.Context, name string) error {
	if u := s.snapshots.Load().account(name); u != nil && u.creator != nil {
		return service.Errorf(service.BadParam, "a named token cannot log out; revoke the token instead").Because("token_not_allowed")
	}
	err := s.advanceCutoff(ctx, name)
	if errors.Is(err, persistence.ErrUnsupported) {
		return service.Errorf(service.Unsupported, "cannot revoke access tokens: a required table is missing and the database user does not have permission to create it").
			Because("table_missing")
	}
	return translateDBError(err)
}

// revokeTokens revokes a user's login tokens as part of another change. A missing revocation table,
// which was logged when it was detected, does not block that change.
func (s *Service) revokeTokens(ctx context.Context, name string) error {
	err := s.advanceCutoff(ctx, name)
	if errors.Is(err, persistence.ErrUnsupported) {
		return nil
	}
	return translateDBError(err)
}

// advanceCutoff stores a new cutoff, which revokes all login tokens issued to the user so far.
func (s *Service) advanceCutoff(ctx context.Context, name string) error {
	s.syncCutoffs(ctx, name)
	return s.commit(ctx, persistence.RevokeTokens{User: name, Before: nextCutoff(s.snapshots.Load().cutoffOf(name))})
}

// AddRole assigns a role to a user, which implicitly creates the role. Like Nacos, it rejects
// AdminRole; see [Service.AppointAdmin].
func (s *Service) AddRole(ctx context.Context, role, user string) error {
	s.refreshAccount(ctx, user) // the checks below use local data
	if err := s.checkAssignment(role, user); err != nil {
		return err
	}
	err := s.commit(ctx, persistence.AddRole{Role: role, User: user})
	if errors.Is(err, persistence.ErrExists) {
		return service.Errorf(service.BadParam, "user '%s' already bound to the role '%s'!", user, role).
			Because("role_assigned", "name", user, "role", role).At("username")
	}
	return translateDBError(err)
}

// checkAssignment returns an error if AddRole cannot assign role to user.
func (s *Service) checkAssignment(role, user string) error {
	switch {
	case role == AdminRole:
		return service.Errorf(service.BadParam, "role '%s' is not permitted to create!", AdminRole).Because("reserved", "name", AdminRole).At("role")
	case strings.TrimSpace(role) == "" || utf8.RuneCountInString(role) > maxNameLength:
		return service.Errorf(service.BadParam, "role must be 1 to %d characters long", maxNameLength).Because("length", "limit", maxNameLength).At("role")
	case !s.mayHaveRoles(user), Person(user) != user && s.hashOf(user) == "": // a named token has a scope instead of roles
		return service.Errorf(service.BadParam, "user '%s' not found!", user).Because("user_missing", "name", user).At("username")
	}
	return nil
}

// mayHaveRoles reports whether user exists, or is a possible name of an external user or group.
func (s *Service) mayHaveRoles(user string) bool {
	return s.isUser(s.snapshots.Load(), user) || (s.supportsGroups() && strings.HasPrefix(user, groupPrefix)) ||
		(s.provider != nil && strings.HasPrefix(user, oidcPrefix) && Person(user) == user)
}

// RemoveRole removes a role from a user, or from all users if user is empty. It does not remove the
// last administrator.
func (s *Service) RemoveRole(ctx context.Context, role, user string) error {
	s.Fresh(ctx, 0) // the change history reads the previous state from local data
	if role == AdminRole {
		s.roleRemovalMu.Lock()
		defer s.roleRemovalMu.Unlock()
		return s.removeAdmin(ctx, user)
	}
	return translateDBError(s.commit(ctx, persistence.RemoveRole{Role: role, User: user}))
}

// AddPermission grants a role an action on a resource pattern. An existing permission is not an
// error.
func (s *Service) AddPermission(ctx context.Context, role, resource, action string) error {
	s.Fresh(ctx, 0) // the checks below use local data
	if _, ok := s.snapshots.Load().roles[role]; !ok {
		s.refreshRows(ctx, persistence.AccountKeys{Roles: []string{role}})
	}
	if _, ok := s.snapshots.Load().roles[role]; !ok {
		return service.Errorf(service.BadParam, "role %s not found!", role).Because("role_missing", "name", role).At("role")
	}
	if strings.TrimSpace(resource) == "" {
		return service.Errorf(service.BadParam, "resource is blank").Because("required").At("resource")
	}
	if action != "r" && action != "w" && action != "rw" {
		return service.Errorf(service.BadParam, "action must be r, w or rw").Because("one_of", "values", "r, w, rw").At("action")
	}
	err := s.commit(ctx, persistence.AddPermission{Role: role, Resource: resource, Action: action})
	if errors.Is(err, persistence.ErrExists) {
		if err = s.lookUpRole(ctx, role); err == nil && !s.HasPermission(role, resource, action) {
			return service.Errorf(service.BadParam, "the database treats this permission as equal to an existing one that differs in case or trailing spaces; remove that permission first").
				Because("differs_by_case").At("resource")
		}
	}
	return translateDBError(err)
}

// lookUpRole brings the permissions of a role up to date.
func (s *Service) lookUpRole(ctx context.Context, role string) error {
	if !s.o.Store.DB.Shared() {
		return s.Reload(ctx)
	}
	return s.tables.lookUp(ctx, persistence.AccountKeys{Roles: []string{role}}, func() {})
}

// RemovePermission revokes a permission from a role. A missing permission is not an error.
func (s *Service) RemovePermission(ctx context.Context, role, resource, action string) error {
	return translateDBError(s.commit(ctx, persistence.RemovePermission{Role: role, Resource: resource, Action: action}))
}

// HasPermission reports whether a role has a permission on exactly this resource, with the given
// action or "rw".
func (s *Service) HasPermission(role, resource, action string) bool {
	return slices.ContainsFunc(s.snapshots.Load().roles[role], func(p rule) bool {
		return p.resource == resource && (p.action == action || p.action == "rw")
	})
}
