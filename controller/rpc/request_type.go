package rpc

import (
	"context"
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// Type describes a request type: its name, response type, access rule and handler. Use [Handle] to
// create one.
type Type struct {
	Name   string            // the request type name
	Answer string            // the response type name, also used for a RefusalError
	Module middleware.Module // the type is not served if this module is disabled
	Access middleware.Access // class Public requires no authentication
	Failed any               // extra response fields for a rejected request

	// inMemory marks a handler that normally runs on the goroutine that reads the connection. It
	// must call Detach on the call's stream before anything slow, unless it waits on its context.
	inMemory bool

	configs *config.Service // for limits.configs; nil unless the request names a config

	parse          func(body []byte) (Request, error)
	handler        func(context.Context, *Call, Request) (any, error)
	successLatency func() prometheus.Observer // latency histogram of successful requests
}

// Request is a decoded request body.
type Request interface {
	// head returns the fields common to all requests.
	head() *Head
	// check validates names and lengths against the Nacos limits.
	check(l *limits) error
	// resource returns the resource that the request accesses, for the permission check.
	resource() auth.Resource
}

// Head holds the fields common to all requests. Request structs embed it.
type Head struct {
	Headers   map[string]message.Text `json:"headers"`
	RequestID message.Text            `json:"requestId"`
}

func (h *Head) head() *Head           { return h }
func (*Head) check(*limits) error     { return nil }
func (*Head) resource() auth.Resource { return auth.Resource{} }

// limits holds the configurable limits for Request.check.
type limits struct {
	maxMetadata int // maximum metadata length per instance, in characters

	configs *config.Service // its stored names are exempt; may be nil
}

// Call holds the state of one request while it is handled.
type Call struct {
	Conn *Conn
	Type *Type
	User string // the authenticated user; "" if authentication is not required

	// Before and After are digests of the content before and after a write. The handler sets them
	// for the audit log.
	Before, After string

	transport *transport
	stream    *h2grpc.Stream
	list      *naming.Answer // the instance list in the response, if any
	payload   *message.Payload
	request   Request
	rate      rateCheck
}

// Header returns the value of a header, or "" if it is missing. The name is case-insensitive.
// Header checks the payload metadata first and then the request body, where some SDKs put headers.
func (c *Call) Header(name string) string {
	if v, ok := c.payload.Headers[name]; ok {
		return strings.Clone(v) // all headers share one string, which v would keep alive
	}
	for k, v := range c.payload.Headers {
		if strings.EqualFold(k, name) {
			return strings.Clone(v)
		}
	}
	for k, v := range c.request.head().Headers {
		if strings.EqualFold(k, name) {
			return string(v)
		}
	}
	return ""
}

// Handle returns a copy of t that uses the given handler, whose result becomes the response. On
// success the handler returns nil, a struct, a [Raw] or a [Done]. On failure the handler returns a
// [RefusalError], a [ThrownError] or any other error.
func Handle[R any, P interface {
	*R
	Request
}](t Type, handler func(context.Context, *Call, P) (any, error),
) Type {
	decode := newDecoder[R]()
	t.parse = func(body []byte) (Request, error) {
		r := new(R)
		return P(r), decode(body, r)
	}
	t.handler = func(ctx context.Context, c *Call, r Request) (any, error) {
		p, ok := r.(P)
		if !ok {
			return nil, errInvalidBody
		}
		return handler(ctx, c, p)
	}
	return t
}

// Check returns an error if t lacks an access rule, a name, a response type or a handler.
func (t *Type) Check() error {
	a := t.Access
	switch {
	case a.Class != middleware.Public && (a.Class == 0 || a.Action == 0 || a.Resource == ""):
		return fmt.Errorf("%s: %w", t.Name, middleware.ErrNoAccess)
	case t.Name == "", t.Answer == "", t.handler == nil, t.parse == nil:
		return fmt.Errorf("%s: missing response type or handler", t.Name)
	}
	return nil
}
