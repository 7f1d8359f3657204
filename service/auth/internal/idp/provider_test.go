package idp

import (
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
)

const testIssuer = "https://idp.invalid"

type response struct {
	status      int // 0 means 200
	body        string
	contentType string // "" means JSON
	hang        bool   // block until the request is canceled
}

// responses is an in-memory identity provider, keyed by path. It opens no sockets.
type responses map[string]response

func (all responses) RoundTrip(r *http.Request) (*http.Response, error) {
	x, ok := all[r.URL.Path]
	switch {
	case !ok:
		return nil, errors.New("connection refused")
	case x.hang:
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", cmp.Or(x.contentType, "application/json"))
	w.WriteHeader(cmp.Or(x.status, http.StatusOK))
	_, _ = w.WriteString(x.body)
	return w.Result(), nil
}

func toJSON(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func testKey(seed byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(slices.Repeat([]byte{seed}, ed25519.SeedSize))
}

func sign(t *testing.T, key ed25519.PrivateKey, c claims) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := signer.Sign([]byte(toJSON(t, c)))
	if err != nil {
		t.Fatal(err)
	}
	text, _ := signed.CompactSerialize() // cannot fail with a single signature
	return text
}

func keySet(t *testing.T, keys ...jose.JSONWebKey) response {
	t.Helper()
	return response{body: toJSON(t, jose.JSONWebKeySet{Keys: keys})}
}

// start runs a Provider against a working identity provider, modified by the given discovery
// fields and responses. Call it inside synctest.Test.
func start(t *testing.T, fields claims, overrides responses) (*Provider, *strings.Builder) {
	t.Helper()
	document := claims{
		"issuer": testIssuer, "authorization_endpoint": testIssuer + "/authorize", "token_endpoint": testIssuer + "/token",
		"jwks_uri": testIssuer + "/keys", "device_authorization_endpoint": testIssuer + "/device", "userinfo_endpoint": testIssuer + "/userinfo",
	}
	maps.Copy(document, fields)
	all := responses{"/.well-known/openid-configuration": {body: toJSON(t, document)}, "/keys": keySet(t, jose.JSONWebKey{Key: testKey(1).Public()})}
	maps.Copy(all, overrides)
	log := new(strings.Builder)
	p := New(Options{
		Issuer: testIssuer, ClientID: "pharos", RolesClaim: "roles", KeysKept: time.Hour, HTTP: &http.Client{Transport: all, Timeout: 10 * time.Second},
	}, slog.New(slog.NewTextHandler(log, nil)))
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	return p, log
}

func TestUnusableProviderIsRejected(t *testing.T) {
	public := jose.JSONWebKey{Key: testKey(1).Public()}
	valid := keySet(t, public)
	for name, c := range map[string]struct {
		fields claims
		keys   response
		logged string
	}{
		"another issuer":      {claims{"issuer": testIssuer + "/other"}, valid, "issuer mismatch"},
		"plain HTTP for keys": {claims{"jwks_uri": "http://idp.invalid/keys"}, valid, "less secure"},
		"plain HTTP for code": {claims{"token_endpoint": "http://idp.invalid/token"}, valid, "less secure"},
		"error status":        {nil, response{status: http.StatusBadGateway, body: valid.body}, "HTTP status 502"},
		"truncated key set":   {nil, response{body: valid.body[:20]}, "failed to read"},
		"oversized key set":   {nil, response{body: strings.Repeat(" ", maxResponseBytes) + valid.body}, "too large"},
		"no response":         {nil, response{hang: true}, "/keys"},
		"symmetric key":       {nil, keySet(t, jose.JSONWebKey{Key: make([]byte, 32)}), "publishes 0 signing keys"},
		"private key":         {nil, keySet(t, jose.JSONWebKey{Key: testKey(1)}), "publishes 0 signing keys"},
		"encryption key":      {nil, keySet(t, jose.JSONWebKey{Key: public.Key, Use: "enc"}), "publishes 0 signing keys"},
		"too many keys":       {nil, keySet(t, slices.Repeat([]jose.JSONWebKey{public}, maxKeys+1)...), "publishes 101 signing keys"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, log := start(t, c.fields, responses{"/keys": c.keys})
				if _, _, err := p.Begin(t.Context(), ""); !errors.Is(err, errDown) {
					t.Errorf("Begin() error = %v, want %v", err, errDown)
				}
				if got := log.String(); !strings.Contains(got, c.logged) || strings.Count(got, "\n") != 1 {
					t.Errorf("log = %q, want one line with %q", got, c.logged)
				}
			})
		})
	}
}

