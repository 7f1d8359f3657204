package auth

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

const (
	// applicationPasswordPrefix lets secret scanners detect a generated password.
	applicationPasswordPrefix = "pharos_app_" //nolint:gosec // not a secret
	applicationRolePrefix     = "app:"
	maxApplicationPermissions = 1000
)

// ApplicationRole returns the name of an application's own role. A name that would not fit the roles
// table ends in a digest instead.
func ApplicationRole(name string) string {
	role := applicationRolePrefix + name
	if utf8.RuneCountInString(role) <= maxNameLength {
		return role
	}
	suffix := "~" + sha256Hex(name)[:8]
	return string([]rune(role)[:maxNameLength-len(suffix)]) + suffix
}

// IsApplication reports whether a user is marked as an application.
func (s *Service) IsApplication(user string) bool {
	return s.policy.Type(policyName(user)) == policy.Application
}

// ApplicationRoles returns the set of the applications' own roles.
func (s *Service) ApplicationRoles() map[string]bool {
	roles := map[string]bool{}
	for _, name := range s.applicationNames() {
		roles[ApplicationRole(name)] = true
	}
	return roles
}

// applicationNames returns the sorted names of all applications.
func (s *Service) applicationNames() []string {
	names := slices.DeleteFunc(s.policy.Names(), func(name string) bool { return !s.IsApplication(name) || !s.hasPassword(name) })
	slices.Sort(names)
	return slices.Compact(names)
}

// requireApplication catches up with the other nodes, and returns an error unless name is an application.
func (s *Service) requireApplication(ctx context.Context, name string) error {
	s.refreshAccount(ctx, name)
	switch {
	case !s.hasPassword(name):
		return service.Errorf(service.NotFound, "application %.60q not found", name).Because("missing")
	case !s.IsApplication(name):
		return service.Errorf(service.NotFound, "user %.60q is not an application; make the user an application first", name).Keyed("not_application", "name", name)
	}
	return nil
}

// generatePassword returns a password and its hash. The password has 130 random bits, so it cannot be
// guessed even at the lowest cost of bcrypt. It has no character that old SDKs fail to encode.
func generatePassword() (password, hash string, err error) {
	password = NewApplicationPassword()
	b, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	return password, string(b), err
}

// CreateApplication creates an application with the given permissions, and returns its password.
func (s *Service) CreateApplication(ctx context.Context, name string, permissions []Permission) (password string, _ error) {
	return s.createApplication(ctx, name, permissions, func(string) error { return nil })
}

// createApplication is CreateApplication with a last step, which receives the hash of the password. If
// a step fails, it removes the new user, so that the request can be repeated.
func (s *Service) createApplication(ctx context.Context, name string, permissions []Permission, lastStep func(hash string) error) (string, error) {
	s.refreshAccount(ctx, name) // the checks below use local data
	if err := cmp.Or(s.requireUpgraded(), s.checkApplicationName(name), checkApplicationPermissions(permissions), s.checkOwnRole(name)); err != nil {
		return "", err
	}
	password, hash, err := generatePassword()
	if err != nil {
		return "", err
	}
	if err := s.addUser(ctx, name, func() (string, error) { return hash, nil }); err != nil {
		return "", s.explainTakenName(err, name)
	}
	err = s.policy.Mark(ctx, name, policy.Application)
	if err == nil {
		err = s.replacePermissions(ctx, name, permissions)
	}
	if err == nil {
		err = lastStep(hash)
	}
	if err == nil {
		return password, nil
	}
	if undoErr := s.removeName(context.WithoutCancel(ctx), name); undoErr != nil {
		s.o.Log.Warn("failed to remove incomplete application; delete the user before you create it again", "user", name, "error", undoErr)
	}
	return "", err
}

func (s *Service) checkApplicationName(name string) error {
	switch {
	case utf8.RuneCountInString(name) > maxNameLength || !tokenNamePattern.MatchString(name):
		return service.Errorf(service.BadParam, "the application name must consist of 1 to %d letters, digits, underscores, dots or hyphens", maxNameLength).
			Because("application_name", "limit", maxNameLength).At("name")
	case s.hashOf(name) != "":
		return s.errNameTaken(name)
	case strings.EqualFold(name, AdminName), hasExternalPrefix(foldName(name)):
		return service.Errorf(service.BadParam, "the name %s is reserved; choose another name", name).Because("reserved", "name", name).At("name")
	}
	return nil
}

