package middleware

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service"
)

// unmeteredBytes is the size of the largest body that is not charged to the memory budget.
// Heartbeats, registrations and logins fit in it.
const unmeteredBytes = 4 << 10

// errBodyBudgetExhausted rejects a body that has waited for memory until its timeout.
var errBodyBudgetExhausted = service.Errorf(service.TooMany, "the server is receiving too many large requests; try again shortly")

// BodyLimits bounds the bodies of HTTP requests.
type BodyLimits struct {
	MaxForm   int64         // bytes in a form, unless the route sets a higher limit
	MaxUpload int64         // bytes in a multipart form
	Timeout   time.Duration // limits the wait for memory, and then the time to receive the body
	Dir       string        // the directory for large uploads

	Memory *conn.Memory // the node's budget; if nil, the bodies get a budget of their own
	Guard  *Guard       // selects the caller's share of Memory; if nil, all callers are trusted
}

// Parse returns the middleware of [BodyLimits.Parse], with a memory budget of its own.
func Parse(maxBody, maxUpload int64, bodyTimeout time.Duration, dir string) Middleware {
	return BodyLimits{MaxForm: maxBody, MaxUpload: maxUpload, Timeout: bodyTimeout, Dir: dir}.Parse()
}

// Parse returns the middleware that fills Request.Params. A large body waits for room in the memory
// budget, and fails with service.TooMany if it gets none in time.
func (l BodyLimits) Parse() Middleware {
	if l.Memory == nil {
		l.Memory = conn.NewMemory(0, l.MaxUpload)
	}
	return func(route *Route, next Handler) Handler {
		limits, dropRepeats := l, strings.HasPrefix(route.Path, "/v1/ns/")
		limits.MaxForm = max(l.MaxForm, route.MaxBody)
		return func(q *Request) (any, error) {
			r := q.Gin.Request
			q.Params.dropRepeats = dropRepeats
			if err := q.Params.parseEncoded(r.URL.RawQuery); err != nil {
				return nil, err
			}
			if r.Body == nil || r.Body == http.NoBody {
				return next(q)
			}
			// The forwarding node has charged a peer's request. Two nodes must not wait for each other.
			if (r.ContentLength < 0 || r.ContentLength > unmeteredBytes) && !q.FromPeer {
				defer meterBody(q, &limits)()
			}
			if err := q.Params.parseBody(q, &limits); err != nil {
				return nil, q.body.explain(err)
			}
			q.body.watch(false)
			return next(q)
		}
	}
}

// LeaveBacklog is the middleware that exempts an authorized request from eviction by newer
// requests. It must run after Authorize.
func LeaveBacklog(r *Route, next Handler) Handler {
	if r.Access.Class == Public {
		return next
	}
	return func(q *Request) (any, error) {
		conn.ReleaseHeaders(q.Context())
		if q.body != nil {
			q.body.hold.Release()
		}
		return next(q)
	}
}

// ReleaseBody drops the request's parameters and returns its body's memory to the budget. Call it
// before a long wait.
func (q *Request) ReleaseBody() {
	q.Params.reset()
	if b := q.body; b != nil {
		b.hold.Release()
		b.disk.Release()
		b.memory.Release()
		q.body = nil
	}
}

// meteredBody is a request body that is charged to the memory budget. Its start is charged to the
// backlog, so that a Content-Length alone reserves nothing. The rest is not read until the whole
// body has been reserved. It is not safe for concurrent use.
type meteredBody struct {
	io.ReadCloser

	request *Request
	limits  *BodyLimits
	trusted bool
	unread  int    // bytes that may still be read without a reservation
	start   []byte // what an anonymous caller has sent so far, which may contain a token
	err     error  // set if the reservation failed

	hold         *conn.Hold
	disk, memory *conn.Claim
}

// meterBody wraps q's body, and returns the function to call when the handler has returned.
func meterBody(q *Request, l *BodyLimits) (unwrap func()) {
	r := q.Gin.Request
	b := &meteredBody{ReadCloser: r.Body, request: q, limits: l, trusted: l.Guard.trusts(q), unread: maxPreallocBytes}
	switch {
	case r.ContentLength >= 0 && r.ContentLength <= maxPreallocBytes:
		b.unread = int(r.ContentLength) + 1 // never reached
	case b.trusted && r.ContentLength > 0:
		b.unread = unmeteredBytes
	case !b.trusted && isForm(q.Header("Content-Type")):
		b.start = []byte{}
	}
	b.enterBacklog(b.unread, b.disconnector())
	q.body, r.Body = b, b
	return func() {
		r.Body = b.ReadCloser
		q.body.watch(true) // The client may not read the response.
	}
}

