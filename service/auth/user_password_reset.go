package auth

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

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
}

// PreparePasswordReset validates a reset of a local administrator's password, and writes nothing.
// An empty user selects [AdminName], or else the only local administrator.
func (s *Service) PreparePasswordReset(user, password string) (PasswordReset, error) {
	admins := s.localAdmins()
	switch {
	case len(admins) == 0:
		return PasswordReset{}, service.Errorf(service.NotFound, "no administrator with a local password exists; check that the settings are the server's, "+
			"or create the first administrator with pharos.auth.admin.password")
	case user == "" && len(admins) == 1:
		user = admins[0]
	case user == "":
		user = AdminName
	}
	if !slices.Contains(admins, user) { // the argument is not quoted, in case it is a misplaced password
		return PasswordReset{}, service.Errorf(service.NotFound, "the user must be one of the local administrators: %s", strings.Join(admins, ", "))
	}
	if err := checkUser(user, password); err != nil {
		return PasswordReset{}, err
	}
	hash, err := hashPassword(password)
	return PasswordReset{User: user, Hash: hash, Replaces: sha256Hex(s.hashOf(user))}, err
}

// ResetPassword applies a reset, and revokes the user's login tokens and sessions. It is
// idempotent. It returns a service.Conflict if the user was deleted or the password has changed
// since the reset was prepared.
func (s *Service) ResetPassword(ctx context.Context, r PasswordReset) error {
	if err := s.Reload(ctx); err != nil {
		return translateDBError(err)
	}
	switch current := s.hashOf(r.User); {
	case current == "" || current != r.Hash && sha256Hex(current) != r.Replaces:
		return service.Errorf(service.Conflict, "user %s was changed or deleted after the reset was prepared", r.User)
	case current == r.Hash:
		return nil
	}
	return s.setPassword(ctx, r.User, r.Hash)
}

// localAdmins returns the sorted names of the administrators who log in with a stored password.
// It omits LDAP users, for whom Nacos stores a placeholder password.
func (s *Service) localAdmins() (names []string) {
	for name, u := range s.snapshots.Load().users {
		if u.admin && u.passwordHash != "" && !strings.HasPrefix(name, ldapPrefix) {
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
