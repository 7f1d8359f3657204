package egress

import (
	"errors"
	"net/url"
	"strings"
)

// HideURL masks everything in a URL except the scheme and host, because any other part may contain
// a token. It masks the whole URL if the host cannot be parsed reliably.
func HideURL(raw string) string {
	const hidden = "******"
	u, err := url.Parse(raw)
	if err != nil || (u.User == nil && strings.Contains(raw, "@")) { // a password that contains a slash is parsed as a host
		return hidden
	}
	origin := u.Scheme + "://" + u.Host
	if raw == origin {
		return raw
	}
	return origin + "/" + hidden
}

// WithoutURL returns the *url.Error in err's chain, with its URL masked by HideURL. If the chain
// has no such error, it returns err unchanged.
func WithoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return &url.Error{Op: e.Op, URL: HideURL(e.URL), Err: e.Err}
	}
	return err
}
