package auth

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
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

	Credential Credential // not set for the access token of a user
}

// maxAnnouncedTTL limits the token lifetime that SDKs are told. Most SDKs log in again only near the
// end of that time, even if their token is rejected.
const maxAnnouncedTTL = 5 * time.Minute

// AnnouncedTTL returns the token lifetime to report for a login that does not come from a browser.
// agent is the caller's User-Agent. The command line stores its token, and each login of an LDAP user
// queries the directory, so both get the real lifetime.
func (s *Service) AnnouncedTTL(login Session, agent string) time.Duration {
	isLDAPUser := strings.HasPrefix(login.User, ldapPrefix) && Person(login.User) == login.User
	if isCommandLine(agent) || isLDAPUser || !s.isUpgraded() {
		return login.TTL
	}
	return min(login.TTL, maxAnnouncedTTL)
}

func isCommandLine(agent string) bool { return strings.HasPrefix(agent, "pharos ") }

// Login checks a password and issues an access token. address is the caller's address, for login
// throttling. If password is the secret of a named token, user is ignored.
func (s *Service) Login(ctx context.Context, user, password, address string) (Session, error) {
	if IsNamed(password) {
		return s.loginNamed(ctx, password)
	}
	hashes := s.hashesOf(user)
	c, err := s.CheckPassword(ctx, user, password, address)
	if err == nil {
		s.syncCutoffs(ctx, c.User)
		// If the password has just changed, check it again. Otherwise the old password would get a token that the
		// change does not revoke.
		if s.hashesOf(user) != hashes {
			c, err = s.CheckPassword(ctx, user, password, address)
		}
	}
	if err != nil {
		return Session{}, err
	}
	return s.issueToken(c)
}

// issueToken creates an access token for an authenticated user.
func (s *Service) issueToken(c Credential) (Session, error) {
	d, claimed := s.snapshots.Load(), c
	if !s.IsApplication(c.User) { // other users get the claims of Nacos
		claimed.password = 0
	}
	if _, err := s.o.Signer.currentKey(); err != nil {
		return Session{}, err
	}
	token, err := s.o.Signer.sign(claimed, time.Now(), generationAfter(d.cutoffOf(c.User)))
	if err != nil {
		return Session{}, service.Wrap(service.Internal, err, "failed to create an access token")
	}
	return Session{User: c.User, Token: token, TTL: s.o.Signer.ttl, Admin: d.isAdmin(c.User), Credential: c}, nil
}

