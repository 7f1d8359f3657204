package park

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/net/http/httpguts"
)

// Limits of a short request. Within them, net/http accepts any header, and no memory budget charges it.
const (
	maxShortBytes  = 4 << 10
	maxShortFields = 42 // header lines and parameters
)

// hangupDelay lets a client that closes only its sending side still get a prompt response.
const hangupDelay = 100 * time.Millisecond

// port is a listener whose connections wait in the Lot.
type port struct {
	srv   *http.Server
	ctx   context.Context //nolint:containedctx // the parent of the requests' contexts
	short map[string]bool // by method and path, such as "GET /a"
}

// mayBeShort reports whether data starts with the method and path of a short request.
func (p *port) mayBeShort(data []byte) bool {
	method, rest, _ := bytes.Cut(data, []byte(" "))
	end := bytes.IndexAny(rest, "? ")
	return end > 0 && p.short[string(data[:len(method)+1+end])]
}

// exchange holds the buffers for one short request and its response.
type exchange struct {
	response

	input  [maxShortBytes]byte
	source bytes.Reader
	parser *bufio.Reader

	receiveOnce func(fd uintptr) // tryReceive, allocated once
	size        int              // the bytes to receive, and then the bytes received
	peek        bool
	err         error
}

//nolint:gochecknoglobals // a pool
var exchanges = sync.Pool{New: func() any {
	x := &exchange{parser: bufio.NewReaderSize(nil, maxShortBytes)}
	x.receiveOnce = x.tryReceive
	return x
}}

func newExchange() *exchange {
	x, _ := exchanges.Get().(*exchange)
	return x
}

func (x *exchange) release() {
	x.reset()
	exchanges.Put(x)
}

// receive returns up to size bytes from c without waiting, or syscall.EAGAIN. With peek, the bytes stay in the
// socket, where net/http can still read them.
func (x *exchange) receive(c *keptConn, size int, peek bool) ([]byte, error) {
	x.size, x.peek = size, peek
	if err := c.raw.Control(x.receiveOnce); err != nil {
		return nil, err
	}
	return x.input[:x.size], x.err
}

func (x *exchange) tryReceive(fd uintptr) {
	n, err := receive(fd, x.input[:x.size], x.peek)
	x.size, x.err = max(n, 0), err
}

// parse returns the request in data, or nil unless data is exactly one ordinary, valid and short request.
func (x *exchange) parse(p *port, data []byte) *http.Request {
	if !p.mayBeShort(data) || bytes.Count(data, []byte("\n"))+bytes.Count(data, []byte("&")) > maxShortFields {
		return nil
	}
	x.source.Reset(data)
	x.parser.Reset(&x.source)
	r, err := http.ReadRequest(x.parser)
	if err != nil || r.ContentLength != int64(x.parser.Buffered()) || !isOrdinary(r) {
		return nil
	}
	return r
}

// isOrdinary reports whether r needs no special treatment, and passes the checks that http.Server performs
// after http.ReadRequest.
func isOrdinary(r *http.Request) bool {
	closesHTTP10 := r.Proto == "HTTP/1.0" && r.Close
	if (r.Proto != "HTTP/1.1" && !closesHTTP10) || r.Host == "" || !httpguts.ValidHostHeader(r.Host) {
		return false
	}
	for name, values := range r.Header {
		if name == "Expect" || name == "Upgrade" || !httpguts.ValidHeaderFieldName(name) || len(values) != 1 {
			return false
		}
		value := values[0]
		if name == "Connection" && !strings.EqualFold(value, "keep-alive") && !strings.EqualFold(value, "close") {
			return false
		}
		if !httpguts.ValidHeaderFieldValue(value) {
			return false
		}
	}
	return true
}

// serve handles the data that has arrived on a connection in stateServing. It answers a short request, and
// returns the connection to the http.Server for anything else.
func (s *Spot) serve() {
	c, ok := s.conn.(*keptConn)
	if !ok || len(c.port.short) == 0 {
		s.leave()
		return
	}
	x := newExchange()
	defer x.release()
	data, err := x.receive(c, maxShortBytes, true)
	if errors.Is(err, syscall.EAGAIN) { // the event was outdated
		s.resumeIdle(false)
		return
	}
	if err != nil || len(data) == 0 {
		s.finish()
		return
	}
	r := x.parse(c.port, data)
	if r == nil {
		s.leave()
		return
	}
	if _, err := x.receive(c, len(data), false); err != nil {
		s.finish()
		return
	}
	c.headerDeadline = time.Time{}
	c.phase.Store(phaseAway)
	s.answer(x, c, r)
}

// answer runs the server's handler for r, and then holds or closes the connection.
//
//nolint:contextcheck,nolintlint // exempts the callers, because each request has its own context
func (s *Spot) answer(x *exchange, c *keptConn, r *http.Request) {
	ctx := s.newContext(c)
	x.begin(s, r)
	r.RemoteAddr = c.remoteAddress()
	completed := callHandler(c.port.srv, &x.response, r.WithContext(ctx))
	ctx.cancel()
	_ = r.Body.Close() // a later read must not see the buffer of another request
	switch {
	case x.isHijacked: // the connection may already be serving its next request
	case completed && x.end():
		s.resumeIdle(true)
	default:
		s.finish()
	}
}

// callHandler returns false if the handler panics.
func callHandler(srv *http.Server, w http.ResponseWriter, r *http.Request) (completed bool) {
	defer func() {
		if p := recover(); p != nil && p != any(http.ErrAbortHandler) && srv.ErrorLog != nil {
			srv.ErrorLog.Printf("http: panic serving %s: %v\n%s", r.RemoteAddr, p, debug.Stack())
		}
	}()
	srv.Handler.ServeHTTP(w, r)
	return true
}

// requestContext is the context of a short request. It watches for a disconnect only once the handler waits.
type requestContext struct {
	context.Context //nolint:containedctx // it extends this context

	cancel    context.CancelFunc
	spot      *Spot
	isWatched bool // guarded by spot.mu
}

func (s *Spot) newContext(c *keptConn) *requestContext {
	parent := c.port.ctx
	if extend := c.port.srv.ConnContext; extend != nil {
		parent = extend(parent, c)
	}
	ctx := &requestContext{spot: s}
	ctx.Context, ctx.cancel = context.WithCancel(parent)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.request = ctx
	return ctx
}

// Done implements context.Context.
func (c *requestContext) Done() <-chan struct{} {
	s := c.spot
	s.mu.Lock()
	if s.request == c && !c.isWatched {
		c.isWatched = true
		_ = s.lot.poller.rearm(s, false) // the handler's waits also have deadlines
	}
	s.mu.Unlock()
	return c.Context.Done()
}

// Shutdown waits for the short requests in progress. When ctx ends, it aborts them and returns false.
// Call it after Close, and before shutting down the http.Server.
func (l *Lot) Shutdown(ctx context.Context) (graceful bool) {
	const pollInterval = 2 * time.Millisecond
	for len(l.spots()) > 0 {
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			for _, s := range l.spots() {
				s.abort()
			}
			return false
		}
	}
	return true
}

// abort cancels the short request that s is serving, if any, and makes its writes fail.
func (s *Spot) abort() {
	s.mu.Lock()
	request := s.request
	s.mu.Unlock()
	if request != nil {
		_ = s.conn.Close()
		request.cancel()
	}
}
