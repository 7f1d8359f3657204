package auth

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pharos-registry/pharos/service"
)

// Error messages that Nacos clients recognize. All are sent with HTTP status 403.
const (
	msgUserNotFound = "user not found!"
	msgTokenInvalid = "token invalid!"
	msgTokenExpired = "token expired!"
	msgBadAlgorithm = "unsupported signature algorithm"
	msgBadSignature = "Invalid signature"
	msgDenied       = "authorization failed!"
	maxTokenLength  = 4096 // bytes; Pharos tokens are shorter than 300
)

// ErrWeakKey is returned for a signing key that is not Base64 or is shorter than 256 bits.
var ErrWeakKey = errors.New("the token secret must be a Base64-encoded key of at least 32 bytes")

// Signer issues and verifies the cluster's access tokens, which are Nacos-compatible JWTs.
type Signer struct {
	key     atomic.Pointer[signingKey] // nil until a pending Signer gets its secret
	retired atomic.Pointer[[]*signingKey]
	ttl     time.Duration
}

type signingKey struct {
	bytes []byte
	hmac  *jwt.SigningMethodHMAC

	from, until time.Time // see RetiredKey; zero for the current key
}

// currentKey returns the key, or an error that makes a client try again or try another node.
func (s *Signer) currentKey() (*signingKey, error) {
	if k := s.key.Load(); k != nil {
		return k, nil
	}
	return nil, service.Errorf(service.Unavailable, "this node has not received the cluster's token key yet; try again later")
}

// claims is the JWT payload, with fields in the same order as in Nacos.
type claims struct {
	Subject string `json:"sub"`
	Expires int64  `json:"exp"` // Unix seconds

	Generation int64 `json:"gen,omitempty"` // not in Nacos tokens; see generationAfter

	Password passwordID `json:"pwd,omitempty"` // only in the tokens of applications
}

// GetExpirationTime and the following methods implement jwt.Claims. Nacos tokens have only sub and
// exp.

func (c claims) GetExpirationTime() (*jwt.NumericDate, error) {
	return jwt.NewNumericDate(time.Unix(c.Expires, 0)), nil
}
func (claims) GetIssuedAt() (*jwt.NumericDate, error)  { return nil, nil }
func (claims) GetNotBefore() (*jwt.NumericDate, error) { return nil, nil }
func (claims) GetIssuer() (string, error)              { return "", nil }
func (c claims) GetSubject() (string, error)           { return c.Subject, nil }
func (claims) GetAudience() (jwt.ClaimStrings, error)  { return nil, nil }

// NewSigner returns a Signer for a Base64 secret, whose tokens have the given lifetime. As in Nacos
// 2.x, the key length selects the algorithm: HS256 from 256 bits, HS384 from 384, and HS512 from
// 512.
func NewSigner(secret string, lifetime time.Duration) (*Signer, error) {
	s := NewPendingSigner(lifetime)
	if err := s.SetSecret(secret); err != nil {
		return nil, err
	}
	return s, nil
}

// NewPendingSigner returns a Signer that neither issues nor accepts tokens until SetSecret is called.
func NewPendingSigner(lifetime time.Duration) *Signer { return &Signer{ttl: lifetime} }

// SetSecret replaces the secret, which invalidates all tokens that were signed with another secret.
func (s *Signer) SetSecret(secret string) error {
	k, err := newSigningKey(secret)
	if err == nil {
		s.key.Store(k)
	}
	return err
}

func newSigningKey(secret string) (*signingKey, error) {
	key, err := decodeSecret(secret)
	if err != nil {
		return nil, err
	}
	k := &signingKey{bytes: key}
	switch bits := len(key) * 8; {
	case bits < 256:
		return nil, fmt.Errorf("%w: the key has only %d bits", ErrWeakKey, bits)
	case bits < 384:
		k.hmac = jwt.SigningMethodHS256
	case bits < 512:
		k.hmac = jwt.SigningMethodHS384
	default:
		k.hmac = jwt.SigningMethodHS512
	}
	return k, nil
}

