package idp

import (
	"cmp"
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// maxTokenBytes limits the size of a provider token.
const maxTokenBytes = 32 << 10

// algorithms lists the accepted signature algorithms. All are asymmetric, because anyone who can
// verify a symmetric signature can also forge one.
//
//nolint:gochecknoglobals // read-only table
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Bearer verifies a bearer token and returns its subject.
func (p *Provider) Bearer(ctx context.Context, token string) (Person, error) {
	c, err := p.verify(ctx, token, func(c claims) bool { return p.o.AnyAudience || p.isForThisClient(c) }, p.rejectToken)
	if err != nil {
		return Person{}, err
	}
	if strings.HasPrefix(c.text("nonce"), noncePrefix) { // logout URLs expose such tokens
		return Person{}, p.rejectToken("use", "the ID token of a console login cannot be used as a bearer token")
	}
	return p.personFromClaims(sources{{fromAccessToken, c}}), nil
}

// isForThisClient reports whether this server's client is a token's audience or authorized party.
func (p *Provider) isForThisClient(c claims) bool {
	return slices.Contains(c.list("aud"), p.o.ClientID) || cmp.Or(c.text("azp"), c.text("client_id"), c.text("cid")) == p.o.ClientID
}

// unsupportedTokenType returns the type of a JWT that is neither an access token nor an ID token, or "".
// Providers sign logout tokens, security events and some refresh tokens with the same key and audience.
func unsupportedTokenType(head *jose.Header, c claims) string {
	declared, _ := head.ExtraHeaders[jose.HeaderType].(string)
	// An explicit type (RFC 8725 section 3.11) must be a known one. Okta's ends in "-at+jwt".
	base, explicit := strings.CutSuffix(strings.TrimPrefix(strings.ToLower(declared), "application/"), "+jwt")
	if explicit && !slices.Contains([]string{"at", "id", "id_token"}, base) && !strings.HasSuffix(base, "-at") {
		return declared
	}
	// Keycloak uses the claim typ. Casdoor uses tokenType, and adds TokenType to custom refresh tokens.
	for _, kind := range []string{declared, c.text("typ"), c.text("tokenType"), c.text("TokenType"), c.text("token_type"), c.text("token_use")} {
		for _, word := range []string{"refresh", "offline", "logout", "serialized-id"} {
			if strings.Contains(strings.ToLower(kind), word) {
				return kind
			}
		}
	}
	if c.object("events") != nil { // RFC 8417, which includes logout tokens without a type
		return "security event"
	}
	return ""
}

// verify returns the claims of a valid token. Checks that need no key come first, so that a token
// that fails them causes neither a signature check nor a key fetch.
func (p *Provider) verify(ctx context.Context, token string, audienceOK func(claims) bool, reject func(reason, detail string) error) (claims, error) {
	if len(token) > maxTokenBytes {
		return nil, reject("form", fmt.Sprintf("the token is larger than %d bytes", maxTokenBytes))
	}
	if strings.ContainsAny(token, "\r\n") { // Base64 ignores line breaks, so variants of one token could flood the cache
		return nil, reject("form", "the token contains a line break")
	}
	jws, err := jose.ParseSignedCompact(token, algorithms)
	if e, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return nil, reject("algorithm", fmt.Sprintf("unsupported signature algorithm %q; a public-key algorithm is required", e.Got))
	}
	var c claims
	if err != nil || json.Unmarshal(jws.UnsafePayloadWithoutVerification(), &c) != nil {
		return nil, reject("form", "the token is not a signed JWT")
	}
	head, known := &jws.Signatures[0].Header, p.discovery.Load()
	switch kind := unsupportedTokenType(head, c); {
	case !sameIssuer(c.text("iss"), p.o.Issuer):
		return nil, reject("issuer", fmt.Sprintf("expected issuer %q, got %q", p.o.Issuer, c.text("iss")))
	case !audienceOK(c):
		return nil, reject("audience", fmt.Sprintf("expected audience %q, got %q (issued to client %q)", p.o.ClientID, c.list("aud"), c.text("azp")))
	case kind != "":
		return nil, reject("type", fmt.Sprintf("a token of type %q is not an access token or an ID token", kind))
	case c.text("sub") == "" || c.time("iat").IsZero() || c.time("exp").IsZero():
		return nil, reject("claims", "the token must have the claims sub, iat and exp")
	case c.time("exp").Before(time.Now()):
		return nil, reject("expired", "the token expired at "+c.time("exp").UTC().Format(time.RFC3339))
	}
	checkSignature := func() error {
		config := &oidc.Config{SkipClientIDCheck: true, SupportedSigningAlgs: []string{head.Algorithm}}
		_, err := oidc.NewVerifier(c.text("iss"), &oidc.StaticKeySet{PublicKeys: known.keysFor(head)}, config).Verify(ctx, token)
		return err
	}
	if err = checkSignature(); err != nil { // the provider may have a new key, even under an old key ID
		if known, err = p.refresh(ctx); err != nil {
			return nil, err
		}
		err = checkSignature()
	}
	switch {
	case err == nil:
		return c, nil
	case len(known.keysFor(head)) == 0:
		return nil, reject("key", fmt.Sprintf("the provider has no signing key %q for algorithm %s", head.KeyID, head.Algorithm))
	case c.time("nbf").After(time.Now()):
		return nil, reject("time", "the token is not valid yet; check that the clocks of this server and the provider are synchronized")
	default:
		return nil, reject("signature", err.Error())
	}
}

// keysFor returns the keys that may have signed a token. d may be nil.
func (d *discovery) keysFor(head *jose.Header) (keys []crypto.PublicKey) {
	if d == nil {
		return nil
	}
	for i := range d.keys {
		if k := &d.keys[i]; (head.KeyID == "" || k.KeyID == head.KeyID) && (k.Algorithm == "" || k.Algorithm == head.Algorithm) {
			keys = append(keys, k.Key)
		}
	}
	return keys
}
