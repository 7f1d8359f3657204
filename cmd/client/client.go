// Package client is a Go client for the Pharos v3 HTTP API and for the v1 endpoints that
// applications use (see [SDK]). The command line, the agent and the tests use it. Responses
// use the types of the service packages. This package declares a type only if the service has none,
// if Nacos also sends the response, or if the command line prints different fields.
//
// Create a [Client] with [New]. Error responses are returned as an [*Error], which errors.Is
// matches against [ErrNotFound], [ErrConflict], [ErrDenied] and [ErrUnavailable]. Use [Do] for an
// endpoint that has no method.
package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Options configures the server address and credentials of a Client.
type Options struct {
	Server   string // base URL, such as http://127.0.0.1:8848/nacos
	User     string // if empty, the client does not log in
	Password string
	Token    string       // existing access token; used if User is empty
	Program  string       // optional login User-Agent, shown by the doctor
	LoginV1  bool         // use the v1 login endpoint, as required before Nacos 3
	HTTP     *http.Client // if nil, a client with the default Timeout is used

	// JobHTTP, if not nil, replaces HTTP for long jobs such as imports. It should time out only on silence.
	JobHTTP *http.Client

	ShowSecrets bool // previews and change requests include the secrets that the user may see

	// LoginPause is how long a login result is reused, so that an application that retries denied
	// requests does not make the server hash its password each time.
	LoginPause time.Duration

	// Fallbacks is a comma-separated list of the URLs of other nodes in the same cluster as Server.
	// The client uses the first node in the list that is ready, starting with Server, and switches
	// to the next one if that node fails. It never repeats a write that the failed node may have
	// received.
	Fallbacks string

	// ErrorKeys requests an [Error.Key] for rejected writes of configs, change requests, rules,
	// rollouts and zone files. The endpoints of the console always return a key.
	ErrorKeys bool
}

// Timeout is the request timeout when Options.HTTP is nil.
const Timeout = 30 * time.Second

// Client sends requests to one server or cluster. It is safe for concurrent use.
type Client struct {
	opts Options
	http *http.Client

	cluster *cluster

	mu        sync.Mutex    // guards the following fields
	pending   *pendingLogin // nil unless a login is in progress
	token     string
	expires   time.Time
	lastLogin time.Time // when the server last accepted or denied a login
	loginErr  error     // error of that login; nil if it was accepted
}

// New returns a client. It does not connect.
func New(o Options) (*Client, error) {
	c := &Client{opts: o, http: o.HTTP, cluster: new(cluster)}
	for _, node := range append([]string{o.Server}, strings.FieldsFunc(o.Fallbacks, func(r rune) bool { return r == ',' })...) {
		u, err := url.Parse(node)
		if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return nil, fmt.Errorf("server must be a URL such as http://127.0.0.1:8848/nacos, not %q", node)
		}
		c.cluster.nodes = append(c.cluster.nodes, strings.TrimRight(node, "/"))
	}
	if c.http == nil {
		c.http = &http.Client{Timeout: Timeout}
	}
	return c, nil
}

// Error categories that callers can test for with errors.Is.
var (
	ErrNotFound    = errors.New("not found")
	ErrConflict    = errors.New("modified by another user")
	ErrDenied      = errors.New("permission denied")
	ErrUnavailable = errors.New("unavailable")
)

// Error is an error response from the server.
type Error struct {
	Status int    // HTTP status code
	Code   int    // Nacos error code, or 0
	Msg    string // the server's error message
	Key    string // error identifier; set by Pharos-only endpoints, and with Options.ErrorKeys
	Denial Denial // why the server denied the caller; set by all endpoints, and empty for other causes

	params map[string]any // parameters of Key
}

// Param returns a parameter of the error's Key, or "" if the error has no such parameter.
func (e *Error) Param(name string) string {
	if e.params[name] == nil {
		return ""
	}
	return fmt.Sprint(e.params[name])
}

// Error returns the server's message, or the HTTP status if there is no message.
func (e *Error) Error() string {
	switch {
	case e.Msg != "":
		return e.Msg
	case e.Status == http.StatusRequestEntityTooLarge: // the server's own rejection has a message
		return "a proxy rejected the request as too large (HTTP status 413); raise its limit, such as client_max_body_size in nginx"
	}
	return "server responded with HTTP status " + strconv.Itoa(e.Status)
}

// Unwrap returns the sentinel error that matches the status or code, or nil.
func (e *Error) Unwrap() error {
	const conflict, serviceExists, noService, noNamespace, namespaceExists = 20005, 21007, 21008, 22001, 22002
	switch {
	case e.Status == http.StatusNotFound, e.Code == noService, e.Code == noNamespace:
		return ErrNotFound
	case e.Status == http.StatusConflict, e.Code == conflict, e.Code == serviceExists, e.Code == namespaceExists:
		return ErrConflict
	case e.Status == http.StatusUnauthorized, e.Status == http.StatusForbidden:
		return ErrDenied
	case e.Status == http.StatusTooManyRequests, e.Status >= http.StatusBadGateway:
		return ErrUnavailable
	}
	return nil
}

