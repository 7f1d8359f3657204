package idp

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/pharos-registry/pharos/service"
)

const (
	// noncePrefix marks the ID tokens of console logins.
	noncePrefix = "pharos-"
	// loginTimeout is how long a user may take to log in at the provider.
	loginTimeout = 15 * time.Minute
)

// Attempt is the state of a login in progress. The client stores it, so that any node can finish
// the login.
type Attempt struct {
	State    string `json:"s"` // the OAuth state parameter, or the device code
	Verifier string `json:"v"`
	Callback string `json:"c,omitempty"`
	Expires  int64  `json:"e"` // Unix seconds
}

func (p *Provider) oauthConfig(d *discovery, callback string) *oauth2.Config {
	style := oauth2.AuthStyleInHeader
	if p.o.ClientSecret == "" || (slices.Contains(d.Methods, "client_secret_post") && !slices.Contains(d.Methods, "client_secret_basic")) {
		style = oauth2.AuthStyleInParams
	}
	scopes := strings.Fields(p.o.Scope)
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = append(scopes, oidc.ScopeOpenID)
	}
	return &oauth2.Config{
		ClientID: p.o.ClientID, ClientSecret: p.o.ClientSecret, RedirectURL: callback, Scopes: scopes,
		Endpoint: oauth2.Endpoint{AuthURL: d.Authorize, TokenURL: d.Token, AuthStyle: style},
	}
}

// Begin starts a browser login and returns the authorization URL. The provider then redirects to
// callback.
func (p *Provider) Begin(ctx context.Context, callback string) (authURL string, a Attempt, _ error) {
	d, err := p.discoveryWithin(ctx, minRefreshInterval)
	if err != nil {
		return "", a, err
	}
	if d.Authorize == "" {
		return "", a, p.Declined("no authorization_endpoint", "the provider does not support browser login")
	}
	a = Attempt{State: rand.Text(), Verifier: oauth2.GenerateVerifier(), Callback: callback, Expires: time.Now().Add(loginTimeout).Unix()}
	return p.oauthConfig(d, callback).AuthCodeURL(a.State, oauth2.S256ChallengeOption(a.Verifier), oidc.Nonce(a.nonce())), a, nil
}

// nonce derives the nonce from the PKCE verifier, which only this attempt's browser holds.
func (a *Attempt) nonce() string {
	return noncePrefix + oauth2.S256ChallengeFromVerifier(a.Verifier+a.State)
}

// Answers reports whether the attempt has not expired and matches the state parameter of a
// callback.
func (a *Attempt) Answers(state string) bool {
	return time.Now().Unix() <= a.Expires && subtle.ConstantTimeCompare([]byte(state), []byte(a.State)) == 1
}

// Finish exchanges an authorization code, and returns the person and the ID token. The ID token is
// empty if Options.NoNonce is set.
func (p *Provider) Finish(ctx context.Context, a *Attempt, code string) (_ Person, idToken string, _ error) {
	if !p.loginLimiter.allow() {
		return Person{}, "", errBusy
	}
	d, err := p.discoveryWithin(ctx, p.o.KeysKept)
	if err != nil {
		return Person{}, "", err
	}
	t, err := p.oauthConfig(d, a.Callback).Exchange(oidc.ClientContext(ctx, p.o.HTTP), code, oauth2.VerifierOption(a.Verifier))
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // the message of this error may include the whole response, so it is not logged
		return Person{}, "", p.responseError(e.Response.StatusCode, e.ErrorCode, e.ErrorDescription)
	}
	if err != nil {
		return Person{}, "", p.reportDown(err)
	}
	idToken, _ = t.Extra("id_token").(string)
	who, err := p.personFromLogin(ctx, idToken, t.AccessToken, a.nonce())
	if p.o.NoNonce { // without a nonce the ID token would be valid as a bearer token, and logout URLs expose it
		idToken = ""
	}
	return who, idToken, err
}

// responseError returns the error for an unsuccessful response from the provider.
func (p *Provider) responseError(status int, code, description string) error {
	if code == "" || status >= http.StatusInternalServerError {
		return p.reportDown(fmt.Errorf("login request returned HTTP status %d", status))
	}
	return p.Declined(code, description)
}

// personFromLogin verifies the tokens of a login and returns their subject. nonce is empty if the
// login sent no nonce.
func (p *Provider) personFromLogin(ctx context.Context, idToken, accessToken, nonce string) (Person, error) {
	id, err := p.verify(ctx, idToken, func(c claims) bool { return slices.Contains(c.list("aud"), p.o.ClientID) }, p.rejectToken)
	got := id.text("nonce")
	isAllowedAbsence := got == "" && p.o.NoNonce
	if err == nil && nonce != "" && got != nonce && !isAllowedAbsence {
		err = p.rejectToken("nonce", "the ID token's nonce does not match this login attempt")
	}
	if service.Is(err, service.Unauthorized) {
		return Person{}, errMisconfigured
	}
	if err != nil {
		return Person{}, err
	}
	// Keycloak puts roles only in the access token, where Nacos also reads them. Other providers
	// use opaque access tokens, so a failure is not an error.
	all := sources{{fromIDToken, id}}
	access, err := p.verify(ctx, accessToken, p.isForThisClient, func(string, string) error { return errMisconfigured })
	if err == nil && accessSubject(access) == id.text("sub") {
		all = append(all, claimSource{fromAccessToken, access})
	}
	who := p.personFromClaims(all)
	return p.AddUserInfo(ctx, &who, accessToken), nil
}

// Logout returns the provider's logout URL, or "" if it has no logout endpoint. idToken may be
// empty. After the logout, the provider redirects the browser to returnURL.
func (p *Provider) Logout(ctx context.Context, idToken, returnURL string) (string, error) {
	d, err := p.discoveryWithin(ctx, minRefreshInterval)
	if err != nil || d.Logout == "" {
		return "", err
	}
	u, err := url.Parse(d.Logout)
	if err != nil {
		return "", err
	}
	query := u.Query()
	query.Set("client_id", p.o.ClientID)
	query.Set("post_logout_redirect_uri", returnURL)
	if idToken != "" {
		query.Set("id_token_hint", idToken)
	}
	u.RawQuery = query.Encode()
	return u.String(), nil
}