// Resume logs in with an existing token instead of a password. It returns the same token with its
// remaining lifetime. The secret of a named token is exchanged for a login token, as in Login.
func (s *Service) Resume(token string) (Session, error) {
	if IsNamed(token) {
		return s.resumeNamed(token)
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
	c, err := s.CheckPassword(ctx, user, password, address)
	return c.User, err
}

// CheckPassword is like Password, and also tells which of the user's passwords matched.
func (s *Service) CheckPassword(ctx context.Context, user, password, address string) (Credential, error) {
	c, err := s.checkLogin(ctx, passwordCheck{user: user, password: password, address: address, mayWait: true})
	if user == "" {
		return c, err
	}
	return c, s.deferRejection(err)
}

// Glance is like CheckPassword, but does not wait. It fails if the login throttle would delay the
// check, and does not wait for the writes of other nodes. It is for requests that are served even
// without valid credentials.
func (s *Service) Glance(ctx context.Context, user, password, address string) (Credential, error) {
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
func (s *Service) checkPassword(ctx context.Context, a passwordCheck) (Credential, error) {
	isPublic := isPublicPassword(a.password)
	if isPublic && s.snapshots.Load().hasPublicPassword(a.user) { // there is nothing to guess, so neither throttling nor a lockout applies
		return Credential{}, ErrPublicPassword
	}
	c, err := s.matchPassword(ctx, a)
	switch {
	case err != nil:
		return c, err
	case isPublic && (c.User == AdminName || s.IsAdmin(c.User)): // the hash is too expensive for publicHashCheck, or LDAP accepted the password
		return Credential{}, ErrPublicPassword
	}
	if s.admitPassword(c.User) != nil && a.mayWait { // another node may have just marked or enabled the account
		blocking.Begin(ctx)
		s.recheckLogin(ctx, 0, c.User, a.address)
		if c.password != 0 && !s.hashesOf(c.User).has(c.password) { // the password that matched has been replaced
			return Credential{}, ErrAnonymous
		}
	}
	if err := s.admitPassword(c.User); err != nil {
		return Credential{}, err
	}
	return c, nil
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
func (s *Service) matchPassword(ctx context.Context, a passwordCheck) (Credential, error) {
	if a.user == "" || a.password == "" || len(a.user) > maxLoginNameBytes || IsNamed(a.password) { // never send a named token to LDAP
		return Credential{}, ErrAnonymous
	}
	version := s.Version()
	hashes := s.loginHashes(a.user, a.password)
	account := policyName(a.user)
	if hash := s.passwords.cachedMatch(hashes, a.password); hash != "" && s.policy.Attempt(account, true, policy.Login{}) {
		return Credential{User: a.user, password: idOfHash(hash)}, nil
	}
	// A guess that is throttled or canceled does not count toward a lockout. Drop the cached password, so that
	// further guesses cannot be tested against the cache without being counted.
	if s.policy.CanLock(account) {
		s.passwords.verified.Invalidate(hashes.current)
	}
	blocking.Begin(ctx)
	login := s.describeLogin(ctx, a)
	p := newThrottleKey(a.user, a.address)
	if err := s.throttle.begin(ctx, p, login.Digest, a.mayWait); err != nil {
		return Credential{}, err
	}
	c, err := s.verifyPassword(ctx, a, hashes, login)
	if service.Is(err, service.Unauthorized) && a.mayWait && s.recheckLogin(ctx, version, a.user, a.address) {
		// Another node may have just created the user or changed the password.
		if newHashes := s.loginHashes(a.user, a.password); newHashes != hashes && newHashes.current != "" {
			hashes = newHashes
			c, err = s.verifyPassword(ctx, a, hashes, login)
		}
	}
	err = s.explainFailure(err, a.user)
	if hashes.current == "" { // no local password was checked, so no failure is counted here
		s.policy.NoteUnverified(account, login.Digest)
	} else if s.isLocalFailure(err) {
		s.policy.Attempt(account, false, login)
	}
	if err != nil && ctx.Err() != nil { // a canceled caller learns nothing, so this is not a failed guess
		s.throttle.abandon(p, login.Digest)
		return Credential{}, err
	}
	s.throttle.end(p, login.Digest, err == nil)
	return c, err
}

// isLocalFailure reports whether a result of verifyPassword counts as a wrong local password. An LDAP
// outage does, because LDAP is tried only after the local password has failed.
func (s *Service) isLocalFailure(err error) bool {
	return service.Is(err, service.Unauthorized) || (err != nil && s.o.Second != nil)
}

// loginHashes returns the hashes against which to check a login, or none if no local password may match.
// Nacos creates a row for each LDAP user with a shared password, "nacos" by default, which must not
// grant that user's roles and groups. A locked account has no hash either, so that a login treats
// it like an unknown user.
func (s *Service) loginHashes(user, password string) passwordHashes {
	if s.policy.LockedUntil(policyName(user)) != 0 || s.isLDAPPlaceholder(user, password) {
		return passwordHashes{}
	}
	return s.hashesOf(user)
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

// storedHash reads a user's password hash from the database, and reloads the tables if they lack it.
func (s *Service) storedHash(ctx context.Context, user string) (string, error) {
	row, err := s.storedUser(persistence.WithoutFallback(persistence.OnPrimary(ctx)), user)
	switch {
	case err != nil:
		return "", err
	case row == nil || row.Name != user:
		return "", errUserMissing(user)
	case row.Password != s.hashOf(user):
		err = translateDBError(s.Reload(ctx))
	}
	return s.hashOf(user), err
}

// verifyPassword checks a password against the local hashes, and then with Options.Second. If that
// authenticator fails, the error does not reveal whether a local user exists.
func (s *Service) verifyPassword(ctx context.Context, a passwordCheck, hashes passwordHashes, login policy.Login) (Credential, error) {
	matched, err := s.passwords.match(ctx, a.user, hashes, a.password)
	switch {
	case err != nil:
		return Credential{}, err
	case matched != "" && s.policy.Attempt(policyName(a.user), true, login):
		return Credential{User: a.user, password: idOfHash(matched)}, nil
	case s.o.Second == nil || a.localOnly:
		return Credential{}, ErrAnonymous
	}
	name, err := s.authenticateExternal(ctx, a.user, a.password, login)
	if err != nil && service.CodeOf(err) != service.Unauthorized {
		s.o.Log.Warn("failed to verify password with LDAP", "error", err)
	}
	return Credential{User: name}, err
}
