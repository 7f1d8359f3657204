package auth

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Session is the result of a login: an access token and its user.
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
	name, err := s.Password(ctx, user, password, address)
	if err != nil {
		return Session{}, err
	}
	return s.issue(name)
}

// issueToken creates an access token for an authenticated user.
func (s *Service) issue(name string) (Session, error) {
	d := s.dir.Load()
	at := time.Now()
	// A token from the cutoff second would already be revoked, so date it to the next second.
	if cut := d.cutoffOf(name); at.Unix() <= cut {
		if cut-at.Unix() > maxAhead {
			return Session{}, service.Errorf(service.TooMany, "too many logins and logouts; try again later")
		}
		at = time.Unix(cut+1, 0)
	}
	token, err := s.o.Signer.Sign(name, at)
	if err != nil {
		return Session{}, service.Wrap(service.Internal, err, "failed to create an access token")
	}
	return Session{User: name, Token: token, TTL: s.o.Signer.valid, Admin: d.isAdmin(name)}, nil
}

// maxCutoffLeadSeconds limits how far a cutoff may run ahead of the clock. Each further logout
// within the same second advances the cutoff by one second.
const maxAhead = 60

// Resume is a login with an existing token instead of a password. It returns the same token with
// its remaining lifetime.
func (s *Service) Resume(token string) (Session, error) {
	if IsNamed(token) {
		p, err := s.use(token)
		return s.sessionOf(p, token), err
	}
	t, err := s.token(token)
	if err != nil {
		return Session{}, err
	}
	return Session{User: t.User, Token: token, TTL: max(0, time.Until(t.Expires)).Truncate(time.Second), Admin: s.dir.Load().isAdmin(t.User)}, nil
}

// Password checks a password and returns the name to which the user's roles are bound. It is
// delayed after repeated failures.
func (s *Service) Password(ctx context.Context, user, password, address string) (string, error) {
	return s.password(ctx, user, password, address, true)
}

// Glance is a password check that is never delayed: it fails where Password would wait. It is for
// requests that are served even without valid credentials.
func (s *Service) Glance(ctx context.Context, user, password, address string) (string, error) {
	return s.password(ctx, user, password, address, false)
}

func (s *Service) password(ctx context.Context, user, password, address string, patient bool) (string, error) {
	if user == "" || password == "" || len(user) > maxLogin || IsNamed(password) { // never send a named token to LDAP
		return "", ErrAnonymous
	}
	version, hash := s.Version(), s.hashFor(user, password)
	if s.passwords.right(hash, password) {
		return user, nil
	}
	p := pairOf(user, address)
	if err := s.guard.begin(ctx, p, patient); err != nil {
		return "", err
	}
	name, err := s.prove(ctx, user, hash, password)
	if service.Is(err, service.Unauthorized) && patient && s.Fresh(ctx, version) {
		if now := s.hashFor(user, password); now != hash {
			name, err = s.prove(ctx, user, now, password)
		}
	}
	if err != nil && ctx.Err() != nil { // a canceled caller learns nothing, so this is not a failed guess
		s.guard.leave(p)
		return "", err
	}
	s.guard.end(p, err == nil)
	return name, err
}

// loginHash returns the hash against which to check a login, or "". Nacos creates a row for each
// LDAP user with a shared password, "nacos" by default, which must not grant that user's roles and
// groups.
func (s *Service) hashFor(user, password string) string {
	if strings.HasPrefix(user, ldapPrefix) && (s.GroupsOf(user) != nil || s.o.Second != nil && password == "nacos") {
		return ""
	}
	return s.hashOf(user)
}

// hashOf returns the user's stored password hash, or "".
func (s *Service) hashOf(user string) string {
	if u := s.dir.Load().users[user]; u != nil {
		return u.hash
	}
	return ""
}

// verifyPassword checks a password against the local hash, and then with Options.Second. If that
// authenticator fails, the error does not reveal whether a local user exists.
func (s *Service) prove(ctx context.Context, user, hash, password string) (string, error) {
	ok, err := s.passwords.check(ctx, hash, password)
	switch {
	case err != nil:
		return "", err
	case ok:
		return user, nil
	case s.o.Second == nil:
		return "", ErrAnonymous
	}
	name, err := s.second(ctx, user, password)
	if err != nil && service.CodeOf(err) != service.Unauthorized {
		s.o.Log.Warn("failed to verify password with LDAP", "error", err)
	}
	return name, err
}
