package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/operations/replication"
)

// apiClient sends requests using the API version that the server supports.
type apiClient struct {
	c        *client.Client
	v3       bool // false means v1
	isRNacos bool // r-nacos, which implements a subset of v1
	isPharos bool
}

// byVersion returns v1 or v3, depending on the server's API version.
func (a *apiClient) byVersion(v1, v3 string) string {
	if a.v3 {
		return v3
	}
	return v1
}

func (a *apiClient) call(ctx context.Context, method, path string, p url.Values, h http.Header) ([]byte, error) {
	b, err := client.Raw(ctx, a.c, method, path, p, h)
	return b, classifyError(err)
}

// classifyError truncates long messages, and wraps the error with replication.ErrDown if the server is
// unreachable or unavailable.
func classifyError(err error) error {
	const maxMessageLen = 300 // Nacos responses include stack traces
	e, responded := errors.AsType[*client.Error](err)
	if responded && len(e.Msg) > maxMessageLen {
		err = &client.Error{Status: e.Status, Code: e.Code, Msg: strings.ToValidUTF8(e.Msg[:maxMessageLen], "")}
	}
	if err != nil && (!responded || errors.Is(err, client.ErrUnavailable)) {
		return fmt.Errorf("%w: %w", replication.ErrDown, err)
	}
	return err
}

func isNoEndpoint(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && (e.Status == http.StatusNotFound || e.Status == http.StatusGone || e.Status == http.StatusNotImplemented)
}

// isNotFound reports whether the server itself, rather than a proxy, reported a missing resource.
// For services and clusters, Nacos indicates this only in the message.
func isNotFound(err error) bool {
	const noResource, noService = 20004, 21008
	e, ok := errors.AsType[*client.Error](err)
	return ok && (e.Code == noResource || e.Code == noService || strings.Contains(e.Msg, " is not found!"))
}

// unwrapEnvelope returns the data field of a {code, message, data} response, or a *client.Error if
// the code is not a success code. It returns any other response unchanged.
func unwrapEnvelope(b []byte) ([]byte, error) {
	var e struct {
		Code    *int
		Message string
		Data    json.RawMessage
	}
	_ = json.Unmarshal(b, &e)
	if e.Code == nil { // arrays and plain text have no envelope
		return b, nil
	}
	if *e.Code != 0 && *e.Code != http.StatusOK {
		return nil, &client.Error{Status: http.StatusOK, Code: *e.Code, Msg: e.Message}
	}
	return e.Data, nil
}

var errEmptyResponse = errors.New("empty response")

func get[T any](ctx context.Context, a *apiClient, path string, p url.Values) (T, error) {
	return fetch[T](ctx, a, http.MethodGet, path, p)
}

// fetch sends a request and decodes its response.
func fetch[T any](ctx context.Context, a *apiClient, method, path string, p url.Values) (out T, _ error) {
	b, err := a.call(ctx, method, path, p, nil)
	if err != nil || len(b) == 0 {
		return out, cmp.Or(err, errEmptyResponse)
	}
	if b, err = unwrapEnvelope(b); err != nil {
		return out, err
	}
	if err := json.Unmarshal(b, &out); err != nil {
		return out, fmt.Errorf("invalid response from %s: %w", path, err)
	}
	return out, nil
}

// write sends a request and requires "true" or "ok" in the response, because Nacos rejects some
// writes with status 200.
func (a *apiClient) write(ctx context.Context, method, path string, p url.Values, h http.Header) error {
	b, err := a.call(ctx, method, path, p, h)
	if err == nil {
		b, err = unwrapEnvelope(b)
	}
	if text := strings.Trim(string(b), "\"\n"); err == nil && text != "true" && text != "ok" {
		return fmt.Errorf("server did not confirm the write (%s %s)", method, path)
	}
	return err
}

type page[T any] struct {
	TotalCount *int
	PageItems  []T
}

// listAll fetches every page of a list. It starts over if the total count changes between pages or
// a page is unexpectedly empty, and fails after three attempts.
func listAll[T any](ctx context.Context, a *apiClient, path string, p url.Values) ([]T, error) {
	const size, attempts = 500, 3
	var all []T
	p.Set("pageSize", strconv.Itoa(size))
	var total, failed int
	for pageNo := 1; failed < attempts; pageNo++ {
		p.Set("pageNo", strconv.Itoa(pageNo))
		got, err := get[page[T]](ctx, a, path, p)
		if err != nil || got.TotalCount == nil {
			return nil, cmp.Or(err, fmt.Errorf("response from %s is not a list", path))
		}
		if pageNo == 1 {
			all = nil
			total = *got.TotalCount
		}
		all = append(all, got.PageItems...)
		if total == *got.TotalCount && len(all) >= total {
			return all, nil
		}
		if total != *got.TotalCount || len(got.PageItems) == 0 {
			failed++
			pageNo = 0 // the next iteration starts over at page 1
		}
	}
	return nil, fmt.Errorf("list from %s is incomplete or kept changing while it was being read", path)
}

func setParams(p url.Values, fields map[string]string) url.Values {
	for name, v := range fields {
		p.Set(name, v)
	}
	return p
}
