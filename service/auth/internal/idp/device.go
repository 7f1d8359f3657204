package idp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/pharos-registry/pharos/service"
)

// The server relays each request of the device flow (RFC 8628), so the command line needs neither
// the client secret nor its own client, and nodes store no state. The oauth2 package does not
// support this: it starts the flow without the client secret, and polls until the flow ends.

// Device holds the login instructions that the command line shows to the user.
type Device struct {
	URL      string // the verification URL; it includes UserCode if the provider supports that
	UserCode string
	Interval time.Duration // how long the command line waits between polls
}

// Errors that PollDevice returns while the user has not yet logged in.
var (
	ErrPending  = errors.New("authorization_pending")
	ErrSlowDown = errors.New("slow_down")
)

var errNoDeviceFlow = service.Errorf(service.BadParam, "the identity provider does not support the device authorization flow; log in to the console and create a token instead")

// BeginDevice starts a device authorization flow.
func (p *Provider) BeginDevice(ctx context.Context) (_ Device, a Attempt, _ error) {
	d, err := p.discoveryWithin(ctx, p.o.KeysKept)
	if err != nil {
		return Device{}, a, err
	}
	if d.Device == "" {
		return Device{}, a, errNoDeviceFlow
	}
	var begun oauth2.DeviceAuthResponse
	a.Verifier = oauth2.GenerateVerifier() // Keycloak requires PKCE here too if it requires it for browsers
	err = p.post(ctx, d.Device, p.deviceAuthStyles(d), &begun, url.Values{
		"scope":          {strings.Join(p.oauthConfig(d, "").Scopes, " ")},
		"code_challenge": {oauth2.S256ChallengeFromVerifier(a.Verifier)}, "code_challenge_method": {"S256"},
	})
	if err != nil {
		return Device{}, a, err
	}
	if begun.DeviceCode == "" || begun.VerificationURI == "" {
		return Device{}, a, p.Declined("no device_code", "the device authorization response is missing device_code or verification_uri")
	}
	a.State, a.Expires = begun.DeviceCode, time.Now().Add(loginTimeout).Unix()
	const defaultInterval, maxInterval = 5, 60 // seconds
	interval := min(cmp.Or(max(begun.Interval, 0), defaultInterval), maxInterval)
	return Device{URL: cmp.Or(begun.VerificationURIComplete, begun.VerificationURI), UserCode: begun.UserCode, Interval: time.Duration(interval) * time.Second}, a, nil
}

// PollDevice polls the token endpoint once, and returns the person if the login is complete.
func (p *Provider) PollDevice(ctx context.Context, a *Attempt) (Person, error) {
	if time.Now().Unix() > a.Expires {
		return Person{}, ErrLapsed
	}
	d, err := p.discoveryWithin(ctx, p.o.KeysKept)
	if err != nil {
		return Person{}, err
	}
	var tokens struct {
		ID     string `json:"id_token"`
		Access string `json:"access_token"`
	}
	err = p.post(ctx, d.Token, []oauth2.AuthStyle{p.oauthConfig(d, "").Endpoint.AuthStyle}, &tokens, url.Values{
		"grant_type": {"urn:ietf:params:oauth:grant-type:device_code"}, "device_code": {a.State}, "code_verifier": {a.Verifier},
	})
	if err != nil {
		return Person{}, err
	}
	return p.personFromLogin(ctx, tokens.ID, tokens.Access, "")
}

// deviceAuthStyles returns the ways to send the client secret to the device authorization endpoint,
// in the order to try them. Providers publish their methods only for the token endpoint. Dex lists
// both the header and the form, but accepts a secret in the header here and then fails the login in
// the browser, so the form comes first. The header follows, because providers that allow each
// client only one method may reject the form.
func (p *Provider) deviceAuthStyles(d *discovery) []oauth2.AuthStyle {
	style := p.oauthConfig(d, "").Endpoint.AuthStyle
	if style == oauth2.AuthStyleInHeader && slices.Contains(d.Methods, "client_secret_post") {
		return []oauth2.AuthStyle{oauth2.AuthStyleInParams, style}
	}
	return []oauth2.AuthStyle{style}
}

// post sends a form as the client and decodes the response. If the provider rejects the client's
// credentials, post tries the next of styles.
func (p *Provider) post(ctx context.Context, endpoint string, styles []oauth2.AuthStyle, into any, form url.Values) error {
	if !p.deviceLimiter.allow() {
		return errBusy
	}
	status, body, err := p.sendForm(ctx, endpoint, styles[0], maps.Clone(form)) //nolint:gosec // styles is never empty
	if err != nil {
		return p.reportDown(err)
	}
	var failure struct {
		Code        string `json:"error"`
		Description string `json:"error_description"`
	}
	_ = json.Unmarshal(body, &failure) // other responses have no error code
	switch {
	case len(styles) > 1 && (status == http.StatusUnauthorized || failure.Code == "invalid_client"):
		return p.post(ctx, endpoint, styles[1:], into, form)
	case failure.Code == ErrPending.Error():
		return ErrPending
	case failure.Code == ErrSlowDown.Error():
		return ErrSlowDown
	case failure.Code != "" || status != http.StatusOK || json.Unmarshal(body, into) != nil:
		return p.responseError(status, failure.Code, failure.Description)
	}
	return nil
}

// sendForm adds the client's credentials to form and posts it.
func (p *Provider) sendForm(ctx context.Context, endpoint string, style oauth2.AuthStyle, form url.Values) (status int, body []byte, _ error) {
	basic := style == oauth2.AuthStyleInHeader
	form.Set("client_id", p.o.ClientID)
	if !basic && p.o.ClientSecret != "" {
		form.Set("client_secret", p.o.ClientSecret)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")
	if basic {
		req.SetBasicAuth(url.QueryEscape(p.o.ClientID), url.QueryEscape(p.o.ClientSecret))
	}
	resp, err := p.o.HTTP.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}
