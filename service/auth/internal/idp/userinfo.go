package idp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// Deadlines of a UserInfo request. SDKs give up on their own request after three seconds.
const (
	loginUserInfoTimeout  = 5 * time.Second
	bearerUserInfoTimeout = time.Second
)

// AddUserInfo returns a copy of person with the claims from the provider's UserInfo endpoint, if it
// has one. A failure is logged and recorded in the result, and the claims from the tokens still
// apply.
func (p *Provider) AddUserInfo(ctx context.Context, person *Person, accessToken string) Person {
	d := p.discovery.Load()
	if d == nil || d.UserInfo == "" {
		complete := *person
		complete.userInfoRead = true
		return complete
	}
	info, temporary, err := p.fetchUserInfo(ctx, d, accessToken, person.Login)
	if err == nil && info.text("sub") != person.Subject { // OpenID Connect Core 5.3.2
		err = errors.New("the response is for a different subject")
	}
	if err == nil {
		complete := p.personFromClaims(append(slices.Clone(person.sources), claimSource{fromUserInfo, info}))
		complete.userInfoRead = true
		return complete
	}
	if p.tryLog("userinfo") {
		p.log.Warn("failed to query UserInfo; names and groups that only it provides are unknown", "subject", truncateDetail(person.Subject), "error", truncateDetail(err.Error()))
	}
	partial := *person
	partial.UserInfoDown, partial.Warnings = temporary, append(slices.Clone(person.Warnings), "the UserInfo request failed: "+truncateDetail(err.Error()))
	return partial
}

// fetchUserInfo requests the claims. Its errors never quote the response, which may echo the token.
func (p *Provider) fetchUserInfo(ctx context.Context, d *discovery, accessToken string, login bool) (info claims, temporary bool, _ error) {
	timeout := bearerUserInfoTimeout
	if login {
		timeout = loginUserInfoTimeout
	} else if !p.userInfoLimit.allow() {
		return nil, true, fmt.Errorf("this node is limited to %d requests per second", maxRequestsPerSecond)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !isSecureEndpoint(d.UserInfo, p.o.Issuer) {
		return nil, false, fmt.Errorf("endpoint %q is not a URL or is less secure than the issuer", d.UserInfo)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.UserInfo, http.NoBody)
	if err != nil {
		return nil, false, err
	}
	req.Header.Set("Authorization", "Bearer "+accessToken)
	resp, err := p.o.HTTP.Do(req)
	if err != nil {
		return nil, true, err
	}
	defer func() { _ = resp.Body.Close() }()
	if status := resp.StatusCode; status != http.StatusOK {
		return nil, status >= http.StatusInternalServerError || status == http.StatusTooManyRequests, fmt.Errorf("HTTP status %d", status)
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, true, err
	}
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "application/jwt") {
		body = d.signedPayload(strings.TrimSpace(string(body)))
	}
	if json.Unmarshal(body, &info) != nil {
		return nil, false, errors.New("the response is neither a JSON object nor a JWT signed by the provider")
	}
	return info, false, nil
}

// signedPayload returns the payload of a JWT that the provider signed, or nil.
func (d *discovery) signedPayload(token string) []byte {
	jws, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil
	}
	for _, key := range d.keysFor(&jws.Signatures[0].Header) {
		if payload, err := jws.Verify(key); err == nil {
			return payload
		}
	}
	return nil
}
