package auth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/service"
)

// PasswordReset is a new password for an administrator. It does not contain the password
// itself, so it can be stored until the server is able to apply it.
type PasswordReset struct {
	User string `json:"user"`
	Hash string `json:"hash"` // bcrypt hash of the new password
	// Replaces is the SHA-256 digest of the old password hash. It prevents a stored reset
	// from overwriting a later password change.
	Replaces string `json:"replaces"`
	// Promote is set if no local administrator could log in. The reset then assigns AdminRole to
	// the user, whom it creates if necessary.
	Promote bool `json:"promote,omitempty"`
	// Enable is set if the user is disabled. The reset then enables it.
	Enable bool `json:"enable,omitempty"`
}

// ReplacesPassword reports whether the reset changes a password that the user had.
func (r PasswordReset) ReplacesPassword() bool {
	return r.Replaces != sha256Hex("") && r.Replaces != sha256Hex(r.Hash)
}

// PreparePasswordReset validates a reset of a local administrator's password, and writes nothing.
// An empty user selects the only local administrator, or else the default name of [SetupState]. If no local
// administrator can log in, user may also be that name or any local user, and becomes an administrator.
// A suspended holder of AdminRole can always be named.
func (s *Service) PreparePasswordReset(user, password string) (PasswordReset, error) {
	admins := s.localAdmins()
	if user == "" && len(admins) == 1 {
		user = admins[0]
	}
	d, defaultName := s.snapshots.Load(), s.SetupState().User
	user = cmp.Or(user, defaultName)
	current := s.hashOf(user)
	isSuspendedAdmin := d.isLocalUser(user) && d.users[user].holdsAdminRole()
	promote := !slices.Contains(admins, user) && !isSuspendedAdmin
	// The errors do not quote user, in case that argument is a misplaced password.
	switch {
	case !promote: // the user is already a local administrator
	case slices.ContainsFunc(admins, func(name string) bool { return isUsableHash(s.hashOf(name)) }):
		return PasswordReset{}, service.Errorf(service.NotFound, "the user must be one of the local administrators: %s", strings.Join(admins, ", "))
	case user != defaultName && !d.isLocalUser(user):
		return PasswordReset{}, service.Errorf(service.NotFound, "no local administrator can log in, and the user does not exist; name a local user, or %s to create that user", defaultName)
	}
	if err := checkAdmin(user, password); err != nil {
		return PasswordReset{}, err
	}
	r := PasswordReset{User: user, Hash: current, Replaces: sha256Hex(current), Promote: promote, Enable: s.IsDisabled(user)}
	var err error
	// A user who already has this password keeps the stored hash, and thus the tokens and sessions.
	if bcrypt.CompareHashAndPassword([]byte(current), []byte(password)) != nil {
		r.Hash, err = hashPassword(password)
	}
	return r, err
}

// ResetPassword applies a reset, and revokes the user's login tokens and sessions if it changes the
// password. It is idempotent. It returns a service.Conflict if the user was deleted or the password
// has changed since the reset was prepared. For an hour, the user is exempt from lockout and from the
// login policy's restrictions on who may use the console.
func (s *Service) ResetPassword(ctx context.Context, r PasswordReset) error {
	if err := s.Reload(ctx); err != nil {
		return translateDBError(err)
	}
	row, err := s.storedUser(ctx, r.User)
	if err != nil {
		return err
	}
	switch current := s.hashOf(r.User); {
	case row != nil && row.Name != r.User:
		return service.Errorf(service.Conflict, "the database treats %q as the existing user %q; reset the password of that user instead", r.User, row.Name)
	// The stored hash is neither the new hash nor the hash to replace, or the user was deleted.
	case current != r.Hash && sha256Hex(current) != r.Replaces, row == nil && !r.Promote:
		return service.Errorf(service.Conflict, "user %s was changed or deleted after the reset was prepared", r.User)
	case row == nil:
		err = Importer{To: s}.User(ctx, r.User, r.Hash, false)
	case current != r.Hash, r.Enable && row.Disabled:
		err = s.setPassword(ctx, r.User, r.Hash, r.Enable)
	}
	if err == nil {
		err = s.policy.Recover(ctx, r.User)
	}
	if err != nil || !r.Promote {
		return err
	}
	return s.grantAdminRole(ctx, r.User)
}

// localAdmins returns the sorted names of the administrators who have a row in the users table.
// It omits LDAP users, for whom Nacos stores a placeholder password.
func (s *Service) localAdmins() (names []string) {
	for name, u := range s.snapshots.Load().users {
		if u.admin && u.stored && !strings.HasPrefix(name, ldapPrefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func sha256Hex(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}