func TestLoginFailures(t *testing.T) {
	oauthError := func(code string) response {
		return response{status: http.StatusBadRequest, body: `{"error":"` + code + `"}`}
	}
	for name, c := range map[string]struct {
		token response
		want  error
	}{
		"user denies":     {oauthError("access_denied"), errDenied},
		"code expired":    {oauthError("expired_token"), ErrLapsed},
		"code reused":     {oauthError("invalid_grant"), ErrLapsed},
		"wrong secret":    {oauthError("invalid_client"), errMisconfigured},
		"overloaded":      {oauthError("temporarily_unavailable"), errDown},
		"proxy error":     {response{status: http.StatusBadGateway, body: "<html>"}, errDown},
		"truncated":       {response{body: `{"access_token":"a`}, errDown},
		"no response":     {response{hang: true}, errDown},
		"no ID token":     {response{body: `{"access_token":"a"}`}, errMisconfigured},
		"broken ID token": {response{body: `{"access_token":"a","id_token":"a.b.c"}`}, errMisconfigured},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, _ := start(t, nil, responses{"/token": c.token})
				a := &Attempt{Expires: time.Now().Add(loginTimeout).Unix()}
				if _, _, err := p.Finish(t.Context(), a, "code"); !errors.Is(err, c.want) {
					t.Errorf("Finish() error = %v, want %v", err, c.want)
				}
				if _, err := p.PollDevice(t.Context(), a); !errors.Is(err, c.want) {
					t.Errorf("PollDevice() error = %v, want %v", err, c.want)
				}
			})
		})
	}
}

func TestPollDeviceLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := start(t, nil, responses{"/token": {status: http.StatusBadRequest, body: `{"error":"slow_down"}`}})
		a := &Attempt{Expires: time.Now().Add(loginTimeout).Unix()}
		poll := func(want error) {
			t.Helper()
			if _, err := p.PollDevice(t.Context(), a); !errors.Is(err, want) {
				t.Fatalf("PollDevice() error = %v, want %v", err, want)
			}
		}
		for range maxRequestsPerSecond {
			poll(ErrSlowDown)
		}
		poll(errBusy)
		time.Sleep(time.Second)
		poll(ErrSlowDown)
		time.Sleep(loginTimeout)
		poll(ErrLapsed)
	})
}

func TestBeginDeviceResponses(t *testing.T) {
	const required = `"device_code":"d","verification_uri":"https://idp.invalid/confirm"`
	for name, c := range map[string]struct {
		fields   claims
		body     string
		interval time.Duration
		err      error
	}{
		"no interval":       {nil, "{" + required + "}", 5 * time.Second, nil},
		"negative interval": {nil, "{" + required + `,"interval":-1}`, 5 * time.Second, nil},
		"huge interval":     {nil, "{" + required + `,"interval":86400}`, time.Minute, nil},
		"no device code":    {nil, `{"verification_uri":"https://idp.invalid/confirm"}`, 0, errMisconfigured},
		"no endpoint":       {claims{"device_authorization_endpoint": ""}, "", 0, errNoDeviceFlow},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, _ := start(t, c.fields, responses{"/device": {body: c.body}})
				if d, _, err := p.BeginDevice(t.Context()); !errors.Is(err, c.err) || d.Interval != c.interval {
					t.Errorf("BeginDevice() = %v, %v, want %v, %v", d.Interval, err, c.interval, c.err)
				}
			})
		})
	}
}

func TestUserInfoGrantsGroupsOnlyIfTrusted(t *testing.T) {
	info := claims{"sub": "li", "groups": []string{"devs"}}
	plain := response{body: toJSON(t, info)}
	for name, c := range map[string]struct {
		fields             claims
		response           response
		granted, temporary bool
	}{
		"JSON":            {response: plain, granted: true},
		"signed":          {response: response{body: sign(t, testKey(1), info), contentType: "application/jwt"}, granted: true},
		"unknown key":     {response: response{body: sign(t, testKey(2), info), contentType: "application/jwt"}},
		"unsigned JWT":    {response: response{body: plain.body, contentType: "application/jwt"}},
		"another subject": {response: response{body: `{"sub":"wang","groups":["devs"]}`}},
		"plain HTTP":      {fields: claims{"userinfo_endpoint": "http://idp.invalid/userinfo"}, response: plain},
		"token denied":    {response: response{status: http.StatusUnauthorized, body: plain.body}},
		"rate limited":    {response: response{status: http.StatusTooManyRequests}, temporary: true},
		"oversized":       {response: response{body: plain.body + strings.Repeat(" ", maxResponseBytes)}, temporary: true},
		"no response":     {response: response{hang: true}, temporary: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, _ := start(t, c.fields, responses{"/userinfo": c.response})
				now := time.Now().Unix()
				token := sign(t, testKey(1), claims{"iss": testIssuer, "aud": "pharos", "sub": "li", "iat": now, "exp": now + 60})
				who, err := p.Bearer(t.Context(), token)
				if err != nil {
					t.Fatal(err)
				}
				who = p.AddUserInfo(t.Context(), &who, token)
				if (len(who.GroupClaims) > 0) != c.granted || (len(who.Warnings) == 0) != c.granted || who.UserInfoDown != c.temporary {
					t.Errorf("groups = %v, warnings = %q, UserInfoDown = %t", who.GroupClaims, who.Warnings, who.UserInfoDown)
				}
			})
		})
	}
}