// explainTakenName replaces the error that Nacos has for an existing username.
func (s *Service) explainTakenName(err error, name string) error {
	if errors.Is(err, persistence.ErrExists) {
		return s.errNameTaken(name)
	}
	return err
}

func (s *Service) errNameTaken(name string) error {
	if s.IsApplication(name) {
		return service.Errorf(service.Conflict, "application %s already exists; rotate its password to get a new one", name).Because("exists", "name", name).At("name")
	}
	return service.Errorf(service.Conflict, "a user named %s already exists; make that user an application, or choose another name", name).
		Keyed("user_exists", "name", name).At("name")
}

func checkApplicationPermissions(permissions []Permission) error {
	if len(permissions) > maxApplicationPermissions {
		return service.Errorf(service.TooLarge, "an application is limited to %d permissions; use the wildcard * to combine them", maxApplicationPermissions).
			Because("too_many_items", "limit", maxApplicationPermissions).At("permissions")
	}
	for _, p := range permissions {
		if err := p.checkSyntax("permissions"); err != nil {
			return err
		}
	}
	return nil
}

// checkOwnRole returns an error if another user has the role that would become the application's own.
func (s *Service) checkOwnRole(name string) error {
	return checkSoleHolder(name, s.Roles("", ApplicationRole(name), false))
}

// checkSoleHolder is checkOwnRole for the given bindings of that role.
func checkSoleHolder(name string, bindings []RoleBinding) error {
	for _, b := range bindings {
		if b.User != name {
			return service.Errorf(service.Conflict, "user %s has the role %s, which must belong only to the application; remove the role from that user first", b.User, b.Role).
				Because("application_role_taken", "name", b.User, "role", b.Role).At("name")
		}
	}
	return nil
}

// AdoptUser makes an existing user an application. The user keeps its password and roles, and gains
// the given permissions.
func (s *Service) AdoptUser(ctx context.Context, name string, permissions []Permission) error {
	s.refreshAccount(ctx, name) // the checks below use local data
	if err := cmp.Or(s.requireUpgraded(), checkApplicationPermissions(permissions), s.checkOwnRole(name)); err != nil {
		return err
	}
	if err := s.ChangeLoginPolicy(ctx, LoginPolicyChange{Applications: []string{name}}); err != nil {
		return err
	}
	if slices.Contains(s.RolesOf(name), ApplicationRole(name)) {
		permissions = slices.Concat(s.ownPermissions(name), permissions)
	}
	return s.replacePermissions(ctx, name, permissions)
}

// SetApplicationPermissions replaces the permissions of an application's own role, if CheckAccessChange
// accepts that.
func (s *Service) SetApplicationPermissions(ctx context.Context, name string, permissions []Permission) error {
	if err := cmp.Or(s.requireApplication(ctx, name), checkApplicationPermissions(permissions), s.checkOwnRole(name)); err != nil {
		return err
	}
	if err := s.CheckAccessChange(ctx, AccessChange{Ops: s.permissionOps(name, permissions)}); err != nil {
		return err
	}
	return s.replacePermissions(ctx, name, permissions)
}

// ownPermissions returns the sorted permissions of an application's own role.
func (s *Service) ownPermissions(name string) []Permission {
	permissions := []Permission{}
	for _, r := range s.snapshots.Load().roles[ApplicationRole(name)] {
		permissions = append(permissions, Permission{r.resource, r.action})
	}
	slices.SortFunc(permissions, func(a, b Permission) int {
		return cmp.Or(strings.Compare(a.Resource, b.Resource), strings.Compare(a.Action, b.Action))
	})
	return slices.Compact(permissions)
}

