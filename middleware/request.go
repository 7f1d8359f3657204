package middleware

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/service/base/audit"
)

// Request is an HTTP request in progress. It belongs to the serving goroutine and is pooled, so a
// handler must not retain it. Strings from Params can alias the request body; clone them before
// storing them for long.
type Request struct {
	Gin     *gin.Context
	Route   *Route
	Params  Params
	Arrived time.Time

	// FromPeer indicates that another node forwarded the request, so it is never forwarded again.
	// It can be true only for requests on the peer port.
	FromPeer bool

	// LongPoll is set by a handler that waits for a change. It excludes the request from the slow
	// log, and its duration from the latency metrics.
	LongPoll bool

	// User is the authenticated user, or "" if the request was not authenticated.
	User string

	// Before and After are digests of the content before and after a write. The handler sets them
	// for the audit log.
	Before, After string

	rate    rateVerdict  // set by LimitRate
	reply   Raw          // storage for Reply
	scratch [96]byte     // storage for Scratch
	body    *meteredBody // nil unless the body is charged to the memory budget

	anonymous        bool           // a WhoAmI request without credentials, which is not audited
	relayed          bool           // passed to another node, which audits it
	checkedResource  bool           // the handler has checked the permission for a resource
	access           *Access        // the required permission; set by Authorize
	guard            *Guard         // nil if permissions are not checked for this request
	mode             Mode           // the effective mode: Observe or Enforce
	local            locality       // set by Guard.isLocal
	onGuardedConsole bool           // received on the console port while the console requires a login
	act              *audit.Act     // attributes the request's writes to the caller; set by Guard.Acting
	secretAccesses   []secretAccess // secrets in the response, for the audit log
	configuredMode   Mode           // the configured management mode, from which the effective mode is derived
}

// Handler serves a request by returning a value or an error, which the route's Dialect then writes.
// A handler that writes its own response, or hijacks the connection, returns Answered.
type Handler func(*Request) (any, error)

// Middleware wraps a Handler. It is called once per route at startup, and can return the handler
// unchanged if it does not apply to the route.
type Middleware func(*Route, Handler) Handler

// Dialect writes a handler's result in the response format of one API version.
type Dialect func(q *Request, v any, err error)

// Answered is returned by a handler that has written the response itself, or will write it later.
type Answered struct{}

// Raw is a response that is sent verbatim.
type Raw struct {
	Status      int      // 0 means 200
	ContentType []string // a shared header value, such as TextPlain
	Header      []Field  // additional headers
	Body        []byte

	// Head and Tail are written before and after a prerendered Body. Length, if set, is the
	// Content-Length of all three.
	Head, Tail []byte
	Length     []string
}

// Field is a response header. Name is not canonicalized, and Value can be shared between responses.
type Field struct {
	Name  string
	Value []string
}

// ReadHeader is the request header that asks for a linearizable read, which reflects all writes
// that any node acknowledged earlier. Without it, a node serves its local state, which can be stale
// if the node is partitioned or overloaded.
const ReadHeader = "Pharos-Read"

// Shared Content-Type values for Raw and the dialects. They must not be modified.
//
//nolint:gochecknoglobals // read-only table
var (
	TextPlain = []string{"text/plain;charset=UTF-8"}
	TextHTML  = []string{"text/html;charset=UTF-8"}
	JSON      = []string{"application/json"}
	JSONUTF8  = []string{"application/json;charset=UTF-8"}
)

// HTTP returns the underlying net/http request.
func (q *Request) HTTP() *http.Request { return q.Gin.Request }

// Context returns the request's context, which is canceled when the client disconnects or the
// server stops.
func (q *Request) Context() context.Context { return q.Gin.Request.Context() }

// Header returns the first value of a request header. The name must be in canonical form.
func (q *Request) Header(canonical string) string {
	if v := q.Gin.Request.Header[canonical]; len(v) > 0 {
		return v[0]
	}
	return ""
}

// ClientIP returns the address that the caller reports in a header, or else the socket's address.
// Any client can set these headers, so do not use it for access control.
func (q *Request) ClientIP() string {
	if ip, ok := q.forwardedFor(); ok {
		return strings.Clone(ip)
	}
	return q.unforwardedIP()
}

// reportedIP is like ClientIP, but the result shares memory with the request.
func (q *Request) reportedIP() string {
	if ip, ok := q.forwardedFor(); ok {
		return ip
	}
	return q.unforwardedIP()
}

// forwardedFor returns the first address in the X-Forwarded-For header, and whether q has that header.
func (q *Request) forwardedFor() (ip string, ok bool) {
	v := q.Header("X-Forwarded-For")
	first, _, _ := strings.Cut(v, ",")
	return strings.TrimSpace(first), v != ""
}

// unforwardedIP returns the client address of a request without an X-Forwarded-For header.
func (q *Request) unforwardedIP() string {
	if v := q.Header("X-Real-Ip"); v != "" {
		return v
	}
	return q.Address()
}

// Reply stores r in the request and returns a pointer to it, which saves an allocation.
func (q *Request) Reply(r Raw) *Raw {
	q.reply = r
	return &q.reply
}

// Scratch returns an empty slice backed by a small buffer in the request, for building part of the
// response without an allocation.
func (q *Request) Scratch() []byte { return q.scratch[:0] }

// Chain wraps h in the given middlewares. The first middleware is the outermost.
func Chain(r *Route, h Handler, mw ...Middleware) Handler {
	for _, m := range slices.Backward(mw) {
		h = m(r, h)
	}
	return h
}

// reset prepares a pooled Request for reuse. It retains the capacity of Params.
func (q *Request) reset(c *gin.Context) {
	*q = Request{Gin: c, Route: q.Route, Params: q.Params, Arrived: time.Now()}
}

// Serve returns the Gin handler for a route. The handler calls h with a pooled Request, and writes
// the result with the route's Dialect. If observe is not nil, it is called after each response that
// the Dialect writes.
func Serve(r *Route, h Handler, observe func(status int, since time.Time)) gin.HandlerFunc {
	pool := sync.Pool{New: func() any { return &Request{Route: r} }}
	return func(c *gin.Context) {
		q, _ := pool.Get().(*Request)
		q.reset(c)
		defer func() { // also if the Dialect panics
			q.ReleaseBody()
			q.Gin, q.reply = nil, Raw{}
			pool.Put(q)
		}()
		v, err := h(q)
		if _, ok := v.(Answered); !ok || err != nil {
			r.Dialect(q, v, err)
			if observe != nil && q.LongPoll {
				observe(c.Writer.Status(), time.Now())
			} else if observe != nil {
				observe(c.Writer.Status(), q.Arrived)
			}
		}
	}
}
