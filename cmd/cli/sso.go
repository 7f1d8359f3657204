package cli

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
)

// shouldUseSSO reports whether to log in at the identity provider: with --sso, or if the server has
// a provider and no local user, access token or --create-admin is specified.
func shouldUseSSO(ctx context.Context, c *Call, p *profile) (bool, error) {
	local := Flag[bool](c, "create-admin") || (p.User != "" && !strings.HasPrefix(p.User, "OIDC_")) || auth.IsNamed(c.Getenv("PHAROS_PASSWORD"))
	if Flag[bool](c, "sso") {
		if c.flagGiven("user") || Flag[bool](c, "create-admin") {
			return false, Usagef("--sso cannot be combined with --user or --create-admin")
		}
		local = false
	}
	if local {
		return false, nil
	}
	if err := createClient(c, *p, ""); err != nil {
		return false, err
	}
	state, _ := c.Client.Users().Setup(ctx) // the login reports any failure
	return state.Provider() || Flag[bool](c, "sso"), nil
}

// loginAtProvider has the user log in with a browser, on any machine, and fills in the profile.
func loginAtProvider(ctx context.Context, c *Call, p *profile) error {
	l, err := c.Client.Users().LoginAtProvider(ctx, func(address, code string) {
		c.Notef("Open %s in a browser, and enter or confirm the code %s there.", address, code)
	})
	if err != nil {
		return err
	}
	p.User, p.Token, p.Expires = l.User, l.Token, l.Expires.Format(time.RFC3339)
	return nil
}