// disconnector returns a function that closes the connection, and is safe to call at any time.
func (b *meteredBody) disconnector() func() {
	ctx := b.request.Context()
	return func() { conn.Disconnect(ctx) }
}

// enterBacklog replaces the request's hold by one for n bytes of its body.
func (b *meteredBody) enterBacklog(n int, evict func()) {
	if b.trusted {
		conn.ReleaseHeaders(b.request.Context())
	}
	if r := b.request.HTTP(); r.ProtoMajor > 1 && (r.ContentLength < 0 || r.ContentLength > maxPreallocBytes) {
		n += conn.HTTP2Window
	}
	b.hold.Release()
	b.hold = b.limits.Memory.Share(b.trusted).Backlog.Open(evict)
	b.hold.Set(int64(n))
}

// Read implements io.Reader.
func (b *meteredBody) Read(p []byte) (n int, err error) {
	if b.unread == 0 && b.memory == nil && b.err == nil && b.reserve() != nil {
		b.err = errBodyBudgetExhausted
	}
	switch {
	case b.err != nil:
		return 0, b.err
	case b.memory == nil:
		n, err = b.ReadCloser.Read(p[:min(len(p), b.unread)])
		b.unread -= n
		if b.start != nil {
			b.start = append(b.start, p[:n]...)
		}
	default:
		if n, err = b.ReadCloser.Read(p); err != nil {
			b.watch(false)
		}
		b.disk.Progress(n)
		b.memory.Progress(n)
	}
	return n, err
}

// reserve waits until the budget has room for the whole body, and then restarts the read deadline.
func (b *meteredBody) reserve() (err error) {
	q, l, held := b.request, b.limits, maxPreallocBytes
	size := q.Gin.Request.ContentLength
	if size < 0 {
		size = max(l.MaxForm, l.MaxUpload)
	} else if b.trusted {
		held = unmeteredBytes
	}
	if b.start != nil {
		partial := Request{Gin: q.Gin, Route: q.Route}
		b.trusted, b.start = partial.Params.parseEncoded(string(b.start)) == nil && l.Guard.trusts(&partial), nil
	}
	ctx, cancel := context.WithCancel(q.Context())
	defer cancel()
	b.enterBacklog(held, cancel)
	share, inMemory := l.Memory.Share(b.trusted), l.MaxForm
	if isMultipart(q.Header("Content-Type")) {
		inMemory += maxInMemoryFiles
		if b.disk, err = share.Uploads.Open(b.disconnector()).Await(ctx, min(size, l.MaxUpload), l.Timeout); err != nil {
			return err
		}
	}
	if b.memory, err = share.Requests.Open(b.disconnector()).Await(ctx, min(size, inMemory), l.Timeout); err != nil {
		return err
	}
	b.hold.Release()
	b.watch(true)
	setBodyDeadline(q, l)
	return nil
}

// watch sets whether the request is waiting for its client. b may be nil.
func (b *meteredBody) watch(on bool) {
	if b != nil {
		b.disk.Watch(on)
		b.memory.Watch(on)
	}
}

// explain replaces a parser's error if the budget has caused it. b may be nil.
func (b *meteredBody) explain(err error) error {
	if b != nil && b.err != nil {
		return b.err
	}
	return err
}

// trusts reports whether q needs no login, or has a valid token or session. It only selects a share
// of the memory budget, and does not check passwords, which is slow. g may be nil.
func (g *Guard) trusts(q *Request) bool {
	if g == nil {
		return true
	}
	if a := &q.Route.Access; a.Class != Public && g.effectiveMode(g.configuredMode(q.Route), a) != Enforce {
		return true
	}
	if q.acceptsSession() {
		if _, err := g.Session(q); err == nil {
			return true
		}
	}
	return g.hasServerIdentity(q.HTTP().Header.Get) || g.hasValidToken(func(name string) string {
		return paramOrHeader(q, name, http.CanonicalHeaderKey(name))
	})
}
