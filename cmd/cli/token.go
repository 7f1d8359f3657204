package cli

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/auth"
)

const tokenPath = "/v3/console/ext/token" //nolint:gosec // an endpoint path, not a credential

// tokenView is a token as the server returns it.
type tokenView struct {
	auth.NamedToken

	Secret   string   `json:"secret,omitempty"` // only in the response to its creation
	Warnings []string `json:"warnings,omitempty"`
}

func tokenCommands() []*Command {
	return []*Command{
		{Name: "token list", Summary: "List your tokens (administrators see all tokens)", Run: listTokens},
		{Name: "token create", Args: "NAME [RESOURCE=r|w|rw...]", Summary: "Create a token for your scripts to use as their password; it is shown only once", Run: createToken, Flags: func(f *flag.FlagSet) {
			f.Duration("valid", 0, "fixed `lifetime`, limited by the server setting pharos.auth.token.max-lifetime (default: until 90 days pass without use)")
			f.Bool("admin", false, "grant administrator permissions instead of a list of permissions")
		}},
		{Name: "token extend", Args: "NAME", Summary: "Move the expiry of a token, even of an expired one; its secret stays the same", Run: extendToken, Flags: func(f *flag.FlagSet) {
			f.Duration("valid", 0, "fixed `lifetime` from now (default: until 90 days pass without use)")
			f.String("of", "", "`user` who created the token (default: you)")
		}},
		{Name: "token revoke", Args: "NAME", Summary: "Revoke a token and close the connections that use it", Run: revokeToken, Flags: func(f *flag.FlagSet) {
			f.String("of", "", "`user` who created the token (default: you)")
		}},
	}
}

func listTokens(ctx context.Context, c *Call) error {
	rows, err := client.Do[[]tokenView](ctx, c.Client, http.MethodGet, tokenPath+"s", nil)
	if err != nil {
		return err
	}
	for _, t := range rows {
		if t.RequestedExpiry != 0 {
			c.Notef("The server's pharos.auth.token.max-lifetime shortens token %s of %s, which was created to expire at %s.", t.Name, t.Maker, time.UnixMilli(t.RequestedExpiry).Format(time.RFC3339))
		}
		for _, w := range t.Warnings {
			c.Notef("Warning: token %s of %s: %s", t.Name, t.Maker, w)
		}
	}
	return Table(c, rows, "NAME\tUSER\tSCOPE\tEXPIRES\tLAST USED", func(t tokenView) []any {
		scope, used := strings.Join(mapSlice(t.Scope, auth.Permission.String), " "), "never"
		if t.Admin {
			scope = "administrator"
		}
		if t.Used != 0 {
			used = time.UnixMilli(t.Used).Format(time.RFC3339)
		}
		expires := time.UnixMilli(t.Expires).Format(time.RFC3339)
		if t.isRenewedByUse() && time.Now().UnixMilli() < t.Expires {
			expires += " if unused"
		}
		return []any{t.Name, t.Maker, scope, expires, used}
	})
}

func (t *tokenView) isRenewedByUse() bool { return t.IdleSeconds > 0 && t.Expires < t.LatestExpiry }

// describeExpiry completes a sentence about the token.
func (t *tokenView) describeExpiry() string {
	const secondsPerDay = 24 * 60 * 60
	if t.isRenewedByUse() {
		return fmt.Sprintf("expires after %d days without use, and at %s at the latest", t.IdleSeconds/secondsPerDay, time.UnixMilli(t.LatestExpiry).Format(time.RFC3339))
	}
	text := "expires at " + time.UnixMilli(t.Expires).Format(time.RFC3339)
	if t.Expires == t.LatestExpiry {
		text += ", the latest time that the server's pharos.auth.token.max-lifetime allows"
	}
	return text
}

// withLifetime adds --valid to params. Without the flag, the server chooses a lifetime within its limit.
func withLifetime(c *Call, params url.Values) url.Values {
	if c.flagGiven("valid") {
		params.Set("duration", Flag[time.Duration](c, "valid").String())
	}
	return params
}

func createToken(ctx context.Context, c *Call) error {
	scope, err := parsePermissions(c.Args[1:])
	if err != nil {
		return err
	}
	text, err := json.Marshal(scope)
	if err != nil {
		return err
	}
	params := url.Values{"name": {c.Args[0]}, "scope": {string(text)}, "admin": {strconv.FormatBool(Flag[bool](c, "admin"))}}
	t, err := client.Do[tokenView](ctx, c.Client, http.MethodPost, tokenPath, withLifetime(c, params))
	if err != nil {
		return err
	}
	if !c.flagGiven("valid") && !t.isRenewedByUse() { // the server could not grant the default
		c.Notef("The token %s.", t.describeExpiry())
	}
	printWarnings(c, t.Warnings)
	warnOfPermissionNames(ctx, c, scope...)
	c.Notef("token %q created", c.Args[0])
	return c.Print(t, func() error { return c.Printf("%s\n", Printable(t.Secret)) })
}

func extendToken(ctx context.Context, c *Call) error {
	params := url.Values{"name": {c.Args[0]}, "username": {Flag[string](c, "of")}}
	var warnings []string
	t, err := client.Do[tokenView](ctx, c.Client, http.MethodPut, tokenPath, withLifetime(c, params), client.Warnings(&warnings))
	if err != nil {
		return err
	}
	printWarnings(c, warnings)
	c.Notef("token %q now %s", t.Name, t.describeExpiry())
	return c.Print(t, func() error { return nil })
}

func revokeToken(ctx context.Context, c *Call) error {
	params := url.Values{"name": {c.Args[0]}, "username": {Flag[string](c, "of")}}
	var warnings []string
	_, err := client.Do[bool](ctx, c.Client, http.MethodDelete, tokenPath, params, client.Warnings(&warnings))
	printWarnings(c, warnings)
	return c.reportSuccess(err, "token %q revoked", c.Args[0])
}
