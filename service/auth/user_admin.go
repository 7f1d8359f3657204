package auth

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// AdminName is the usual username of the first administrator; see [SetupState].
const AdminName = "nacos"

// ErrAdminExists is returned by CreateAdmin and SetUpAdmin if an administrator already exists.
var ErrAdminExists = errors.New("an administrator already exists")

// ErrSetupCode is returned by SetUpAdmin to a caller who needs the setup code but did not present it.
var ErrSetupCode = service.Errorf(service.Forbidden, "the database already has accounts, but no administrator who can log in; "+
	"creating one requires the one-time code that the server logs at startup")

// loginMethods decides which rows of the auth tables stand for someone who can log in.
type loginMethods struct {
	ldap, oidc bool // the provider is configured
}

func newLoginMethods(o *Options) loginMethods {
	return loginMethods{ldap: o.Second != nil, oidc: o.OIDC != nil}
}

// admits reports whether someone can log in as a, or as a member of the group a.
func (p loginMethods) admits(a *account) bool {
	if a.isSuspended() {
		return false
	}
	if isUsableHash(a.passwordHash) {
		return true
	}
	isLDAPUser := p.ldap && strings.HasPrefix(a.name, ldapPrefix)
	isOIDCUser := p.oidc && strings.HasPrefix(a.name, oidcPrefix)
	isGroup := (p.ldap || p.oidc) && strings.HasPrefix(a.name, groupPrefix)
	return isLDAPUser || isOIDCUser || isGroup
}

// HasAdmin reports whether there is an administrator who can log in.
func (s *Service) HasAdmin() bool { return len(s.snapshots.Load().admins) > 0 }

// isLastAdmin reports whether no administrator could log in after AdminRole is removed from user.
// An empty user stands for all users, so the result is then true.
func (s *Service) isLastAdmin(user string) bool {
	return user == "" || !slices.ContainsFunc(s.snapshots.Load().admins, func(a *account) bool {
		return slices.ContainsFunc(a.roleSources(), func(r *account) bool { return r.name != user && slices.Contains(r.roles, AdminRole) })
	})
}

// SetupState describes what creating the first administrator involves.
type SetupState struct {
	// User is the default name of the first administrator. It is AdminName unless that account is
	// suspended: applications may still send its public password, or an operator has disabled it.
	User string
	// NeedsCode is true if even a caller on the server's machine must present the setup code,
	// because setup would take over an account or override an earlier choice of administrator.
	NeedsCode bool
	// Replaces is true if User exists, so that setup replaces its password.
	Replaces bool
}

// SetupState returns the state of initial setup. It is meaningful only while HasAdmin is false.
func (s *Service) SetupState() SetupState {
	d := s.snapshots.Load()
	taken := map[string]bool{}
	for name, u := range d.users {
		if u.stored {
			taken[foldName(name)] = true
		}
	}
	state := SetupState{User: AdminName}
	if d.users[AdminName].isSuspended() {
		state.User = "admin"
		for n := 2; taken[foldName(state.User)]; n++ {
			state.User = "admin" + strconv.Itoa(n)
		}
	}
	state.Replaces = taken[foldName(state.User)]
	lostAdmins := len(d.admins) == 0 && s.tables.hadAdmin.Load() // for example, a restore has emptied the tables
	state.NeedsCode = (taken[foldName(AdminName)] && !d.hasPublicPassword(AdminName)) || d.hasAdminRole || lostAdmins
	return state
}

// FirstAdmin is the outcome of CreateAdmin and SetUpAdmin.
type FirstAdmin struct {
	User     string // as the users table spells it
	Password string
	Replaced bool // the user existed with another password
}

// CreateAdmin creates the first administrator under the default name. The password is generated if it is
// empty. If the user already exists, it becomes the administrator only if password is its password;
// otherwise the error is a service.BadParam. CreateAdmin returns ErrAdminExists if an administrator
// exists, including one that was created concurrently.
func (s *Service) CreateAdmin(ctx context.Context, password string) (FirstAdmin, error) {
	return s.setUpAdmin(ctx, "", password, func(admin FirstAdmin, _ bool) error {
		if admin.Replaced {
			return service.Errorf(service.BadParam, "user %s exists with another password, which applications may use; "+
				"set that password to make the user an administrator, or replace it with the setup code", admin.User).
				Because("admin_password_differs", "name", admin.User).At("password")
		}
		return nil
	})
}

// SetUpAdmin creates the first administrator for a caller of the setup endpoints. An empty user selects
// the default name, and an empty password is generated. If the user already exists, its password is
// replaced, and it is enabled. hasCode reports whether the caller presented the setup code; see [SetupState].
func (s *Service) SetUpAdmin(ctx context.Context, user, password string, hasCode bool) (FirstAdmin, error) {
	if err := s.policy.CheckPassword(password); err != nil && password != "" {
		return FirstAdmin{}, err
	}
	return s.setUpAdmin(ctx, user, password, func(admin FirstAdmin, exists bool) error {
		takesOver := exists && !s.snapshots.Load().hasPublicPassword(admin.User)
		if !hasCode && (takesOver || s.SetupState().NeedsCode) {
			return ErrSetupCode
		}
		return nil
	})
}

