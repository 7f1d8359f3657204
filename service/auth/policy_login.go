package auth

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
	"github.com/pharos-registry/pharos/service/internal/blocking"
)

// Only a caller with valid credentials receives these errors. A lockout has no error of its own,
// which would reveal that the account exists.
var (
	errPasswordExpired = service.Errorf(service.Forbidden, `the password has expired; change it in the console, or run "pharos user password NAME --expired"`).Keyed("password_expired")
	errApplication     = service.Errorf(service.Forbidden, "an application cannot use the console; log in with a personal account").Keyed("application_account")
	errSSOOnly         = service.Errorf(service.Forbidden, "the login policy allows only single sign-on in the console").Keyed("sso_only")

	errDisabled          = service.Errorf(service.Forbidden, "the account is disabled in the users table (enabled=0); contact an administrator").Keyed("account_disabled")
	errPasswordsRejected = service.Errorf(service.Forbidden, "the login policy accepts passwords only from applications; use single sign-on or a token").Keyed("sso_only")
)

// policyName returns the name under which the login policy knows a user. LDAP ignores case and extra
// spaces, so all spellings of an LDAP name share one state.
func policyName(user string) string {
	if name, ok := strings.CutPrefix(user, ldapPrefix); ok {
		return ldapPrefix + foldLoginName(name)
	}
	return user
}

// hasPassword reports whether user is a local user or a possible LDAP user.
func (s *Service) hasPassword(user string) bool {
	if s.hashOf(user) != "" {
		return true
	}
	isLDAPName := s.o.Second != nil && strings.HasPrefix(user, ldapPrefix)
	return isLDAPName && Person(user) == user && len(user) <= len(ldapPrefix)+maxLoginNameBytes
}

// passwordExpiry returns when a user's password expires, in Unix milliseconds, or 0 if it does not.
func (s *Service) passwordExpiry(user string) int64 {
	if at := s.policy.PasswordExpiry(user); at != 0 && s.snapshots.Load().isLocalUser(user) {
		return at
	}
	return 0
}

func (s *Service) isPasswordExpired(user string) bool {
	at := s.passwordExpiry(user)
	return at != 0 && at <= time.Now().UnixMilli()
}

// checkLogin verifies a password, and then that it has not expired.
func (s *Service) checkLogin(ctx context.Context, a passwordCheck) (Credential, error) {
	c, err := s.checkPassword(ctx, a)
	if err != nil || !s.isPasswordExpired(c.User) {
		return c, err
	}
	if a.mayWait { // another node may have just changed the password
		blocking.Begin(ctx)
		s.recheckLogin(ctx, 0, c.User, a.address)
		if !s.isPasswordExpired(c.User) && s.hashesOf(c.User).has(c.password) {
			return c, nil
		}
	}
	return Credential{}, errPasswordExpired
}

// checkNewPassword checks a password that is to replace the user's current one, and reports whether
// the two are the same.
func (s *Service) checkNewPassword(ctx context.Context, user, password string) (same bool, _ error) {
	if _, err := s.storedHash(ctx, user); err != nil { // an outdated hash would make a change look unnecessary
		return false, err
	}
	hashes := s.hashesOf(user)
	switch matched, err := s.passwords.match(ctx, user, hashes, password); {
	case err != nil:
		return false, err
	case matched == "":
		return false, s.policy.CheckPassword(password)
	case matched != hashes.current:
		return false, service.Errorf(service.Conflict, "this is the previous password of application %s, so setting it would cut off the clients that have the new one; "+
			"cancel the rotation instead", user).Keyed("rotation_open", "name", user).At("password")
	case s.passwordExpiry(user) != 0:
		return false, service.Errorf(service.BadParam, "the login policy requires a password that differs from the current one").Keyed("password_unchanged").
			At("password")
	}
	return true, nil
}

// restartPasswordAge records that a user's new password has been stored.
func (s *Service) restartPasswordAge(ctx context.Context, user string) {
	if err := s.policy.PasswordChanged(ctx, user); err != nil {
		s.o.Log.Warn("failed to store the time of a password change; the new password may expire early", "user", user, "error", err)
	}
}

// rejectsPasswordOf reports whether the login policy rejects even the correct password of a user.
func (s *Service) rejectsPasswordOf(user string) bool {
	return s.policy.Rules().RejectPasswords && s.policy.Type(policyName(user)) != policy.Application && !s.policy.IsRecovering(user)
}

// consoleRequiresSSO reports whether r admits only single sign-on users to the console. RejectPasswords
// applies even without a provider, so that a node with incomplete settings is no way around it.
func (s *Service) consoleRequiresSSO(r LoginRules) bool {
	return r.RejectPasswords || (r.SSOOnly && s.provider != nil)
}

// admitToConsole returns an error if the login policy keeps an authenticated user out of the console.
func (s *Service) admitToConsole(user string) error {
	switch {
	case s.policy.IsRecovering(user): // an offline password reset suspends the restrictions
	case s.policy.Type(policyName(Person(user))) == policy.Application:
		return errApplication
	case s.consoleRequiresSSO(s.policy.Rules()) && !s.isProviderUser(s.snapshots.Load(), user):
		return errSSOOnly
	}
	return nil
}

// AdmitBrowser applies the login policy's console rules to a browser that has logged in for an access
// token, as the Nacos console does. Such a console reports no activity, so the returned token
// expires within the idle timeout.
func (s *Service) AdmitBrowser(login Session) (Session, error) {
	idle := s.policy.IdleTimeout()
	switch err := s.admitToConsole(login.User); {
	case err != nil:
		return Session{}, err
	case idle > 0 && IsNamed(login.Token): // the browser holds the secret, which no idle timeout ends
		return Session{}, errApplication
	case idle == 0 || login.TTL <= idle:
		return login, nil
	}
	t, err := s.validateToken(login.Token)
	if err != nil {
		return Session{}, err
	}
	login.TTL = idle
	// The signer adds its fixed lifetime to the issue time, so backdate the token to make it expire after idle.
	login.Token, err = s.o.Signer.sign(Credential{User: t.User, password: t.password}, time.Now().Add(idle-s.o.Signer.ttl), t.generation)
	return login, err
}
