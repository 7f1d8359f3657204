package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// dryRunParam is an internal marker that routes a write to the dryRun function, and is not sent. It
// must differ from every real parameter.
const dryRunParam = ":dry-run"

// DryRunError is the result of a write with [Consent.DryRun]: the write is valid, and was not applied.
type DryRunError struct {
	Preview json.RawMessage // the server's description of what the write would do
}

// Error returns a message stating that nothing was written.
func (*DryRunError) Error() string { return "dry run: nothing was written" }

// dryRun sends a write to its dry-run endpoint. That endpoint has its own path, so a server
// without dry runs rejects the request instead of applying it.
func dryRun(ctx context.Context, c *Client, r request) error {
	r.params.Del(dryRunParam)
	c.maskSecrets(r.params)
	r.path += "/dry-run"
	r.idempotent = true
	preview, err := call[json.RawMessage](ctx, c, r)
	if err != nil {
		return err
	}
	return &DryRunError{preview}
}

// maskSecrets asks the server to mask the secrets in its response, which may end up in a log.
func (c *Client) maskSecrets(params url.Values) url.Values {
	if !c.opts.ShowSecrets {
		params.Set("masked", "always")
	}
	return params
}

// MaskKeys returns the words that mark a key in a config as secret on this server.
func (c *Client) MaskKeys(ctx context.Context) ([]string, error) {
	out, err := Do[struct{ MaskKeys []string }](ctx, c, http.MethodGet, extPath+"/capabilities", url.Values{})
	return out.MaskKeys, err
}
