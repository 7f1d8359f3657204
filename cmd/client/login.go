package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// tokenRenewalWindow is how long before its expiry a token is renewed.
const tokenRenewalWindow = 30 * time.Second

// Token logs in if necessary and returns the access token, usable in [Options], and its expiry
// time. If Options.User is empty, it returns Options.Token and the zero time.
func (c *Client) Token(ctx context.Context) (string, time.Time, error) {
	token, err := c.ensureToken(ctx, false)
	c.mu.Lock()
	defer c.mu.Unlock()
	return token, c.expires, err
}

// ensureToken returns the cached token, and logs in first if the token is missing or about to
// expire, or if renew is true. Within Options.LoginPause of the last login, it returns that login's
// result instead. Without a configured user, it returns Options.Token.
func (c *Client) ensureToken(ctx context.Context, renew bool) (string, error) {
	if c.opts.User == "" {
		return c.opts.Token, nil
	}
	for {
		p, initiator := c.joinLogin(renew)
		if initiator {
			c.runLogin(ctx, p)
		}
		if initiator || p.done == nil {
			return p.token, p.err
		}
		select {
		case <-p.done:
		case <-ctx.Done():
			return "", fmt.Errorf("login as %s failed: %w", c.opts.User, ctx.Err())
		}
		if !p.abandoned {
			return p.token, p.err
		}
		// The initiator was canceled, so its error does not apply to this call. Try again.
	}
}

// pendingLogin is a login whose result is shared by concurrent calls. If the server is
// unresponsive, all of the calls fail after a single timeout.
type pendingLogin struct {
	done      chan struct{} // closed when the other fields are set; nil if they are set already
	token     string
	err       error
	abandoned bool // the initiating call's context was canceled
}

// joinLogin returns the login in progress if there is one, or else the last login's result if that
// can be reused. Otherwise it registers a new login and sets initiator, and the caller must call
// runLogin.
func (c *Client) joinLogin(renew bool) (p *pendingLogin, initiator bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.pending != nil:
		return c.pending, false
	case !renew && c.token != "" && time.Until(c.expires) > tokenRenewalWindow:
		return &pendingLogin{token: c.token}, false
	case time.Since(c.lastLogin) < c.opts.LoginPause:
		return &pendingLogin{token: c.token, err: c.loginErr}, false
	}
	c.pending = &pendingLogin{done: make(chan struct{})}
	return c.pending, true
}

// runLogin requests a token, caches the result, and passes it to the calls that wait for p.
func (c *Client) runLogin(ctx context.Context, p *pendingLogin) {
	token, ttl, err := c.requestToken(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := errors.AsType[*Error](err); ok && e.Status < http.StatusInternalServerError {
		// Cache a rejection for Options.LoginPause. Server errors and network errors are not cached.
		c.lastLogin, c.loginErr = time.Now(), err
	} else if err == nil {
		c.lastLogin, c.loginErr = time.Now(), nil
		c.token, c.expires = token, time.Now().Add(ttl)
	}
	c.pending = nil
	p.token, p.err = token, err
	p.abandoned = err != nil && ctx.Err() != nil
	close(p.done)
}

func (c *Client) requestToken(ctx context.Context) (token string, ttl time.Duration, _ error) {
	path := "/v3/auth/user/login"
	if c.opts.LoginV1 {
		path = "/v1/auth/users/login"
	}
	r := request{method: http.MethodPost, path: path, params: url.Values{"username": {c.opts.User}, "password": {c.opts.Password}}}
	r.idempotent = true
	if c.opts.Program != "" {
		r.header = http.Header{"User-Agent": {c.opts.Program}}
	}
	b, err := c.send(ctx, &r, "")
	if err != nil {
		return "", 0, fmt.Errorf("login as %s failed: %w", c.opts.User, err)
	}
	var s struct {
		Token string `json:"accessToken"`
		TTL   int64  `json:"tokenTtl"` // seconds
	}
	if err := json.Unmarshal(b, &s); err != nil || s.Token == "" {
		return "", 0, fmt.Errorf("login as %s failed: the response contains no token", c.opts.User)
	}
	return s.Token, time.Duration(s.TTL) * time.Second, nil
}
