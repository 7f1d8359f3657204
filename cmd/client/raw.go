package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// Raw calls an endpoint of any API version and returns the undecoded response body.
func Raw(ctx context.Context, c *Client, method, path string, params url.Values, header http.Header) ([]byte, error) {
	return c.do(ctx, &request{method: method, path: path, params: params, header: header})
}

// Request sends a request with the given query, header and body, and returns the response body.
// If the server responds with an error status, it returns both the body and an [*Error].
func Request(ctx context.Context, c *Client, method, path string, query url.Values, header http.Header, body []byte) ([]byte, error) {
	var failure []byte
	if body == nil {
		body = []byte{} // keeps the query out of the body
	}
	b, err := c.do(ctx, &request{method: method, path: path, params: query, header: header, body: body, errorBody: &failure})
	if _, responded := errors.AsType[*Error](err); responded {
		return failure, err
	}
	return b, err
}

// unescapeHeader decodes the percent-encoded value of a Pharos response header.
func unescapeHeader(value string) string {
	if text, err := url.PathUnescape(value); err == nil {
		return text
	}
	return value
}
