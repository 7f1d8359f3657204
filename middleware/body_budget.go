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
var errBodyBudgetExhausted = service.Errorf(service.TooMany, "the server is receiving too many large requests; try again shortly").Because("busy")

// BodyLimits bounds the bodies of HTTP requests.
type BodyLimits struct {
	MaxForm   int64         // bytes in a form, unless the route sets a higher limit
	MaxUpload int64         // bytes in a multipart form
	Timeout   time.Duration // limits the wait for memory, and then the time to receive the body
	Dir       string        // the directory for large uploads

	Memory *conn.Memory // the node's budget; if nil, the bodies get a budget of their own
	Guard  *Guard       // selects the caller's share of Memory; if nil, all callers are trusted
}

// Parse returns the middleware that fills Request.Params. A large body waits for room in the memory
// budget, and fails with service.TooMany if it gets none in time.
func (l BodyLimits) Parse() Middleware {
	if l.Memory == nil {
		l.Memory = conn.NewMemory(0, l.MaxUpload)
	}
	return func(route *Route, next Handler) Handler {
		dropRepeats := route.Login || strings.HasPrefix(route.Path, "/v1/ns/")
		limits := l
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
			// A forwarded request is not metered: the forwarding node has already charged it to its own budget,
			// and two nodes must not wait for each other's memory.
			mayBeLarge := r.ContentLength < 0 || r.ContentLength > unmeteredBytes
			if mayBeLarge && !q.FromPeer {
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

// meteredBody is a request body that is charged to the memory budget. It is read in two phases, so that a
// Content-Length alone reserves nothing:
//
//  1. The first bytes are charged to the backlog, from which newer requests can evict this request.
//  2. The rest is not read until reserve has obtained room for the whole body.
//
// A meteredBody is not safe for concurrent use.
type meteredBody struct {
	io.ReadCloser

	request *Request
	limits  *BodyLimits
	trusted bool   // selects the share of the budget; see Guard.trusts
	unread  int    // bytes that may still be read without a reservation
	start   []byte // the first bytes of an untrusted caller's form, which may contain a token; otherwise nil
	err     error  // set if the reservation failed

	hold         *conn.Hold  // the charge to the backlog
	disk, memory *conn.Claim // the reservations; nil until reserve obtains them, and only uploads use disk
}

// meterBody wraps q's body, and returns the function to call when the handler has returned.
func meterBody(q *Request, l *BodyLimits) (unwrap func()) {
	r := q.Gin.Request
	b := &meteredBody{ReadCloser: r.Body, request: q, limits: l, trusted: l.Guard.trusts(q), unread: maxPreallocBytes}
	switch {
	case r.ContentLength >= 0 && r.ContentLength <= maxPreallocBytes:
		b.unread = int(r.ContentLength) + 1 // unread never reaches 0, so this body needs no reservation
	case b.trusted && r.ContentLength > 0:
		b.unread = unmeteredBytes
	case !b.trusted && isForm(q.Header("Content-Type")):
		b.start = []byte{} // non-nil, so that Read collects the first bytes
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

// enterBacklog charges n bytes of the body to the backlog, replacing the previous charge. The backlog calls evict
// to make room for newer requests.
func (b *meteredBody) enterBacklog(n int, evict func()) {
	if b.trusted {
		conn.ReleaseHeaders(b.request.Context())
	}
	if r := b.request.HTTP(); r.ProtoMajor > 1 && (r.ContentLength < 0 || r.ContentLength > maxPreallocBytes) {
		n += conn.HTTP2Window // An HTTP/2 client can send this much more before it is read.
	}
	b.hold.Release()
	b.hold = b.limits.Memory.Share(b.trusted).Backlog.Open(evict)
	b.hold.Set(int64(n))
}

// Read implements io.Reader.
func (b *meteredBody) Read(p []byte) (n int, err error) {
	needsReservation := b.unread == 0 && b.memory == nil && b.err == nil
	if needsReservation && b.reserve() != nil {
		b.err = errBodyBudgetExhausted
	}
	switch {
	case b.err != nil:
		return 0, b.err
	case b.memory == nil: // phase 1: nothing is reserved yet
		n, err = b.ReadCloser.Read(p[:min(len(p), b.unread)])
		b.unread -= n
		if b.start != nil {
			b.start = append(b.start, p[:n]...)
		}
	default:
		if n, err = b.ReadCloser.Read(p); err != nil {
			b.watch(false) // The body has ended or failed.
		}
		b.disk.Progress(n)
		b.memory.Progress(n)
	}
	return n, err
}

// reserve waits until the budget has room for the whole body, and then restarts the read deadline.
func (b *meteredBody) reserve() (err error) {
	q, l := b.request, b.limits
	alreadyRead := maxPreallocBytes // the initial value of b.unread; see meterBody
	size := q.Gin.Request.ContentLength
	if size < 0 {
		size = max(l.MaxForm, l.MaxUpload)
	} else if b.trusted {
		alreadyRead = unmeteredBytes
	}
	if b.start != nil {
		// The caller becomes trusted if the start of its form contains a valid token.
		partial := Request{Gin: q.Gin, Route: q.Route}
		parsed := partial.Params.parseEncoded(string(b.start)) == nil
		b.trusted = parsed && l.Guard.trusts(&partial)
		b.start = nil
	}
	ctx, cancel := context.WithCancel(q.Context())
	defer cancel()
	b.enterBacklog(alreadyRead, cancel) // Eviction ends the waits below.
	share := l.Memory.Share(b.trusted)
	inMemory := l.MaxForm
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
	if a := &q.Route.Access; a.Class != Public && g.requestMode(q, g.configuredMode(q.Route), a) != Enforce {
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