// decodeSecret decodes Base64 as leniently as Nacos. It trims invalid characters at both ends, and
// accepts an incomplete last group.
func decodeSecret(s string) ([]byte, error) {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
	s = strings.TrimFunc(s, func(r rune) bool { return !strings.ContainsRune(alphabet, r) })
	if i := strings.IndexFunc(s, func(r rune) bool { return !strings.ContainsRune(alphabet, r) }); i >= 0 {
		return nil, fmt.Errorf("%w: character %d is not valid Base64", ErrWeakKey, i+1)
	}
	if len(s)%4 == 1 { // a single character does not complete a byte
		s = s[:len(s)-1]
	}
	return base64.RawStdEncoding.DecodeString(s)
}

// Sign returns an access token for user that counts as issued at issuedAt.
func (s *Signer) Sign(user string, issuedAt time.Time) (string, error) {
	return s.sign(Credential{User: user}, issuedAt, 0)
}

func (s *Signer) sign(c Credential, issuedAt time.Time, generation int64) (string, error) {
	k, err := s.currentKey()
	if err != nil {
		return "", err
	}
	t := jwt.NewWithClaims(k.hmac, claims{c.User, issuedAt.Add(s.ttl).Unix(), generation, c.password})
	t.Header = map[string]any{"alg": k.hmac.Alg()} // no typ, because clients compare the header with Nacos's
	return t.SignedString(k.bytes)
}

// Token is the content of a verified token.
type Token struct {
	User    string
	Expires time.Time
	Issued  time.Time // Pharos tokens have no iat claim, so this is Expires minus the configured lifetime

	generation    int64       // see generationAfter; 0 if the token has none
	password      passwordID  // the application's password at the login; 0 if the token names none
	keyGeneration uint64      // the provider's key generation at verification; 0 for a Pharos token
	signedWith    *signingKey // nil for a provider's token
}

// nacosAlgorithm returns the token's signing method if its header is exactly one that Nacos writes,
// and nil otherwise.
func nacosAlgorithm(token string) *jwt.SigningMethodHMAC {
	head, _, _ := strings.Cut(token, ".")
	switch head {
	case "eyJhbGciOiJIUzI1NiJ9":
		return jwt.SigningMethodHS256
	case "eyJhbGciOiJIUzM4NCJ9":
		return jwt.SigningMethodHS384
	case "eyJhbGciOiJIUzUxMiJ9":
		return jwt.SigningMethodHS512
	default:
		return nil
	}
}

// Verify checks a token's format and signature, but not its expiry.
func (s *Signer) Verify(token string) (Token, error) {
	if len(token) > maxTokenLength || strings.Count(token, ".") != 2 {
		return Token{}, service.Errorf(service.Unauthorized, msgTokenInvalid)
	}
	m := nacosAlgorithm(token)
	if m == nil {
		return Token{}, service.Errorf(service.Unauthorized, msgBadAlgorithm)
	}
	k, err := s.currentKey()
	if err != nil {
		return Token{}, err
	}
	t, err := s.verifyWith(k, m, token)
	if err == nil {
		return t, nil
	}
	for _, old := range s.retiredKeys() {
		t, oldErr := s.verifyWith(old, m, token)
		if oldErr == nil && !t.Issued.Before(old.from) {
			return t, nil
		}
	}
	return Token{}, err
}

func (s *Signer) verifyWith(k *signingKey, m *jwt.SigningMethodHMAC, token string) (Token, error) {
	var c claims
	p := jwt.NewParser(jwt.WithValidMethods([]string{m.Alg()}), jwt.WithoutClaimsValidation(), jwt.WithStrictDecoding())
	_, err := p.ParseWithClaims(token, &c, func(*jwt.Token) (any, error) { return k.bytes, nil })
	switch {
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return Token{}, service.Errorf(service.Unauthorized, msgBadSignature)
	case err != nil, c.Subject == "", c.Expires <= 0:
		return Token{}, service.Wrap(service.Unauthorized, err, msgTokenInvalid)
	}
	exp := time.Unix(c.Expires, 0)
	return Token{User: c.Subject, Expires: exp, Issued: exp.Add(-s.ttl), generation: c.Generation, password: c.Password, signedWith: k}, nil
}

// isValidAt reports whether the token is unexpired at now. It stays valid through the second of its
// expiry.
func (t Token) isValidAt(now time.Time) bool { return t.Expires.Unix() >= now.Unix() }