// setUpAdmin makes user the first administrator, unless allow returns an error. The second argument of
// allow reports whether the user exists.
func (s *Service) setUpAdmin(ctx context.Context, user, password string, allow func(FirstAdmin, bool) error) (FirstAdmin, error) {
	s.Fresh(ctx, 0)
	s.refreshRows(ctx, persistence.AccountKeys{Users: []string{cmp.Or(user, AdminName)}, Roles: []string{AdminRole}})
	admin := FirstAdmin{User: cmp.Or(user, s.SetupState().User), Password: cmp.Or(password, randomPassword())}
	if err := cmp.Or(checkAdmin(admin.User, admin.Password), s.checkLocalName(admin.User)); err != nil {
		return FirstAdmin{}, err
	}
	existing, err := s.storedUser(ctx, admin.User)
	if err == nil {
		err = s.requireNoAdmin(ctx) // after the lookup, so that a user who was just created is seen with its role
	}
	if err != nil {
		return FirstAdmin{}, err
	}
	if existing != nil {
		matches, err := s.passwords.check(ctx, existing.Name, existing.Password, admin.Password)
		if err != nil {
			return FirstAdmin{}, err
		}
		admin.User, admin.Replaced = existing.Name, !matches
	}
	if err := allow(admin, existing != nil); err != nil {
		return FirstAdmin{}, err
	}
	if existing == nil || existing.Disabled || admin.Replaced {
		if err := s.storeAdminPassword(ctx, admin, existing != nil); err != nil {
			return FirstAdmin{}, err
		}
	}
	if admin.Replaced {
		s.o.Log.Warn("setup replaced the password of an existing user; update the applications that log in as this user", "user", admin.User)
	}
	return admin, s.grantAdminRole(ctx, admin.User)
}

// checkAdmin validates the credentials that setup or a reset gives an administrator.
func checkAdmin(name, password string) error {
	if isPublicPassword(password) {
		return ErrPublicPasswordChosen
	}
	return checkUser(name, password)
}

// requireNoAdmin reloads the tables, and returns ErrAdminExists if an administrator can log in.
func (s *Service) requireNoAdmin(ctx context.Context) error {
	if err := s.Reload(ctx); err != nil {
		return translateDBError(err)
	}
	if s.HasAdmin() {
		return ErrAdminExists
	}
	return nil
}

// storeAdminPassword replaces the password of the first administrator, or creates the user. If
// several callers create the user concurrently, all but one get ErrAdminExists.
func (s *Service) storeAdminPassword(ctx context.Context, admin FirstAdmin, exists bool) error {
	hash, err := hashPassword(admin.Password)
	if err != nil {
		return err
	}
	if exists {
		return s.setPassword(ctx, admin.User, hash, true)
	}
	if admin.User != AdminName { // unlike the reserved name, it may have belonged to an ordinary user
		if err := cmp.Or(s.revokeTokens(ctx, admin.User), s.removeUserRecords(ctx, admin.User)); err != nil {
			return err
		}
	}
	err = s.commit(ctx, persistence.CreateUser{Name: admin.User, Password: hash, First: AdminRole})
	if errors.Is(err, persistence.ErrConflict) { // the role has a holder, who may be unable to log in
		if err := s.requireNoAdmin(ctx); err != nil {
			return err
		}
		// The role comes first. A node that saw the user without it would choose the next unused name.
		if err := s.grantAdminRole(ctx, admin.User); err != nil {
			return err
		}
		err = s.commit(ctx, persistence.CreateUser{Name: admin.User, Password: hash})
	}
	if errors.Is(err, persistence.ErrExists) {
		return ErrAdminExists
	}
	return translateDBError(err)
}

// grantAdminRole assigns AdminRole to user. It replaces a row that differs only in ways that the
// database ignores, such as case, because the table cannot hold both.
func (s *Service) grantAdminRole(ctx context.Context, user string) error {
	rows, err := s.o.Store.DB.Roles(ctx, persistence.Match{Text: user}, persistence.Match{Text: AdminRole}, 1, wholeTablePageSize)
	if err != nil {
		return translateDBError(err)
	}
	if slices.Contains(rows.Items, persistence.Role{Role: AdminRole, User: user}) {
		return nil
	}
	for _, r := range rows.Items {
		if err := s.commit(ctx, persistence.RemoveRole(r)); err != nil {
			return translateDBError(err)
		}
	}
	return Importer{To: s}.Role(ctx, AdminRole, user)
}

// storedUser returns the row that occupies name in the users table, or nil. Its name can differ
// from name if the table ignores case or trailing spaces.
func (s *Service) storedUser(ctx context.Context, name string) (*persistence.User, error) {
	rows, err := s.o.Store.DB.Users(ctx, persistence.Match{Text: name}, 1, wholeTablePageSize)
	if err != nil || len(rows.Items) == 0 {
		return nil, translateDBError(err)
	}
	exact := slices.IndexFunc(rows.Items, func(u persistence.User) bool { return u.Name == name })
	return &rows.Items[max(0, exact)], nil // without an exact match, the first row
}
