package middleware

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// A relayed request is offered first: its headers are sent with "Expect: 100-continue", and the receiver
// accepts it by reading the body. The body begins with one extra byte, without which the receiver does
// nothing. Until that byte is sent, the request can therefore go to another node, even if it is a write.

const (
	// relayStallTimeout limits how long a receiver that still responds to pings may send nothing. It
	// is long because a restore responds only when it is complete.
	relayStallTimeout = time.Hour
	// relayWriteTimeout is how long a client has to receive each part of a relayed response.
	relayWriteTimeout = time.Minute
	// relayIdleTimeout is how long an unused connection to another node stays open.
	relayIdleTimeout = 30 * time.Second
	// relayPingTimeout is both the silence after which a connection is tested, and the limit of the test.
	relayPingTimeout = 5 * time.Second
	// declinePause is how long a node gets no further offers after it has not accepted one.
	declinePause = 50 * time.Millisecond
)

// errNotRelayed marks a failure after which the receiver cannot have executed the request.
var errNotRelayed = errors.New("the request was not sent")

// declinedError says that a node has declined a request, and how fit that node is.
type declinedError struct{ fitness readiness.Fitness }

func (declinedError) Error() string { return "the node declined the request" }

// clientBodyError is a failure to read the body from the client.
type clientBodyError struct{ error }

// decline records that a node has not accepted an offer.
type decline struct {
	at      time.Time
	fitness readiness.Fitness
}

// relayLink is the connection to one node, which all relayed requests share.
type relayLink struct {
	turn     chan struct{}    // holds a value while a goroutine uses conn
	conn     *http.ClientConn // nil before the first request
	declined atomic.Pointer[decline]
}

// justDeclined returns the node's fitness, if the node has declined an offer within declinePause.
func (l *relayLink) justDeclined() (readiness.Fitness, bool) {
	if d := l.declined.Load(); d != nil && time.Since(d.at) < declinePause {
		return d.fitness, true
	}
	return readiness.Unready, false
}

func (rl *Relay) linkTo(node string) *relayLink {
	rl.mu.Lock()
	defer rl.mu.Unlock()
	if rl.links[node] == nil {
		v := rl.members.View()
		for addr := range rl.links {
			if _, isMember := v.Member(addr); !isMember {
				delete(rl.links, addr) // The connection closes when it is idle.
			}
		}
		rl.links[node] = &relayLink{turn: make(chan struct{}, 1)}
	}
	return rl.links[node]
}

// connect returns the connection to m, with room for one request. Concurrent requests share one
// attempt to connect, because a node limits its handshakes.
func (rl *Relay) connect(ctx context.Context, m *cluster.Member) (*http.ClientConn, error) {
	l := rl.linkTo(m.Addr)
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if l.conn != nil && l.conn.Reserve() == nil {
		return l.conn, nil
	}
	t := &http.Transport{
		Protocols: relayProtocols(),
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			c, err := rl.stream.DialContext(ctx, addr)
			if err != nil {
				return nil, err
			}
			return plainConn{c}, nil
		},
		HTTP2:                 &http.HTTP2Config{SendPingTimeout: relayPingTimeout, PingTimeout: relayPingTimeout},
		IdleConnTimeout:       relayIdleTimeout,
		ExpectContinueTimeout: relayStallTimeout,
		DisableCompression:    true, // Preserve the client's Accept-Encoding.
	}
	c, err := t.NewClientConn(ctx, "http", m.PeerAddr())
	if err != nil {
		return nil, err
	}
	l.conn = c
	return c, c.Reserve()
}

// plainConn hides the TLS state of a peer connection, for which net/http would expect ALPN.
type plainConn struct{ net.Conn }

// The states of an offer.
const (
	offerOpen int32 = iota
	offerAccepted
	offerWithdrawn
)

// offeredBody is the body of a relayed request. It does not touch the client's body before the receiver
// has accepted the request.
type offeredBody struct {
	client io.Reader // nil if the request has no body
	state  atomic.Int32
	failed atomic.Pointer[clientBodyError]
}

// Read implements io.Reader.
func (b *offeredBody) Read(p []byte) (int, error) {
	switch {
	case len(p) == 0:
		return 0, nil
	case b.state.CompareAndSwap(offerOpen, offerAccepted):
		p[0] = 0
		return 1, nil
	case b.state.Load() == offerWithdrawn:
		return 0, errNotRelayed
	case b.client == nil:
		return 0, io.EOF
	}
	n, err := b.client.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		b.failed.Store(&clientBodyError{err})
	}
	return n, err
}

// Close implements io.Closer. It leaves the client's body open for the next offer.
func (*offeredBody) Close() error { return nil }

