// Package middleware handles requests before and after their handlers. A middleware wraps
// a Handler; it sees the parsed parameters, and the value or the error that the handler
// returns.
package middleware

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/service/audit"
)

// Request is one HTTP request. It belongs to the goroutine that serves it and is reused
// afterwards: a handler must not keep it. Strings from Params may share memory with the
// request's body; clone those that are stored for long.
type Request struct {
	Gin     *gin.Context
	Route   *Route
	Params  Params
	Arrived time.Time

	// FromPeer is set if another node of the cluster has forwarded the request, which is
	// never forwarded again. Only the peer listener sets it.
	FromPeer bool

	// LongPoll is set by a handler that waits for a change, which does not make it slow.
	LongPoll bool

	// User is the authenticated caller, "" if no login is needed.
	User string

	// Before and After are digests of the content before and after a write, for the audit
	// log. The handler sets them.
	Before, After string

	reply   Raw      // of Reply
	scratch [96]byte // of Scratch
	body    metered  // the request's body while it is being served

	anonymous bool    // the caller has no credentials: see Route.WhoAmI
	access    *Access // the permission that the request needs, set by Authorize
	guard     *Guard  // set if the route is guarded now
	mode      Mode
	veiled    bool       // it has arrived at the port of a console that needs a login
	act       *audit.Act // see Acting
	looks     []look     // at secrets, for the audit log
	switched  Mode       // the setting that decides about its management
}

// Handler answers a request with a value or an error. It writes nothing: the dialect of
// the route does. A handler that has taken over the connection returns Answered.
type Handler func(*Request) (any, error)

// Middleware wraps a Handler. It runs once per route, at start.
type Middleware func(*Route, Handler) Handler

// Dialect writes an answer the way one API version does.
type Dialect func(q *Request, v any, err error)

// Answered is the value of a handler that has written its answer itself, or will write it
// later.
type Answered struct{}

// Raw is an answer that is sent as it is.
type Raw struct {
	Status      int      // 0 is 200
	ContentType []string // as a shared header value: see TextPlain
	Header      []Field  // others
	Body        []byte

	// An answer whose middle was rendered in advance has a Head before it and a Tail
	// after it, and may have the Content-Length of all three.
	Head, Tail []byte
	Length     []string
}

// Field is a header line with a shared value. The name is sent as it is written here.
type Field struct {
	Name  string
	Value []string
}

// ReadHeader asks for a read that sees all writes which were answered before it, on
// whichever node. Without it a node answers with what it has, which may be older if it is
// cut off or busy.
const ReadHeader = "Pharos-Read"

// Shared header values, for Raw and the dialects.
//
//nolint:gochecknoglobals // a table
var (
	TextPlain = []string{"text/plain;charset=UTF-8"}
	TextHTML  = []string{"text/html;charset=UTF-8"}
	JSON      = []string{"application/json"}
	JSONUTF8  = []string{"application/json;charset=UTF-8"}
)

// HTTP returns the request as net/http has it.
func (q *Request) HTTP() *http.Request { return q.Gin.Request }

// Context ends when the client leaves or the server stops.
func (q *Request) Context() context.Context { return q.Gin.Request.Context() }

// Header returns the first value of a request header, by its canonical name.
func (q *Request) Header(canonical string) string {
	if v := q.Gin.Request.Header[canonical]; len(v) > 0 {
		return v[0]
	}
	return ""
}

// ClientIP returns the address that the caller reports in a header, or else the socket's address.
// Any client can set these headers, so do not use it for access control.
func (q *Request) ClientIP() string {
	if v := q.Header("X-Forwarded-For"); v != "" {
		first, _, _ := strings.Cut(v, ",")
		return strings.TrimSpace(first)
	}
	if v := q.Header("X-Real-Ip"); v != "" {
		return v
	}
	return q.Address()
}

// Reply stores an answer in the request, which saves an allocation.
func (q *Request) Reply(r Raw) *Raw {
	q.reply = r
	return &q.reply
}

// Scratch returns an empty slice in the request's memory, for a part of its answer.
func (q *Request) Scratch() []byte { return q.scratch[:0] }

// Chain returns h inside all of the middlewares, the first one outermost.
func Chain(r *Route, h Handler, mw ...Middleware) Handler {
	for _, m := range slices.Backward(mw) {
		h = m(r, h)
	}
	return h
}

// begin resets a used Request for a new request. It keeps the memory of Params.
func (q *Request) begin(c *gin.Context) {
	*q = Request{Gin: c, Route: q.Route, Params: q.Params, Arrived: time.Now()}
}

// Serve returns the Gin handler of a route: it makes the Request, calls h, and writes the
// answer. observe, if not nil, is called after every answer that was written here.
func Serve(r *Route, h Handler, observe func(status int, since time.Time)) gin.HandlerFunc {
	pool := sync.Pool{New: func() any { return &Request{Route: r} }}
	return func(c *gin.Context) {
		q, _ := pool.Get().(*Request)
		q.begin(c)
		v, err := h(q)
		if _, ok := v.(Answered); !ok || err != nil {
			r.Dialect(q, v, err)
			if observe != nil {
				observe(c.Writer.Status(), q.Arrived)
			}
		}
		q.Gin, q.reply = nil, Raw{}
		q.Params.reset()
		pool.Put(q)
	}
}
