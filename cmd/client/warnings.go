package client

import (
	"context"
	"net/http"
	"net/url"
)

// DoWithWarnings is like Do, and also returns the server's warnings about the request.
func DoWithWarnings[T any](ctx context.Context, c *Client, method, path string, params url.Values) (out T, warnings []string, err error) {
	var header http.Header
	out, err = call[T](ctx, c, request{method: method, path: path, params: params, header: http.Header{"X-Console": {"1"}}, responseHeader: &header})
	for _, w := range header.Values("Pharos-Warning") {
		warnings = append(warnings, unescapeHeader(w))
	}
	return out, warnings, err
}
