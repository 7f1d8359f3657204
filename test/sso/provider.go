// Package sso provides a small OpenID Connect identity provider for tests. Like a real provider, it
// rejects a wrong client secret, redirect URI or PKCE verifier, and a reused authorization code.
package sso

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"
)

// Client and Secret are the credentials of the only OAuth client that the provider accepts.
const (
	Client = "pharos"
	Secret = "hidden client/secret+1"
)

// Claims is the payload of a token. Claims with a nil value are omitted.
type Claims map[string]any

// Keys in Claims that configure the provider instead of being claims.
const (
	// HeaderType is the typ header of the token, a string. The default is "JWT".
	HeaderType = "#typ"
	// AccessToken holds the Claims of a login's access token. By default the access token is opaque.
	AccessToken = "#access"
	// UserInfo is the UserInfo response for the token or login: Claims, a signed JWT as a string, or an
	// HTTP status as an int. By default the response contains only the subject.
	UserInfo = "#userinfo"
)

// Provider is an identity provider that listens on a loopback address.
type Provider struct {
	*httptest.Server

	Down          atomic.Bool  // if set, all requests get status 503
	UserInfoReads atomic.Int64 // number of UserInfo requests
	KeyReads      atomic.Int64 // number of key set requests

	tb       testing.TB
	mu       sync.Mutex        // guards the following fields
	keys     []jose.JSONWebKey // the last key signs new tokens
	grants   map[string]*grant // by code
	userInfo map[string]any    // by access token
}

// grant is a login in progress.
type grant struct {
	params url.Values
	claims Claims // nil until the user has logged in
}

// Start starts a provider with one signing key. The provider stops when the test ends.
func Start(tb testing.TB) *Provider {
	tb.Helper()
	p := &Provider{tb: tb, grants: map[string]*grant{}, userInfo: map[string]any{}}
	p.Rotate()
	p.Server = httptest.NewServer(http.HandlerFunc(p.serve))
	tb.Cleanup(p.Close)
	return p
}

// Rotate adds a new key, which signs all further tokens, and returns it.
func (p *Provider) Rotate() jose.JSONWebKey {
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		p.tb.Fatal(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys = append(p.keys, jose.JSONWebKey{Key: private, KeyID: rand.Text(), Algorithm: "RS256", Use: "sig"})
	return p.keys[len(p.keys)-1]
}

// Withdraw removes all keys except the current signing key.
func (p *Provider) Withdraw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys = p.keys[len(p.keys)-1:]
}

// Token returns a valid token for user. The claims in c override the defaults.
func (p *Provider) Token(user string, c Claims) string {
	p.mu.Lock()
	key := p.keys[len(p.keys)-1]
	p.mu.Unlock()
	return p.Sign(jose.SigningKey{Algorithm: jose.RS256, Key: key}, user, c)
}

