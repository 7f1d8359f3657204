package peer

import (
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"
)

const (
	streamHTTP     = "http"
	headerCaller   = "Pharos-Forwarded-Caller" // the authenticated caller, in Base64
	headerRemote   = "Pharos-Forwarded-Remote"
	headerDeadline = "Pharos-Forwarded-Until" // start deadline, in the receiver's clock
	headerClock    = "Pharos-Clock"           // in a response: the responder's clock
	headerLate     = "Pharos-Forwarded-Late"  // in a response: the request was rejected as late
	maxCallerBytes = 16 << 10
	// maxForwardConns limits the HTTP stream's connections to one peer. Each carries one request at
	// a time, and further requests wait.
	maxForwardConns = 32
)

// Forwarded is the metadata of an HTTP request that one node forwards to another. It travels
// over an authenticated connection, and reaches the handler only through the request
// context. A client cannot forge it: the sender overwrites the caller and address headers, and the
// public port ignores them.
type Forwarded struct {
	Caller []byte // the authenticated caller, encoded by the middleware
	Remote string // ip:port of the client
	From   Ident  // the forwarding node; set by the receiver

	clock    clock  // the receiver's clock
	deadline string // start deadline; empty if the sender set none
}

// Late reports whether the request's start deadline has passed. Check it again just before a write,
// because the body can arrive long after the headers.
func (f *Forwarded) Late() bool { return f.deadline != "" && f.clock.isExpired(f.deadline) }

type forwardedKey struct{}

// WithForwarded attaches f to ctx. The transport from Node.HTTP sends f along with a request that
// has this context.
func WithForwarded(ctx context.Context, f Forwarded) context.Context {
	return context.WithValue(ctx, forwardedKey{}, f)
}

// ForwardedFrom returns the metadata of a request that a peer forwarded. ok is false for any other
// request.
func ForwardedFrom(ctx context.Context) (f Forwarded, ok bool) {
	f, ok = ctx.Value(forwardedKey{}).(Forwarded)
	return f, ok
}

// HTTP returns the transport for forwarding requests over pooled peer connections. The URL must
// have the scheme http and the peer address as its host; the request's Host field is preserved. The
// peer does not start a request that arrives after the deadline of the request's context.
func (n *Node) HTTP() http.RoundTripper { return n.forwarder }

// HandleHTTP sets the handler for requests that peers forward. Call it before Run.
func (n *Node) HandleHTTP(h http.Handler) {
	n.Handle(callHTTP, func(ctx context.Context, b []byte) ([]byte, error) { return n.serveHTTPCall(ctx, h, b) })
	n.Stream(streamHTTP)
	n.http = &http.Server{
		Handler:           http.MaxBytesHandler(n.receiveForwarded(h), int64(n.opt.MaxFrame)),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    2 << 20, // above any limit that the forwarding node has applied
		ErrorLog:          slog.NewLogLogger(n.opt.Logger.Handler(), slog.LevelWarn),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if sc, ok := c.(*streamConn); ok {
				ctx = context.WithValue(ctx, identKey{}, sc.remote)
			}
			return ctx
		},
	}
}

func (n *Node) serveHTTP() {
	if n.http != nil {
		l := n.streams[streamHTTP]
		n.spawn(func() { _ = n.http.Serve(l) }) // Serve returns when the node closes.
	}
}

// receiveForwarded returns a handler that moves the forwarding headers into the request context
// before it calls h. It rejects requests whose start deadline has passed.
func (n *Node) receiveForwarded(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(headerClock, n.clock.timestamp())
		f := Forwarded{Remote: r.Header.Get(headerRemote), clock: n.clock, deadline: r.Header.Get(headerDeadline)}
		if f.Late() {
			w.Header().Set(headerLate, "true")
			w.WriteHeader(http.StatusTooEarly)
			return
		}
		from, ok := From(r.Context())
		caller, err := base64.StdEncoding.DecodeString(r.Header.Get(headerCaller))
		if !ok || err != nil || len(caller) > maxCallerBytes {
			http.Error(w, "malformed forwarded request", http.StatusBadRequest)
			return
		}
		f.Caller, f.From = caller, from
		r.Header.Del(headerCaller)
		r.Header.Del(headerRemote)
		r.Header.Del(headerDeadline)
		h.ServeHTTP(w, r.WithContext(WithForwarded(r.Context(), f)))
	})
}

// forwarder is the http.RoundTripper that sends forwarded requests.
type forwarder struct {
	n         *Node
	transport *http.Transport // for the HTTP stream
	clocks    *remoteClocks
}

func newForwarder(n *Node) *forwarder {
	s := &Stream{n: n, name: streamHTTP}
	return &forwarder{n: n, clocks: newRemoteClocks(), transport: &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.DialContext(ctx, addr) },
		// Keep every connection in the pool. Otherwise, a burst would need a handshake per request,
		// which would slow the requests down and enlarge the burst.
		MaxIdleConnsPerHost: maxForwardConns,
		MaxConnsPerHost:     maxForwardConns,
		IdleConnTimeout:     time.Minute,
		DisableCompression:  true, // Preserve the client's Accept-Encoding.
	}}
}

// errLate means that the peer rejected a request because its start deadline had passed or could not
// be interpreted.
var errLate = &Error{Code: Busy, Msg: "the request reached the peer after its deadline"}

// RoundTrip implements http.RoundTripper.
func (f *forwarder) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := f.sendWithDeadline(r)
	// The rejection carried a fresh reading of the peer's clock, so retry once. The previous
	// reading may have been missing, from before a restart, or too low because of a slow response.
	if errors.Is(err, errLate) && (!hasBody(r) || r.GetBody != nil) {
		if r.GetBody != nil {
			r = r.WithContext(r.Context()) // A RoundTripper must not modify the caller's request.
			if r.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
		return f.sendWithDeadline(r)
	}
	return resp, err
}

// sendWithDeadline sends r once, with its start deadline.
func (f *forwarder) sendWithDeadline(r *http.Request) (*http.Response, error) {
	v, _ := ForwardedFrom(r.Context())
	v.deadline = ""
	if at, ok := r.Context().Deadline(); ok {
		if !time.Now().Before(at) { // The context's timer may not have fired yet.
			return nil, wrap(ErrUnreachable, context.DeadlineExceeded)
		}
		v.deadline = f.clocks.toRemote(r.URL.Host, at)
	}
	resp, err := f.sendAsCall(r, &v)
	if errors.Is(err, errNeedsStream) {
		return f.sendOverStream(r, &v)
	}
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return resp, err
}

// sendOverStream sends r once over the HTTP stream, and records the peer's clock from the response.
func (f *forwarder) sendOverStream(r *http.Request, v *Forwarded) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(headerCaller, base64.StdEncoding.EncodeToString(v.Caller))
	r.Header.Set(headerRemote, v.Remote)
	if v.deadline != "" {
		r.Header.Set(headerDeadline, v.deadline)
	}
	resp, err := f.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	f.clocks.observe(r.URL.Host, resp.Header.Get(headerClock))
	late := resp.Header.Get(headerLate) != ""
	resp.Header.Del(headerClock)
	resp.Header.Del(headerLate)
	if late {
		_ = resp.Body.Close()
		return nil, errLate
	}
	return resp, nil
}
