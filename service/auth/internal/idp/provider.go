// Package idp is an OpenID Connect client for one identity provider. It refreshes the provider's
// signing keys, verifies its tokens, and runs the browser and device login flows. Package auth maps
// the resulting [Person] to a user and roles.
package idp

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/pharos-registry/pharos/persistence/panics"
	"github.com/pharos-registry/pharos/service"
)

// Options configures the provider, this server's client credentials, and the claims to read.
type Options struct {
	Issuer       string
	ClientID     string
	ClientSecret string // "" for a public client
	Scope        string // separated by spaces
	NameClaim    string
	RolesClaim   string
	AdminRole    string
	AnyAudience  bool          // accept bearer tokens regardless of their aud claim
	NoNonce      bool          // accept an ID token without a nonce
	KeysKept     time.Duration // interval between routine key refreshes
	HTTP         *http.Client  // must have a timeout
}

const (
	// minRefreshInterval is the minimum time between two key fetches, regardless of the tokens that
	// callers send.
	minRefreshInterval = time.Second
	// retryDelay is the wait after a failed fetch.
	retryDelay = 15 * time.Second
	// maxResponseBytes limits a response from the provider.
	maxResponseBytes = 1 << 20
	// maxKeys limits the signing keys, because a token without a key ID is tried against every key.
	maxKeys = 100
)

// Provider is a client for an identity provider. Only Run fetches the discovery document and the
// keys, so concurrent callers share each fetch.
type Provider struct {
	o   Options
	log *slog.Logger

	discovery        atomic.Pointer[discovery]   // nil until the first successful fetch
	generation       atomic.Uint64               // incremented when the provider removes a signing key
	nextFetch        atomic.Pointer[fetchResult] // the next fetch, which has not started yet
	refreshRequested service.Signal

	loginLimiter, deviceLimiter rateLimiter
	userInfoLimit               rateLimiter // UserInfo requests for bearer tokens
	lastLogged                  sync.Map    // reason → *atomic.Int64: when it was last logged, in Unix nanoseconds
}

// discovery is the provider's discovery document, with its signing keys.
type discovery struct {
	Issuer    string   `json:"issuer"`
	Authorize string   `json:"authorization_endpoint"`
	Token     string   `json:"token_endpoint"`
	Device    string   `json:"device_authorization_endpoint"`
	Logout    string   `json:"end_session_endpoint"`
	UserInfo  string   `json:"userinfo_endpoint"`
	KeysAt    string   `json:"jwks_uri"` // the URL of the signing keys
	Methods   []string `json:"token_endpoint_auth_methods_supported"`

	keys      []jose.JSONWebKey
	fetchedAt time.Time
}

type fetchResult struct {
	done chan struct{}
	err  error // set before done is closed
}

// New returns a Provider. It sends no request until Run is called.
func New(o Options, log *slog.Logger) *Provider {
	client := *o.HTTP
	client.Transport, o.HTTP = limitedTransport{client.Transport}, &client
	p := &Provider{o: o, log: log, refreshRequested: make(service.Signal, 1)}
	p.generation.Store(1)
	p.nextFetch.Store(&fetchResult{done: make(chan struct{})})
	return p
}

// limitedTransport limits response bodies to maxResponseBytes.
type limitedTransport struct{ http.RoundTripper }

func (t limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	}
	return resp, err
}

// Generation returns a nonzero number that changes when the provider removes a signing key. Tokens
// verified under an earlier generation must be verified again.
func (p *Provider) Generation() uint64 { return p.generation.Load() }

// Run refreshes the endpoints and keys until ctx is canceled. While the provider is down, the last
// known values stay in use.
func (p *Provider) Run(ctx context.Context) error {
	for {
		r, due := p.nextFetch.Swap(&fetchResult{done: make(chan struct{})}), p.o.KeysKept
		if err := p.fetchDiscovery(ctx); err != nil && ctx.Err() == nil {
			r.err, due = p.reportDown(err), min(due, retryDelay)
		}
		close(r.done)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(minRefreshInterval):
		}
		select {
		case <-ctx.Done():
			return nil
		case <-p.refreshRequested:
		case <-time.After(due - minRefreshInterval):
		}
	}
}