// maxResponseBytes limits a response body. The largest responses are config lists that include
// content.
const maxResponseBytes = 256 << 20

// request describes one API request.
type request struct {
	method, path string
	params       url.Values
	header       http.Header
	body         []byte    // if not nil, params go into the query
	output       io.Writer // if not nil, receives the body of a successful response
	isJob        bool      // the server may send progress lines before the result

	responseHeader *http.Header // if not nil, receives the response header
	warnings       *[]string    // if not nil, receives the server's warnings
	errorBody      *[]byte      // if not nil, it receives the body of an error response

	wait time.Duration // how long the server may hold the request; extends the client's timeout

	idempotent bool // safe to retry even if the method is not GET
	streamed   bool // output was written, so the request cannot be retried
}

// Do calls an endpoint, such as "/v3/admin/core/state", and decodes the response's data field into
// a T. Use it for endpoints that have no dedicated method.
func Do[T any](ctx context.Context, c *Client, method, path string, params url.Values, options ...Option) (T, error) {
	r := request{method: method, path: path, params: params}
	for _, option := range options {
		option(&r)
	}
	return call[T](ctx, c, r)
}

// Option modifies a request of [Do].
type Option func(*request)

// Warnings requests the server's warnings about the request, and stores them in *list.
func Warnings(list *[]string) Option {
	return func(r *request) { r.header, r.warnings = http.Header{"X-Console": {"1"}}, list }
}

// Job marks a request as a long job, which reports its progress instead of timing out; see [WithProgress].
func Job() Option { return asJob }

// Download returns the response body of an endpoint that serves a file.
func (c *Client) Download(ctx context.Context, path string, params url.Values) ([]byte, error) {
	return c.do(ctx, &request{method: http.MethodGet, path: path, params: params})
}

// extPath is the path prefix of the Pharos-only endpoints.
const extPath = "/v3/console/ext"

// responseEnvelope is the JSON wrapper of every v3 API response.
type responseEnvelope struct {
	Code    int             `json:"code"`
	Message string          `json:"message"`
	Data    json.RawMessage `json:"data"`
	Error   any             `json:"error"` // an object with a key, or Spring's error string
}

// write sends a request and discards the response data.
func (c *Client) write(ctx context.Context, method, path string, params url.Values) error {
	_, err := Do[any](ctx, c, method, path, params)
	return err
}

// noResponseError reports a request that got no response. Its message omits the path and query.
type noResponseError struct {
	host  string
	cause *url.Error
}

func (e noResponseError) Error() string {
	return "no response from " + e.host + ": " + e.cause.Err.Error()
}
func (e noResponseError) Unwrap() error { return e.cause }

// hasErrorKeys reports whether Options.ErrorKeys applies to a path. Other endpoints are left out
// because requesting a key also changes some of their HTTP statuses.
func hasErrorKeys(path string) bool {
	return strings.HasPrefix(path, configPath) || strings.HasPrefix(path, changeRequestPath) || strings.HasPrefix(path, "/v3/admin/governance/") ||
		path == zoneImportPath
}

// call sends a request and decodes the response's data field into a T. A write that Consent marks
// as a dry run or a change request goes to that variant of its endpoint, and returns a *DryRunError
// or *ProposedError on success.
func call[T any](ctx context.Context, c *Client, r request) (out T, err error) {
	if r.params.Has(dryRunParam) {
		return out, dryRun(ctx, c, r)
	}
	if r.params.Has(proposeParam) {
		return out, submitChangeRequest(ctx, c, r)
	}
	if c.opts.ErrorKeys && r.method != http.MethodGet && hasErrorKeys(r.path) {
		header := http.Header{"X-Console": {"1"}}
		maps.Copy(header, r.header)
		r.header = header
	}
	body, err := c.do(ctx, &r)
	if err != nil {
		return out, err
	}
	var envelope responseEnvelope
	if err := json.Unmarshal(body, &envelope); err != nil {
		return out, fmt.Errorf("%s %s: the response is not in the v3 API format: %w", r.method, r.path, err)
	}
	if envelope.Code != 0 && envelope.Code != http.StatusOK {
		return out, &Error{Status: http.StatusOK, Code: envelope.Code, Msg: errorMessage(envelope.Data, envelope.Message)}
	}
	if err := json.Unmarshal(envelope.Data, &out); err != nil {
		return out, fmt.Errorf("%s %s: invalid response data: %w", r.method, r.path, err)
	}
	return out, nil
}

