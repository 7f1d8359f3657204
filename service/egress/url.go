package egress

import (
	"errors"
	"net/url"
	"strings"
)

// HideURL masks everything in a URL except the scheme and host, because any other part may contain
// a token.
func HideURL(raw string) string {
	const hidden = "******"
	u, err := url.Parse(raw)
	if err != nil || u.User == nil && strings.Contains(raw, "@") { // a password that contains a slash is parsed as a host
		return hidden
	}
	origin := u.Scheme + "://" + u.Host
	if raw == origin {
		return raw
	}
	return origin + "/" + hidden
}

// WithoutURL masks the URL in an HTTP client error with HideURL. It returns other errors unchanged.
func WithoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return &url.Error{Op: e.Op, URL: HideURL(e.URL), Err: e.Err}
	}
	return err
}
