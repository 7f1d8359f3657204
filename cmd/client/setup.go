package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// Setup says whether a server waits for its first administrator.
type Setup struct {
	Needed bool `json:"setupNeeded"`
	Here   bool `json:"setupHere"` // the caller needs no code to create one

	System string `json:"system"` // who knows users beside the local ones: nacos, ldap or oidc
}

// Provider reports whether the server has an identity provider. It needs no local administrator then.
func (s Setup) Provider() bool { return s.System == "oidc" }

// Setup asks without a login, as there may be nobody who could log in.
func (u Users) Setup(ctx context.Context) (Setup, error) {
	var out struct{ Data struct{ Auth Setup } }
	b, err := u.c.send(ctx, &request{method: http.MethodGet, path: extPath + "/capabilities"}, "")
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	return out.Data.Auth, err
}

// CreateAdmin creates the first administrator, nacos. The password must not be empty. code is the
// one in the server's log, which a caller on another machine needs. If there is an administrator
// already, it changes nothing, and the next login tells whether the password is theirs.
func (u Users) CreateAdmin(ctx context.Context, password, code string) (created bool, _ error) {
	var out answer
	b, err := u.c.send(ctx, &request{method: http.MethodPost, path: userPath + "/admin", params: url.Values{"password": {password}, "code": {code}}}, "")
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	return err == nil && out.Code != http.StatusConflict, err
}
