package auth

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// A console session is a signed value that the browser stores. Its signing key is derived from the
// token key, so every node can verify it, but it is not valid as a token. A session ends when it
// expires, when its user's tokens are revoked, or when it is revoked itself. A logout takes effect
// in this node's memory immediately, and reaches other nodes through a database row.

// maxSessionBytes limits the encoded session that a browser may send.
const maxSessionBytes = 1024

// ConsoleSession is a user's login session in the console.
type ConsoleSession struct {
	ID      string    `json:"i"`
	User    string    `json:"u"`
	Issued  time.Time `json:"t"`
	Expires time.Time `json:"e"`

	// The session is revoked once the user's token cutoff reaches TokenGeneration, or the cutoff of EndSessions
	// reaches SessionGeneration; see token_generation.go. Both are 0 in a session from 0.4.0 or earlier.
	TokenGeneration   int64 `json:"g,omitempty"`
	SessionGeneration int64 `json:"s,omitempty"`

	Active int64 `json:"a,omitempty"` // the last activity in Unix seconds; set only under an idle timeout

	OriginTag string `json:"o,omitempty"` // identifies the origin of the login; empty for scripts and before 0.7.0

	hasOtherKey bool // the session is not signed with the key that signs new sessions
}

func (c ConsoleSession) asToken() Token {
	return Token{User: c.User, Expires: c.Expires, Issued: c.Issued, generation: c.TokenGeneration}
}

// generation returns the lowest cutoff of EndSessions that revokes c.
func (c ConsoleSession) generation() int64 { return cmp.Or(c.SessionGeneration, c.Issued.Unix()) }

// sessionTracker holds this node's logged-out and recently used console sessions.
type sessionTracker struct {
	mu           sync.Mutex              // guards the following fields
	loggedOut    map[string]time.Time    // session ID → original expiry
	pruneAt      int                     // twice the size of loggedOut after the last pruning
	recentlyUsed map[string]*SeenSession // by session ID
}

// loggedOutPruneThreshold is the minimum number of logged-out sessions at which expired entries are
// pruned. It is not a hard limit, but each entry requires a successful login.
const loggedOutPruneThreshold = 100_000

// markLoggedOut revokes a session on this node.
func (s *sessionTracker) markLoggedOut(c ConsoleSession, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loggedOut == nil {
		s.loggedOut = map[string]time.Time{}
	}
	if len(s.loggedOut) >= max(loggedOutPruneThreshold, s.pruneAt) {
		for id, until := range s.loggedOut {
			if until.Before(now) {
				delete(s.loggedOut, id)
			}
		}
		s.pruneAt = 2 * len(s.loggedOut) // amortizes the scan, which blocks every session check
	}
	s.loggedOut[c.ID] = c.Expires
}

func (s *sessionTracker) isLoggedOut(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.loggedOut[id]
	return ok
}

// purposeSession is the key derivation label for console sessions.
const purposeSession = "pharos console session 1"

// mac returns the HMAC of text under a key derived for purpose. That key reveals neither the token
// key nor the keys of other purposes.
func (k *signingKey) mac(purpose, text string) []byte {
	m := hmac.New(sha256.New, k.bytes)
	_, _ = m.Write([]byte(purpose)) // never fails
	m = hmac.New(sha256.New, m.Sum(nil))
	_, _ = m.Write([]byte(text))
	return m.Sum(nil)
}

// encodeSigned encodes v as JSON and appends an HMAC for purpose. The holder can read the result,
// but cannot modify it.
func (s *Signer) encodeSigned(purpose string, v any) (string, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	k, err := s.currentKey()
	if err != nil {
		return "", err
	}
	body := base64.RawURLEncoding.EncodeToString(b)
	return body + "." + base64.RawURLEncoding.EncodeToString(k.mac(purpose, body)), nil
}

// decodeSigned verifies that encodeSigned produced text for the same purpose, and decodes it into
// dst. It reports whether it succeeded.
func (s *Signer) decodeSigned(purpose, text string, dst any) bool {
	return s.key.Load().decodeSigned(purpose, text, dst) ||
		slices.ContainsFunc(s.retiredKeys(), func(k *signingKey) bool { return k.decodeSigned(purpose, text, dst) })
}

// decodeSigned is like Signer.decodeSigned for one key, which may be nil.
func (k *signingKey) decodeSigned(purpose, text string, dst any) bool {
	body, sum, _ := strings.Cut(text, ".")
	got, err := base64.RawURLEncoding.DecodeString(sum)
	if err != nil || k == nil || !hmac.Equal(got, k.mac(purpose, body)) {
		return false
	}
	b, err := base64.RawURLEncoding.DecodeString(body)
	return err == nil && json.Unmarshal(b, dst) == nil
}

func (s *Signer) encodeSession(c ConsoleSession) (string, error) {
	return s.encodeSigned(purposeSession, c)
}