// do sends an authenticated request. If Options.User is set and the response is 401 or 403, do
// renews the token and retries once.
func (c *Client) do(ctx context.Context, r *request) ([]byte, error) {
	for renew := false; ; renew = true {
		token, err := c.ensureToken(ctx, renew)
		if err != nil {
			return nil, err
		}
		body, err := c.send(ctx, r, token)
		e, ok := errors.AsType[*Error](err)
		if !ok || renew || c.opts.User == "" || (e.Status != http.StatusForbidden && e.Status != http.StatusUnauthorized) {
			return body, err
		}
	}
}

// httpClientFor returns the HTTP client for r, with its timeout extended by r.wait.
func (c *Client) httpClientFor(r *request) *http.Client {
	if r.isJob && c.opts.JobHTTP != nil {
		return c.opts.JobHTTP
	}
	if r.wait <= 0 || c.http.Timeout == 0 {
		return c.http
	}
	extended := *c.http
	extended.Timeout += r.wait
	return &extended
}

func (r *request) setHeaders(h http.Header, token string) {
	maps.Copy(h, r.header)
	h.Set("Pharos-Command-Line", "1") // the server does not list a caller that shows its denials itself
	if strings.HasPrefix(r.path, extPath) {
		h.Set("X-Console", "1")
	}
	if r.isJob {
		h.Set("Pharos-Progress", "1")
	}
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
}

// sendTo sends a request to one node.
func (c *Client) sendTo(ctx context.Context, node string, r *request, token string) (_ []byte, err error) {
	target, body := node+r.path, io.Reader(http.NoBody)
	if r.body != nil {
		body = bytes.NewReader(r.body)
	}
	form := r.body == nil && (r.method == http.MethodPost || r.method == http.MethodPut)
	if form {
		body = strings.NewReader(r.params.Encode())
	} else if len(r.params) > 0 {
		target += "?" + r.params.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target, body)
	if err != nil {
		return nil, err
	}
	r.setHeaders(req.Header, token)
	if form {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	resp, err := c.httpClientFor(r).Do(req)
	if e, ok := errors.AsType[*url.Error](err); ok {
		return nil, noResponseError{req.URL.Host, e}
	} else if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, resp.Body.Close()) }()
	if r.responseHeader != nil {
		*r.responseHeader = resp.Header
	}
	if r.warnings != nil {
		*r.warnings = nil // a retry replaces the warnings of the earlier attempt
		for _, w := range resp.Header.Values("Pharos-Warning") {
			*r.warnings = append(*r.warnings, unescapeHeader(w))
		}
	}
	if r.output != nil && resp.StatusCode == http.StatusOK {
		r.streamed = true
		_, err = io.Copy(r.output, resp.Body)
		return nil, err
	}
	b, err := r.readBody(ctx, resp)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < http.StatusBadRequest {
		return b, nil
	}
	if r.errorBody != nil {
		*r.errorBody = b
	}
	return nil, parseErrorResponse(resp, b)
}

func parseErrorResponse(resp *http.Response, b []byte) *Error {
	e := &Error{Status: resp.StatusCode}
	var envelope responseEnvelope
	if json.Unmarshal(b, &envelope) == nil {
		e.Code, e.Msg = envelope.Code, errorMessage(envelope.Data, envelope.Message)
		details, _ := envelope.Error.(map[string]any)
		e.Key, _ = details["key"].(string)
		if params, ok := details["params"].(map[string]any); ok {
			e.params = params
		}
	} else if !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") { // ignore HTML error pages from proxies
		e.Msg = strings.TrimSpace(string(b))
	}
	var missing string
	e.Denial, missing = denialOf(resp, e.Msg)
	if !strings.Contains(e.Msg, missing) { // Nacos endpoints name the missing permission only in a header
		e.Msg += " " + missing
	}
	return e
}

// errorMessage returns data if it is a non-empty JSON string, and message otherwise. Nacos puts the
// reason in either field.
func errorMessage(data json.RawMessage, message string) string {
	var s string
	if json.Unmarshal(data, &s) == nil && s != "" {
		return s
	}
	return message
}

// page is one page of a paginated list.
type page[T any] struct {
	Pages int `json:"pagesAvailable"`
	Items []T `json:"pageItems"`
}

// pageSize is the largest page size that the API allows.
const pageSize = 500

// listAll fetches every page of a list and returns the items.
func listAll[T any](ctx context.Context, c *Client, path string, params url.Values) ([]T, error) {
	out := []T{}
	for no := 1; ; no++ {
		params.Set("pageNo", strconv.Itoa(no))
		params.Set("pageSize", strconv.Itoa(pageSize))
		p, err := call[page[T]](ctx, c, request{method: http.MethodGet, path: path, params: params})
		if err != nil {
			return nil, err
		}
		out = append(out, p.Items...)
		if no >= p.Pages || len(p.Items) == 0 {
			return out, nil
		}
	}
}