// Sign is like Token, but signs with the given key.
func (p *Provider) Sign(key jose.SigningKey, user string, c Claims) string {
	now := time.Now()
	all := Claims{"iss": p.URL, "aud": Client, "sub": "id of " + user, "preferred_username": user, "iat": now.Unix(), "exp": now.Add(time.Hour).Unix(), "jti": rand.Text()}
	maps.Copy(all, c)
	maps.DeleteFunc(all, func(name string, v any) bool { return v == nil || strings.HasPrefix(name, "#") })
	typ, _ := c[HeaderType].(string)
	payload, err := json.Marshal(all)
	if err != nil {
		p.tb.Fatal(err)
	}
	signer, err := jose.NewSigner(key, (&jose.SignerOptions{}).WithType(jose.ContentType(cmp.Or(typ, "JWT"))))
	if err != nil {
		p.tb.Fatal(err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		p.tb.Fatal(err)
	}
	text, _ := signed.CompactSerialize() // cannot fail with a single signature
	p.setUserInfo(text, all["sub"], c[UserInfo])
	return text
}

func (p *Provider) setUserInfo(accessToken string, subject, response any) {
	if response == nil {
		response = Claims{"sub": subject}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.userInfo[accessToken] = response
}

func (p *Provider) serveUserInfo(w http.ResponseWriter, r *http.Request) {
	p.UserInfoReads.Add(1)
	p.mu.Lock()
	response := p.userInfo[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	p.mu.Unlock()
	switch v := response.(type) {
	case nil:
		w.WriteHeader(http.StatusUnauthorized)
	case int:
		http.Error(w, r.Header.Get("Authorization"), v) // a careless provider echoes the token
	case string:
		w.Header().Set("Content-Type", "application/jwt")
		_, _ = w.Write([]byte(v))
	default:
		_ = json.NewEncoder(w).Encode(v)
	}
}

// LogIn simulates a user who logs in at the authorization URL at. It returns the callback URL.
func (p *Provider) LogIn(at, user string, c Claims) string {
	u, err := url.Parse(at)
	if err != nil {
		p.tb.Fatal(err)
	}
	params, code := u.Query(), rand.Text()
	if !strings.HasPrefix(at, p.URL+"/authorize?") || params.Get("response_type") != "code" || params.Get("client_id") != Client || !strings.Contains(params.Get("scope"), "openid") {
		p.tb.Fatalf("the provider refuses %s", at)
	}
	p.mu.Lock()
	p.grants[code] = &grant{params: params}
	p.mu.Unlock()
	p.Confirm(code, user, c)
	return params.Get("redirect_uri") + "?" + url.Values{"code": {code}, "state": {params.Get("state")}}.Encode()
}

// Confirm simulates a user who logs in and approves a device or authorization code.
func (p *Provider) Confirm(code, user string, c Claims) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.grants[code]
	g.claims = Claims{"sub": "id of " + user, "preferred_username": user, "nonce": g.params.Get("nonce")}
	maps.Copy(g.claims, c)
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/userinfo" && !p.Down.Load() {
		p.serveUserInfo(w, r)
		return
	}
	status, response := p.route(r)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(response)
}

func oauthError(code string) (status int, response any) {
	return http.StatusBadRequest, Claims{"error": code}
}

func (p *Provider) route(r *http.Request) (status int, response any) {
	id, secret, _ := r.BasicAuth()
	switch {
	case p.Down.Load():
		return http.StatusServiceUnavailable, "down"
	case r.URL.Path == "/.well-known/openid-configuration":
		return http.StatusOK, Claims{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys",
			"device_authorization_endpoint": p.URL + "/device", "end_session_endpoint": p.URL + "/logout?realm=a", "userinfo_endpoint": p.URL + "/userinfo",
		}
	case r.URL.Path == "/keys":
		p.KeyReads.Add(1)
		p.mu.Lock()
		defer p.mu.Unlock()
		keys := []any{Claims{"kty": "unknown"}}
		for _, k := range p.keys {
			keys = append(keys, k.Public())
		}
		return http.StatusOK, Claims{"keys": keys}
	case r.Method != http.MethodPost || r.ParseForm() != nil || id != Client || secret != url.QueryEscape(Secret):
		return http.StatusUnauthorized, Claims{"error": "invalid_client"}
	case r.URL.Path == "/device":
		code := rand.Text()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.grants[code] = &grant{params: r.PostForm}
		return http.StatusOK, Claims{"device_code": "of " + code, "user_code": code, "verification_uri": p.URL + "/confirm", "expires_in": 600, "interval": 1}
	}
	return p.exchange(r.PostForm)
}

func (p *Provider) exchange(form url.Values) (status int, response any) {
	code := form.Get("code")
	if form.Get("grant_type") == "urn:ietf:params:oauth:grant-type:device_code" {
		code = strings.TrimPrefix(form.Get("device_code"), "of ")
	}
	var g grant
	p.mu.Lock()
	if known := p.grants[code]; known != nil {
		g = *known
		if g.claims != nil {
			delete(p.grants, code)
		}
	}
	p.mu.Unlock()
	switch {
	case g.params.Get("code_challenge_method") != "S256", g.params.Get("code_challenge") != oauth2.S256ChallengeFromVerifier(form.Get("code_verifier")),
		g.params.Get("redirect_uri") != form.Get("redirect_uri"):
		return oauthError("invalid_grant")
	case g.claims == nil:
		return oauthError("authorization_pending")
	}
	access := "opaque-" + rand.Text()
	if c, ok := g.claims[AccessToken].(Claims); ok {
		access = p.Token("", c)
	}
	p.setUserInfo(access, g.claims["sub"], g.claims[UserInfo])
	return http.StatusOK, Claims{"token_type": "Bearer", "access_token": access, "id_token": p.Token("", g.claims)}
}
