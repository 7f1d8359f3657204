package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

const devicePath = "/v1/auth/oidc/device"

// Login is the result of a login. Its Token can be used in [Options].
type Login struct {
	User    string
	Token   string
	Expires time.Time
}

// LoginAtProvider logs in at the server's identity provider with the OAuth device flow. It calls
// prompt with the verification URL and user code, then polls until the user has logged in or the
// code expires.
func (u Users) LoginAtProvider(ctx context.Context, prompt func(address, code string)) (Login, error) {
	grant, err := Do[struct {
		DeviceCode, UserCode, URL string
		Interval                  int64 // seconds
	}](ctx, u.c, http.MethodPost, devicePath, nil)
	if err != nil {
		return Login{}, err
	}
	prompt(grant.URL, grant.UserCode)
	const slowDownStep, maxFailures = 5 * time.Second, 3 // the step is from RFC 8628 §3.5; only consecutive failures count
	interval := time.Duration(max(1, grant.Interval)) * time.Second
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return Login{}, ctx.Err()
		case <-time.After(interval):
		}
		polled, err := Do[struct {
			AccessToken, Username string
			TokenTTL              int64 // seconds
			SlowDown              bool
		}](ctx, u.c, http.MethodPost, devicePath+"/token", url.Values{"deviceCode": {grant.DeviceCode}})
		failures++
		if err == nil {
			failures = 0
		}
		switch {
		case err != nil && (failures == maxFailures || !errors.Is(err, ErrUnavailable)):
			return Login{}, err
		case polled.AccessToken != "":
			return Login{polled.Username, polled.AccessToken, time.Now().Add(time.Duration(polled.TokenTTL) * time.Second)}, nil
		case polled.SlowDown:
			interval += slowDownStep
		}
	}
}