// withdraw ends the offer, and reports whether it was never accepted.
func (b *offeredBody) withdraw() bool {
	b.state.CompareAndSwap(offerOpen, offerWithdrawn)
	return b.state.Load() == offerWithdrawn
}

// send offers r to a node for up to acceptTimeout, and copies the response to w. If it returns an error,
// it has written nothing to w. If the error is errNotRelayed, it has not read r's body either.
func (rl *Relay) send(w http.ResponseWriter, r *http.Request, e envelope, node string, acceptTimeout time.Duration) error {
	member, ok := rl.members.View().Member(node)
	if !ok {
		return errors.Join(errNotRelayed, peer.ErrUnreachable)
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	go func() { // exits when send returns
		_, _ = rl.members.Wait(ctx, func(v *cluster.View) bool { return hasFailed(v, node) })
		cancel(peer.ErrInterrupted)
	}()
	body := &offeredBody{client: r.Body}
	expiry := time.AfterFunc(acceptTimeout, func() {
		if body.withdraw() {
			cancel(peer.ErrTimeout)
		}
	})
	defer expiry.Stop()

	c, err := rl.connect(ctx, &member)
	if err != nil {
		return errors.Join(errNotRelayed, err)
	}
	resp, err := egress.LimitStalls(c, relayStallTimeout).RoundTrip(newOffer(ctx, r, e, member.PeerAddr(), body))
	if err == nil {
		defer func() { _ = resp.Body.Close() }()
	}
	if body.withdraw() {
		if err == nil {
			fitness, _ := strconv.Atoi(resp.Header.Get(headerFitness))
			err = declinedError{readiness.Fitness(fitness)}
		}
		return errors.Join(errNotRelayed, err)
	}
	if err == nil {
		if r.Header.Get(headerTrace) == "1" {
			resp.Header.Set(headerServedBy, "peer")
		}
		copyResponse(w, resp)
	} else if failed := body.failed.Load(); failed != nil {
		return *failed
	}
	return err
}

// newOffer returns the request that relays r to the peer at addr.
func newOffer(ctx context.Context, r *http.Request, e envelope, addr string, body *offeredBody) *http.Request {
	out := &http.Request{
		Method: r.Method, Header: make(http.Header, len(r.Header)+3), Body: body, ContentLength: -1,
		URL: &url.URL{Scheme: "http", Host: addr, Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery},
	}
	if r.ContentLength >= 0 {
		out.ContentLength = r.ContentLength + 1
	}
	out.Header["User-Agent"] = []string{""} // Suppress the default of net/http.
	for name, value := range r.Header {
		if !hopByHopHeaders[name] || name == "Content-Type" {
			out.Header[name] = value
		}
	}
	out.Header["Expect"] = []string{"100-continue"}
	out.Header[headerEnvelope] = []string{e.encode()} // Overwrite any value from the client.
	return out.WithContext(ctx)
}

// hasFailed reports whether a node can no longer be expected to respond. A node that has announced
// its shutdown still completes its requests.
func hasFailed(v *cluster.View, node string) bool {
	m, ok := v.Member(node)
	return !ok || (m.State == cluster.Down && !m.Stopped)
}

// copyResponse streams resp to w. If the body ends early, it breaks the client's connection, so
// that the client does not mistake a partial response for a complete one.
func copyResponse(w http.ResponseWriter, resp *http.Response) {
	header := w.Header()
	for name, value := range resp.Header {
		if !hopByHopHeaders[name] && name != headerSpellings {
			header[name] = value
		}
	}
	for name := range strings.FieldsSeq(resp.Header.Get(headerSpellings)) {
		header[name] = resp.Header.Values(name)
		header.Del(name) // deletes only the canonical spelling
	}
	header["Content-Type"] = resp.Header["Content-Type"] // If it is nil, net/http does not guess a type.
	if length, ok := resp.Header["Content-Length"]; ok {
		header["Content-Length"] = length
	}
	w.WriteHeader(resp.StatusCode)
	client := flushingWriter{w, http.NewResponseController(w)}
	if _, err := io.Copy(client, resp.Body); err != nil {
		_ = client.control.SetWriteDeadline(time.Unix(1, 0))
	}
}

// flushingWriter sends each write to the client immediately, within relayWriteTimeout.
type flushingWriter struct {
	w       io.Writer
	control *http.ResponseController
}

// Write implements io.Writer.
func (f flushingWriter) Write(p []byte) (int, error) {
	_ = f.control.SetWriteDeadline(time.Now().Add(relayWriteTimeout)) // Test writers do not support deadlines.
	n, err := f.w.Write(p)
	if err == nil {
		err = f.control.Flush()
	}
	if err == nil {
		_ = f.control.SetWriteDeadline(time.Time{}) // The next part may take longer than the timeout.
	}
	return n, err
}
