package auth

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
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
		if s.syncCutoffs(ctx); s.hashOf(user) != hash { // an old password must not get the new generation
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
	cutoff := d.cutoffOf(name)
	if _, err := s.o.Signer.currentKey(); err != nil {
		return Session{}, err
	}
	token, err := s.o.Signer.sign(name, issueTime(cutoff), generationAfter(cutoff))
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
		return s.sessionOf(p, token), err
	}
	t, err := s.validateToken(token)
	if err != nil {
		return Session{}, err
	}
	return Session{User: t.User, Token: token, TTL: max(0, time.Until(t.Expires)).Truncate(time.Second), Admin: s.snapshots.Load().isAdmin(t.User)}, nil
}

// Password verifies a password and returns the name to which the user's roles are bound. After
// repeated failures, the call is delayed by the login throttle.
func (s *Service) Password(ctx context.Context, user, password, address string) (string, error) {
	return s.checkPassword(ctx, user, password, address, true)
}

// Glance verifies a password without waiting, and returns the name to which the user's roles are
// bound. It fails if the login throttle would delay the check, and does not wait for the writes of
// other nodes. It is for requests that are served even without valid credentials.
func (s *Service) Glance(ctx context.Context, user, password, address string) (string, error) {
	return s.checkPassword(ctx, user, password, address, false)
}

// checkPassword implements Password and Glance. If mayWait is set, it may be delayed by the
// throttle, and retries a rejected password after catching up with other nodes.
func (s *Service) checkPassword(ctx context.Context, user, password, address string, mayWait bool) (string, error) {
	if user == "" || password == "" || len(user) > maxLoginNameBytes || IsNamed(password) { // never send a named token to LDAP
		return "", ErrAnonymous
	}
	version, hash := s.Version(), s.loginHash(user, password)
	if s.passwords.isCached(hash, password) {
		return user, nil
	}
	blocking.Begin(ctx)
	p := newThrottleKey(user, address)
	if err := s.throttle.begin(ctx, p, mayWait); err != nil {
		return "", err
	}
	name, err := s.verifyPassword(ctx, user, hash, password)
	if service.Is(err, service.Unauthorized) && mayWait && s.Fresh(ctx, version) {
		if now := s.loginHash(user, password); now != hash {
			name, err = s.verifyPassword(ctx, user, now, password)
		}
	}
	if err != nil && ctx.Err() != nil { // a canceled caller learns nothing, so this is not a failed guess
		s.throttle.abandon(p)
		return "", err
	}
	s.throttle.end(p, err == nil)
	return name, err
}

// loginHash returns the hash against which to check a login, or "" if no local password may match.
// Nacos creates a row for each LDAP user with a shared password, "nacos" by default, which must not
// grant that user's roles and groups.
func (s *Service) loginHash(user, password string) string {
	if strings.HasPrefix(user, ldapPrefix) && (s.GroupsOf(user) != nil || s.o.Second != nil && password == "nacos") {
		return ""
	}
	return s.hashOf(user)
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
func (s *Service) verifyPassword(ctx context.Context, user, hash, password string) (string, error) {
	ok, err := s.passwords.check(ctx, hash, password)
	switch {
	case err != nil:
		return "", err
	case ok:
		return user, nil
	case s.o.Second == nil:
		return "", ErrAnonymous
	}
	name, err := s.authenticateExternal(ctx, user, password)
	if err != nil && service.CodeOf(err) != service.Unauthorized {
		s.o.Log.Warn("failed to verify password with LDAP", "error", err)
	}
	return name, err
}
