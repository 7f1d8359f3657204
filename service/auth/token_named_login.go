package auth

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"time"
)

// SDKs write the access token of a login to their logs and URLs, so a login with a named token
// returns a namedLogin instead of the secret. Its text is namedLoginPrefix and, in hexadecimal, the
// token's ID, the expiry and a signature. The key of the signature is the stored hash of the secret.
// A namedLogin therefore depends on neither the signing key nor the token's name and creator.
const (
	namedLoginPrefix = secretPrefix + "login_"

	tokenIDBytes    = 16
	expiryBytes     = 8
	signatureBytes  = 16
	namedLoginBytes = tokenIDBytes + expiryBytes + signatureBytes
)

// newTokenID returns the bytes that identify a secret. They reveal neither the secret nor its hash.
func newTokenID(hash [sha256.Size]byte) string {
	sum := sha256.Sum256(slices.Concat([]byte("pharos token ID 1"), hash[:]))
	return string(sum[:tokenIDBytes])
}

// namedLogin is the login token of a named token. It is valid until it expires or the named token
// ends.
type namedLogin struct {
	id        [tokenIDBytes]byte
	expires   int64 // in Unix milliseconds
	signature [signatureBytes]byte
}

func parseNamedLogin(text string) (l namedLogin, ok bool) {
	var b [namedLoginBytes]byte
	rest, ok := strings.CutPrefix(text, namedLoginPrefix)
	if !ok || len(rest) != hex.EncodedLen(len(b)) {
		return l, false
	}
	if _, err := hex.Decode(b[:], []byte(rest)); err != nil {
		return l, false
	}
	l.id, l.signature = [tokenIDBytes]byte(b[:tokenIDBytes]), [signatureBytes]byte(b[tokenIDBytes+expiryBytes:])
	l.expires = int64(binary.BigEndian.Uint64(b[tokenIDBytes:])) //nolint:gosec // the signature covers all 64 bits
	return l, true
}

// signLogin returns the signature of a login token with the given expiry. Unlike HMAC, it does not
// allocate. Hashing the key with the message is safe, because SHA-512/256 resists length extension.
func (p *activeToken) signLogin(expires int64) [signatureBytes]byte {
	var b [sha256.Size + expiryBytes]byte
	copy(b[:], p.secretHash[:])
	binary.BigEndian.PutUint64(b[sha256.Size:], uint64(expires)) //nolint:gosec // all 64 bits are kept
	sum := sha512.Sum512_256(b[:])
	return [signatureBytes]byte(sum[:signatureBytes])
}

// acceptsLogin reports whether l was issued for p, and has not expired.
func (p *activeToken) acceptsLogin(l *namedLogin, now int64) bool {
	want := p.signLogin(l.expires)
	return subtle.ConstantTimeCompare(want[:], l.signature[:]) == 1 && now < l.expires
}

// issueLogin returns the text of a login token with the given expiry.
func (p *activeToken) issueLogin(expires int64) string {
	signature := p.signLogin(expires)
	expiry := binary.BigEndian.AppendUint64(nil, uint64(expires)) //nolint:gosec // all 64 bits are kept
	return namedLoginPrefix + hex.EncodeToString(slices.Concat([]byte(p.id), expiry, signature[:]))
}

// loginNamed is like resumeNamed, but catches up with other nodes before it rejects the credential.
func (s *Service) loginNamed(ctx context.Context, credential string) (Session, error) {
	version := s.Version()
	login, err := s.resumeNamed(credential)
	if err != nil && s.Fresh(ctx, version) {
		return s.resumeNamed(credential)
	}
	return login, err
}

// resumeNamed exchanges the secret of a named token for a login token. It returns a login token
// unchanged, so that only the secret obtains a later expiry.
// For 0.9.0: while a node would reject a login token, it also returns the secret unchanged.
func (s *Service) resumeNamed(credential string) (Session, error) {
	p, err := s.useNamedToken(credential)
	if err != nil {
		return Session{}, s.deferRejection(err)
	}
	now := time.Now().UnixMilli()
	expires := now + s.o.Signer.ttl.Milliseconds()
	if l, ok := parseNamedLogin(credential); ok {
		expires = l.expires
	} else if s.isUpgraded() {
		credential = p.issueLogin(expires)
	}
	if p.Password == 0 {
		expires = min(expires, s.expiryOf(&p.NamedToken, now))
	}
	c, remaining := p.credential(), (time.Duration(expires-now) * time.Millisecond).Truncate(time.Second)
	return Session{User: c.User, Token: credential, TTL: max(time.Second, remaining), Admin: p.account.admin, Credential: c}, nil
}
