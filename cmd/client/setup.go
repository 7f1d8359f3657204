package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// Setup is the state of a server's initial setup: whether it still needs its first administrator.
type Setup struct {
	Needed bool `json:"setupNeeded"`
	Here   bool `json:"setupHere"` // the caller may create the administrator without a setup code

	System string `json:"system"` // authentication system: nacos, ldap or oidc

	// User is the default name of the first administrator. It is empty unless Needed is true.
	User string `json:"setupUser,omitempty"`
	// Closes is true if clients must log in once the administrator exists.
	Closes bool `json:"closes,omitempty"`
	// Replaces is true if User exists, so that CreateAdmin replaces its password.
	Replaces bool `json:"setupReplaces,omitempty"`
	// Lockout is true if failed logins can lock an account.
	Lockout bool `json:"lockout,omitempty"`
}

// Provider reports whether the server uses an OIDC identity provider, in which case it needs no
// local administrator.
func (s Setup) Provider() bool { return s.System == "oidc" }

// Setup returns the server's setup state. It does not log in, because no user may exist yet.
func (u Users) Setup(ctx context.Context) (Setup, error) {
	var out struct{ Data struct{ Auth Setup } }
	b, err := u.c.send(ctx, &request{method: http.MethodGet, path: extPath + "/capabilities"}, "")
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	return out.Data.Auth, err
}

// ErrSetupCode means that the server requires the one-time code from its log, and did not get it.
var ErrSetupCode = errors.New("missing or incorrect one-time code")

// CreateAdmin creates the first administrator with the given name. The password must not be empty. Unless
// [Setup.Here] is true, pass the setup code from the server's log. If an administrator already
// exists, CreateAdmin changes nothing, does not check the password, and returns false.
func (u Users) CreateAdmin(ctx context.Context, name, password, code string) (created bool, _ error) {
	var out responseEnvelope
	params := url.Values{"username": {name}, "password": {password}, "code": {code}}
	b, err := u.c.send(ctx, &request{method: http.MethodPost, path: userPath + "/admin", params: params}, "")
	if e, ok := errors.AsType[*Error](err); ok && e.Denial == DenialSetupCode { // a proxy's denial has the same status
		return false, fmt.Errorf("%w: %w", ErrSetupCode, err)
	}
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	return err == nil && out.Code != http.StatusConflict, err
}
