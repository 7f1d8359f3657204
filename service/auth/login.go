package auth

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
	"github.com/pharos-registry/pharos/service/internal/blocking"
)

// Session is the result of a login: an access token and its user. It is unrelated to
// ConsoleSession.
type Session struct {
	User  string
	Token string
	TTL   time.Duration
	Admin bool
}

// Login checks a password and issues an access token. address is the caller's address, for login
// throttling. If password is the secret of a named token, user is ignored.
func (s *Service) Login(ctx context.Context, user, password, address string) (Session, error) {
	if IsNamed(password) {
		return s.loginNamed(ctx, password)
	}
	hash := s.hashOf(user)
	name, err := s.Password(ctx, user, password, address)
	if err == nil {
		s.syncCutoffs(ctx)
		// If the password has just changed, check it again. Otherwise the old password would get a token that the
		// change does not revoke.
		if s.hashOf(user) != hash {
			name, err = s.Password(ctx, user, password, address)
		}
	}
	if err != nil {
		return Session{}, err
	}
	return s.issueToken(name)
}

// issueToken creates an access token for an authenticated user.
func (s *Service) issueToken(name string) (Session, error) {
	d := s.snapshots.Load()
	if _, err := s.o.Signer.currentKey(); err != nil {
		return Session{}, err
	}
	token, err := s.o.Signer.sign(name, time.Now(), generationAfter(d.cutoffOf(name)))
	if err != nil {
		return Session{}, service.Wrap(service.Internal, err, "failed to create an access token")
	}
	return Session{User: name, Token: token, TTL: s.o.Signer.ttl, Admin: d.isAdmin(name)}, nil
}

// Resume logs in with an existing token instead of a password. It returns the same token with its
// remaining lifetime, which for a named token is capped at the lifetime of an access token.
func (s *Service) Resume(token string) (Session, error) {
	if IsNamed(token) {
		p, err := s.useNamedToken(token)
		return s.sessionOf(p, token), s.deferRejection(err)
	}
	t, err := s.validateToken(token)
	if err != nil {
		return Session{}, s.deferRejection(err)
	}
	return Session{User: t.User, Token: token, TTL: max(0, time.Until(t.Expires)).Truncate(time.Second), Admin: s.snapshots.Load().isAdmin(t.User)}, nil
}

// Password verifies a password and returns the name to which the user's roles are bound. After
// repeated failures, the call is delayed by the login throttle.
func (s *Service) Password(ctx context.Context, user, password, address string) (string, error) {
	name, err := s.checkLogin(ctx, passwordCheck{user: user, password: password, address: address, mayWait: true})
	if user == "" {
		return name, err
	}
	return name, s.deferRejection(err)
}

// Glance verifies a password without waiting, and returns the name to which the user's roles are
// bound. It fails if the login throttle would delay the check, and does not wait for the writes of
// other nodes. It is for requests that are served even without valid credentials.
func (s *Service) Glance(ctx context.Context, user, password, address string) (string, error) {
	return s.checkLogin(ctx, passwordCheck{user: user, password: password, address: address})
}

// passwordCheck is a request to verify a password.
type passwordCheck struct {
	user, password, address string

	mayWait   bool // the throttle may delay the check, and a rejection is retried after catching up with other nodes
	localOnly bool // the password of an LDAP user with the same name does not match
}

// checkPassword verifies a password, and that its account may use one. Every route
// that accepts a password calls it. It ignores password expiry.
func (s *Service) checkPassword(ctx context.Context, a passwordCheck) (string, error) {
	isPublic := isPublicPassword(a.password)
	if isPublic && s.snapshots.Load().hasPublicPassword(a.user) { // there is nothing to guess, so neither throttling nor a lockout applies
		return "", ErrPublicPassword
	}
	name, err := s.matchPassword(ctx, a)
	switch {
	case err != nil:
		return name, err
	case isPublic && (name == AdminName || s.IsAdmin(name)): // the hash is too expensive for publicHashCheck, or LDAP accepted the password
		return "", ErrPublicPassword
	}
	if s.admitPassword(name) != nil && a.mayWait { // another node may have just marked or enabled the account
		hash := s.hashOf(name)
		blocking.Begin(ctx)
		s.Fresh(ctx, 0)
		if s.hashOf(name) != hash { // the password that matched has been replaced
			return "", ErrAnonymous
		}
	}
	if err := s.admitPassword(name); err != nil {
		return "", err
	}
	return name, nil
}

