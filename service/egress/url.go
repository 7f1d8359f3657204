package egress

import (
	"errors"
	"net/url"
	"strings"
)

// HideURL returns the scheme and the host of a URL: any other part may be a token.
func HideURL(raw string) string {
	const hidden = "******"
	u, err := url.Parse(raw)
	if err != nil || u.User == nil && strings.Contains(raw, "@") { // a password with a slash reads as a host
		return hidden
	}
	origin := u.Scheme + "://" + u.Host
	if raw == origin {
		return raw
	}
	return origin + "/" + hidden
}

// WithoutURL returns the error of an HTTP client with its URL hidden.
func WithoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return &url.Error{Op: e.Op, URL: HideURL(e.URL), Err: e.Err}
	}
	return err
}