func (s *Signer) decodeSession(text string) (c ConsoleSession, err error) {
	if len(text) > maxSessionBytes {
		return ConsoleSession{}, service.Errorf(service.Unauthorized, msgTokenInvalid)
	}
	if s.key.Load().decodeSigned(purposeSession, text, &c) {
		return c, nil
	}
	for _, old := range s.retiredKeys() {
		if old.decodeSigned(purposeSession, text, &c) && !c.Issued.Before(old.from) {
			c.hasOtherKey = true
			return c, nil
		}
	}
	return ConsoleSession{}, service.Errorf(service.Unauthorized, msgTokenInvalid)
}

// maxSSOSessionTTL limits a single sign-on session, because the provider may have disabled the user
// or changed the groups since the login.
const maxSSOSessionTTL = 12 * time.Hour

// OriginTag returns a short identifier for a web origin. It is the same on all nodes, and differs
// between clusters with different token keys. It is empty if origin is.
func (s *Service) OriginTag(origin string) string {
	return s.o.Signer.key.Load().originTag(origin)
}

func (k *signingKey) originTag(origin string) string {
	if k == nil || origin == "" {
		return ""
	}
	if strings.HasPrefix(origin, "http:") { // a proxy may add the default port, which browsers omit
		origin = strings.TrimSuffix(origin, ":80")
	}
	return hex.EncodeToString(k.mac("pharos console origin 1", origin)[:8])
}

// OpenSession starts a console session for an authenticated user, and records the origin of the page
// that logs in. text is the credential, and must be sent only to that user's browser.
func (s *Service) OpenSession(user, origin string) (text string, c ConsoleSession, err error) {
	s.syncSessionCutoffs(context.Background(), user)
	if err := s.admitToConsole(user); err != nil {
		return "", ConsoleSession{}, err
	}
	d := s.snapshots.Load()
	at := time.Now().Truncate(time.Second)
	c = s.extendSession(ConsoleSession{ID: rand.Text(), User: user, Issued: at, OriginTag: s.OriginTag(origin)}, at)
	c.TokenGeneration = generationAfter(d.cutoffOf(user))
	c.SessionGeneration = generationAfter(d.sessionCutoffOf(user))
	text, err = s.o.Signer.encodeSession(c)
	return text, c, err
}

// Session decodes and validates the session that a browser sent.
func (s *Service) Session(text string) (ConsoleSession, error) {
	c, err := s.o.Signer.decodeSession(text)
	switch {
	case err != nil:
		return ConsoleSession{}, s.deferRejection(err)
	case s.hasEnded(&c):
		return ConsoleSession{}, s.deferRejection(ErrExpired)
	}
	return c, nil
}

// SessionAt is like Session, for a request from a page of origin. If the session was opened at that
// origin under a retired key, the result has the origin's current tag.
func (s *Service) SessionAt(text, origin string) (ConsoleSession, error) {
	c, err := s.Session(text)
	for _, old := range s.o.Signer.retiredKeys() {
		if c.OriginTag == old.originTag(origin) {
			c.OriginTag = s.OriginTag(origin)
		}
	}
	return c, err
}

// hasEnded reports whether a session has expired, was revoked, or violates the login policy.
func (s *Service) hasEnded(c *ConsoleSession) bool {
	// Expires does not reflect an idle timeout that was set after the last renewal.
	if idle := s.policy.IdleTimeout(); idle > 0 && time.Since(time.Unix(cmp.Or(c.Active, c.Issued.Unix()), 0)) >= idle {
		return true
	}
	return !time.Now().Before(c.Expires) || s.sessions.isLoggedOut(c.ID) || s.snapshots.Load().revokedSessions.contains(c) ||
		s.isInvalidated(c.asToken()) || s.admitToConsole(c.User) != nil
}

// extendSession returns c with the expiry that follows from activity at the given time.
func (s *Service) extendSession(c ConsoleSession, at time.Time) ConsoleSession {
	lifetime := s.o.Signer.ttl
	if s.isProviderUser(s.snapshots.Load(), c.User) {
		lifetime = min(lifetime, maxSSOSessionTTL) - at.Sub(c.Issued) // counted from the login, so it never extends
	}
	c.Active = 0
	if idle := s.policy.IdleTimeout(); idle > 0 {
		lifetime = min(lifetime, idle)
		c.Active = at.Unix()
	}
	c.Expires = at.Add(lifetime).Truncate(time.Second)
	return c
}

// RenewSession records the user's activity. It restarts the idle timeout if there is one, and
// otherwise extends the session to its full lifetime once less than half remains or the signing key
// has changed. The ID and issue time stay the same, so revocations still apply. text is empty if
// renewal is not due, if the password has expired, or if the user must log in again at the identity provider.
func (s *Service) RenewSession(c ConsoleSession) (text string, _ ConsoleSession, err error) {
	// c.Active is also set if the idle timeout was turned off since the last renewal.
	hasIdleTimeout := s.policy.IdleTimeout() > 0 || c.Active != 0
	due := hasIdleTimeout || c.hasOtherKey || (time.Until(c.Expires) < s.o.Signer.ttl/2 && !s.isProviderUser(s.snapshots.Load(), c.User))
	if !due || s.isPasswordExpired(c.User) {
		return "", c, nil
	}
	c = s.extendSession(c, time.Now())
	text, err = s.o.Signer.encodeSession(c)
	return text, c, err
}