// admitPassword returns an error if even the correct password of a user grants no access.
func (s *Service) admitPassword(user string) error {
	switch {
	case s.snapshots.Load().hasPublicPassword(user):
		return ErrPublicPassword
	case s.IsDisabled(user):
		return errDisabled
	case s.rejectsPasswordOf(user):
		return errPasswordsRejected
	}
	return nil
}

// matchPassword verifies a password, subject to throttling and lockout.
func (s *Service) matchPassword(ctx context.Context, a passwordCheck) (string, error) {
	if a.user == "" || a.password == "" || len(a.user) > maxLoginNameBytes || IsNamed(a.password) { // never send a named token to LDAP
		return "", ErrAnonymous
	}
	version := s.Version()
	hash := s.loginHash(a.user, a.password)
	account := policyName(a.user)
	if s.passwords.isCached(hash, a.password) && s.policy.Attempt(account, true, policy.Login{}) {
		return a.user, nil
	}
	// A guess that is throttled or canceled does not count toward a lockout. Drop the cached password, so that
	// further guesses cannot be tested against the cache without being counted.
	if s.policy.CanLock(account) {
		s.passwords.verified.Invalidate(hash)
	}
	blocking.Begin(ctx)
	login := s.describeLogin(ctx, a)
	p := newThrottleKey(a.user, a.address)
	if err := s.throttle.begin(ctx, p, login.Digest, a.mayWait); err != nil {
		return "", err
	}
	name, err := s.verifyPassword(ctx, a, hash, login)
	if service.Is(err, service.Unauthorized) && a.mayWait && s.Fresh(ctx, version) {
		// Another node may have just created the user or changed the password.
		if newHash := s.loginHash(a.user, a.password); newHash != hash && newHash != "" {
			hash = newHash
			name, err = s.verifyPassword(ctx, a, hash, login)
		}
	}
	err = s.explainFailure(err, a.user)
	if hash == "" { // no local password was checked, so no failure is counted here
		s.policy.NoteUnverified(account, login.Digest)
	} else if s.isLocalFailure(err) {
		s.policy.Attempt(account, false, login)
	}
	if err != nil && ctx.Err() != nil { // a canceled caller learns nothing, so this is not a failed guess
		s.throttle.abandon(p, login.Digest)
		return "", err
	}
	s.throttle.end(p, login.Digest, err == nil)
	return name, err
}

// isLocalFailure reports whether a result of verifyPassword counts as a wrong local password. An LDAP
// outage does, because LDAP is tried only after the local password has failed.
func (s *Service) isLocalFailure(err error) bool {
	return service.Is(err, service.Unauthorized) || (err != nil && s.o.Second != nil)
}

// loginHash returns the hash against which to check a login, or "" if no local password may match.
// Nacos creates a row for each LDAP user with a shared password, "nacos" by default, which must not
// grant that user's roles and groups. A locked account has no hash either, so that a login treats
// it like an unknown user.
func (s *Service) loginHash(user, password string) string {
	if s.policy.LockedUntil(policyName(user)) != 0 || s.isLDAPPlaceholder(user, password) {
		return ""
	}
	return s.hashOf(user)
}

// isLDAPPlaceholder reports whether password could match only the row that Nacos creates for an LDAP user.
func (s *Service) isLDAPPlaceholder(user, password string) bool {
	return strings.HasPrefix(user, ldapPrefix) && (s.GroupsOf(user) != nil || (s.o.Second != nil && isPublicPassword(password)))
}

// hashOf returns the user's stored password hash, or "".
func (s *Service) hashOf(user string) string {
	if u := s.snapshots.Load().users[user]; u != nil {
		return u.passwordHash
	}
	return ""
}

// verifyPassword checks a password against the local hash, and then with Options.Second. If that
// authenticator fails, the error does not reveal whether a local user exists.
func (s *Service) verifyPassword(ctx context.Context, a passwordCheck, hash string, login policy.Login) (string, error) {
	ok, err := s.passwords.check(ctx, a.user, hash, a.password)
	switch {
	case err != nil:
		return "", err
	case ok && s.policy.Attempt(policyName(a.user), true, login):
		return a.user, nil
	case s.o.Second == nil || a.localOnly:
		return "", ErrAnonymous
	}
	name, err := s.authenticateExternal(ctx, a.user, a.password, login)
	if err != nil && service.CodeOf(err) != service.Unauthorized {
		s.o.Log.Warn("failed to verify password with LDAP", "error", err)
	}
	return name, err
}