// permissionOps returns the writes that give an application its own role, with exactly the wanted
// permissions. They grant before they revoke, so a request that both lists allow is never denied. They
// assign the role last, because the role may still have the permissions of a deleted application.
func (s *Service) permissionOps(name string, wanted []Permission) (ops []persistence.Op) {
	role, own := ApplicationRole(name), s.ownPermissions(name)
	for _, p := range permissionsWithout(wanted, own) {
		ops = append(ops, persistence.AddPermission{Role: role, Resource: p.Resource, Action: p.Action})
	}
	for _, p := range permissionsWithout(own, wanted) {
		ops = append(ops, persistence.RemovePermission{Role: role, Resource: p.Resource, Action: p.Action})
	}
	if !slices.Contains(s.RolesOf(name), role) {
		ops = append(ops, persistence.AddRole{Role: role, User: name})
	}
	return ops
}

// replacePermissions writes permissionOps.
func (s *Service) replacePermissions(ctx context.Context, name string, wanted []Permission) error {
	if err := s.lookUpRole(ctx, ApplicationRole(name)); err != nil {
		return translateDBError(err)
	}
	hadDuplicate, err := s.commitAll(ctx, s.permissionOps(name, wanted))
	if err == nil && hadDuplicate { // MySQL ignores case, so a revoked permission may have been in the way
		hadDuplicate, err = s.commitAll(ctx, s.permissionOps(name, wanted))
	}
	if err == nil && hadDuplicate {
		return service.Errorf(service.BadParam, "the database treats two of the permissions as equal, because they differ only in case or trailing spaces; remove one of them").
			Because("differs_by_case").At("permissions")
	}
	return err
}

// permissionsWithout returns the distinct elements of all that are not in except.
func permissionsWithout(all, except []Permission) (rest []Permission) {
	for _, p := range all {
		if !slices.Contains(except, p) && !slices.Contains(rest, p) {
			rest = append(rest, p)
		}
	}
	return rest
}

// commitAll writes ops in order, and updates the snapshot once. It skips a row that already exists, and
// reports whether it did.
func (s *Service) commitAll(ctx context.Context, ops []persistence.Op) (hadDuplicate bool, err error) {
	if len(ops) == 0 {
		return false, nil
	}
	defer s.reloadAfterWrite(ctx)
	for _, op := range ops {
		switch _, err := s.o.Store.Write(ctx, op); {
		case errors.Is(err, persistence.ErrExists):
			hadDuplicate = true
		case err != nil:
			return false, translateDBError(err)
		}
	}
	return hadDuplicate, nil
}

// removeOwnPermissions removes the permissions of an application's own role, unless another user has it.
func (s *Service) removeOwnPermissions(ctx context.Context, name string) error {
	var ops []persistence.Op
	if s.IsApplication(name) && s.checkOwnRole(name) == nil {
		for _, p := range s.ownPermissions(name) {
			ops = append(ops, persistence.RemovePermission{Role: ApplicationRole(name), Resource: p.Resource, Action: p.Action})
		}
	}
	_, err := s.commitAll(ctx, ops)
	return err
}

// DeleteApplication is DeleteUser for an application.
func (s *Service) DeleteApplication(ctx context.Context, x UserDeletion) error {
	if err := s.requireApplication(ctx, x.User); err != nil {
		return err
	}
	_, err := s.DeleteUser(ctx, x)
	return err
}

var errOwnPassword = service.Errorf(service.Forbidden, "an application cannot change its own password; have an administrator rotate it").
	Keyed("application_password")

// CheckPasswordChange returns an error if caller may not change the password of user, although the
// permissions allow it.
func (s *Service) CheckPasswordChange(caller, user string) error {
	if Person(caller) == user && s.IsApplication(user) && !s.policy.IsRecovering(user) {
		return errOwnPassword
	}
	return nil
}

// CredentialsVersion is the first LogVersion at which all builds accept an application's previous password,
// tokens that expire when idle, and the login tokens of named tokens.
// For 0.9.0: its nodes support none of these, nor the records of applications in GatedKinds.
const CredentialsVersion = 10

// GatedKinds returns the value of store.Cluster.GatedKinds.
func GatedKinds() map[string]int { return map[string]int{ApplicationKind: CredentialsVersion} }
