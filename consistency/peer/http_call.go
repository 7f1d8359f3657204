package peer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"runtime/debug"
	"time"
)

// A small forwarded request travels as a call, so that concurrent requests share one connection and
// its system calls. A large request uses the HTTP stream, where it delays no other request and the
// receiver reads it incrementally.

// callHTTP is the call that carries a forwarded request; see http_wire.go.
const callHTTP = "peer.http"

// maxForwardCalls limits the forwarded requests in progress on a connection. Further requests wait.
// The margin below the receiver's limit is for abandoned requests that are still running there.
const maxForwardCalls = maxInFlightRequests / 2

// errNeedsStream means that a request was not executed, and must be sent over the HTTP stream.
var errNeedsStream = errors.New("the request cannot be forwarded as a call")

// sendAsCall sends r once as a call. It does not consume r.Body.
func (f *forwarder) sendAsCall(r *http.Request, v *Forwarded) (*http.Response, error) {
	ctx := r.Context()
	// A call needs a deadline. Its body must be small, have a known length, and be readable through GetBody.
	canCopyBody := !hasBody(r) || (r.GetBody != nil && r.ContentLength > 0)
	if v.deadline == "" || r.ContentLength >= largeBodyBytes || !canCopyBody {
		return nil, errNeedsStream
	}
	c, _, err := f.n.getConn(ctx, r.URL.Host, laneForward)
	if err != nil {
		return nil, err
	}
	request, err := encodeHTTPRequest(r, v)
	if err != nil {
		return nil, err
	}
	if len(request) >= largeBodyBytes {
		return nil, errNeedsStream
	}
	select {
	case c.forwardSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, wrap(ErrUnreachable, ctx.Err())
	}
	out, sent, err := c.call(ctx, callHTTP, "", request)
	<-c.forwardSlots
	switch {
	case err == nil:
		return f.readResponse(r, out)
	case !sent && ctx.Err() == nil: // The connection has just closed, but the peer may be reachable.
		return nil, wrap(ErrInterrupted, err)
	default:
		return nil, err
	}
}

func hasBody(r *http.Request) bool { return r.Body != nil && r.Body != http.NoBody }

// readResponse decodes the response to r, and records the peer's clock.
func (f *forwarder) readResponse(r *http.Request, b []byte) (*http.Response, error) {
	resp, timestamp, err := decodeHTTPResponse(b)
	if err != nil {
		return nil, err
	}
	f.clocks.observe(r.URL.Host, timestamp)
	if resp.StatusCode == statusLate {
		return nil, errLate
	}
	resp.Request = r
	return resp, nil
}

// serveHTTPCall passes the forwarded request in b to h, unless its start deadline has passed or its
// sender has abandoned it.
func (n *Node) serveHTTPCall(ctx context.Context, h http.Handler, b []byte) (out []byte, err error) {
	var r http.Request
	f := Forwarded{clock: n.clock}
	if err := decodeHTTPRequest(b, &r, &f); err != nil {
		return nil, err
	}
	if f.Late() || ctx.Err() != nil {
		return encodeHTTPResponse(n.clock.timestamp(), statusLate, nil, nil), nil
	}
	defer func() { // As in net/http, a panic fails only its request.
		if p := recover(); p != nil {
			n.opt.Logger.Error("handler of forwarded request panicked", "panic", p, "stack", string(debug.Stack()))
			err = Errorf(Internal, "internal error")
		}
	}()
	f.From, _ = From(ctx)
	w := &responseBuffer{header: http.Header{}, limit: n.opt.MaxFrame}
	h.ServeHTTP(w, r.WithContext(WithForwarded(ctx, f)))
	if err := cmp.Or(w.err, ctx.Err()); err != nil {
		return nil, err
	}
	return encodeHTTPResponse(n.clock.timestamp(), cmp.Or(w.status, http.StatusOK), w.header, w.body), nil
}

// responseBuffer is the http.ResponseWriter for a request that arrived as a call.
type responseBuffer struct {
	header http.Header
	status int
	body   []byte
	limit  int   // maximum body size in bytes
	err    error // set once the body has exceeded limit
}

// Header implements http.ResponseWriter.
func (w *responseBuffer) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter. It ignores informational responses.
func (w *responseBuffer) WriteHeader(status int) {
	if w.status == 0 && status >= http.StatusOK {
		w.status = status
	}
}

// Write implements http.ResponseWriter.
func (w *responseBuffer) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if len(w.body)+len(b) > w.limit {
		w.err = ErrTooLarge
		return 0, w.err
	}
	w.body = append(w.body, b...)
	return len(b), nil
}

// Flush implements http.Flusher. The response is sent when the handler returns.
func (*responseBuffer) Flush() {}

// SetReadDeadline supports http.ResponseController. The request has already arrived completely.
func (*responseBuffer) SetReadDeadline(time.Time) error { return nil }

// memoryBody is the body of a decoded request or response.
type memoryBody struct{ bytes.Reader }

// Close implements io.Closer.
func (*memoryBody) Close() error { return nil }

func newBody(b []byte) io.ReadCloser {
	if len(b) == 0 {
		return http.NoBody
	}
	body := new(memoryBody)
	body.Reset(b)
	return body
}