// refresh requests a fetch and waits for it. The fetch starts after the call, so its result is
// current.
func (p *Provider) refresh(ctx context.Context) (*discovery, error) {
	r := p.nextFetch.Load()
	p.refreshRequested.Notify()
	select {
	case <-ctx.Done():
		return nil, errDown
	case <-r.done:
	}
	if known := p.discovery.Load(); r.err == nil && known != nil {
		return known, nil
	}
	return nil, errDown
}

// discoveryWithin returns a discovery document that is younger than maxAge, fetching it if
// necessary. Before a redirect, a short maxAge also confirms that the provider is reachable.
func (p *Provider) discoveryWithin(ctx context.Context, maxAge time.Duration) (*discovery, error) {
	if known := p.discovery.Load(); known != nil && time.Since(known.fetchedAt) < maxAge {
		return known, nil
	}
	return p.refresh(ctx)
}

// fetchDiscovery fetches and installs the discovery document and the signing keys. It advances the
// generation if a key was removed.
func (p *Provider) fetchDiscovery(ctx context.Context) (err error) {
	defer panics.AsError(&err)
	// Nacos accepts the issuer with or without a trailing slash, so discovery.check compares it
	// instead of the library.
	found, err := oidc.NewProvider(oidc.InsecureIssuerURLContext(oidc.ClientContext(ctx, p.o.HTTP), p.o.Issuer), p.o.Issuer)
	if err != nil {
		return err
	}
	next := &discovery{}
	if err := errors.Join(found.Claims(next), next.check(p.o.Issuer)); err != nil {
		return err
	}
	if next.keys, err = p.fetchKeys(ctx, next.KeysAt); err != nil {
		return err
	}
	next.fetchedAt = time.Now()
	before := p.discovery.Swap(next)
	if before != nil && slices.ContainsFunc(before.keys, func(k jose.JSONWebKey) bool { return !next.hasKey(&k) }) {
		p.generation.Add(1)
		p.log.Info("identity provider removed a signing key; tokens signed with that key are now rejected")
	}
	return nil
}

func sameIssuer(a, b string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/") }

func (d *discovery) check(issuer string) error {
	if !sameIssuer(d.Issuer, issuer) {
		return fmt.Errorf("issuer mismatch: the provider reports %q; set issuer-uri to that value", d.Issuer)
	}
	for _, at := range []string{d.Authorize, d.Token, d.Device, d.Logout, d.KeysAt} {
		if at != "" && !isSecureEndpoint(at, issuer) {
			return fmt.Errorf("endpoint %q is not a URL or is less secure than the issuer", at)
		}
	}
	return nil
}

// isSecureEndpoint reports whether endpoint is a URL that is at least as secure as the issuer.
func isSecureEndpoint(endpoint, issuer string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && (u.Scheme == "https" || (u.Scheme == "http" && !strings.HasPrefix(issuer, "https:")))
}

func (d *discovery) hasKey(key *jose.JSONWebKey) bool {
	want, _ := key.Thumbprint(crypto.SHA256) // cannot fail for a valid key
	return slices.ContainsFunc(d.keys, func(k jose.JSONWebKey) bool {
		got, _ := k.Thumbprint(crypto.SHA256)
		return slices.Equal(got, want)
	})
}

// fetchKeys returns the provider's public signing keys. It skips keys of unknown types.
func (p *Provider) fetchKeys(ctx context.Context, keysURL string) (keys []jose.JSONWebKey, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, keysURL, http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := p.o.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&set); err != nil || resp.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("failed to read the provider's signing keys (HTTP status %d)", resp.StatusCode), err)
	}
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(raw) == nil && k.IsPublic() && k.Valid() && k.Use != "enc" {
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 || len(keys) > maxKeys {
		return nil, fmt.Errorf("the provider publishes %d signing keys; expected 1 to %d", len(keys), maxKeys)
	}
	return keys, nil
}
