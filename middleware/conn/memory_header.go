package conn

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"sync"
)

const (
	// freeHeaderBytes is the part of a request's header cost that is not charged.
	freeHeaderBytes = 8 << 10
	// fieldBytes is the memory that a parsed header or parameter needs besides its text.
	fieldBytes = 96
	// headerGrowth is the factor by which headers are charged in advance. Charging each read would
	// make thousands of connections queue for the backlog's lock, each holding its headers.
	headerGrowth = 4
	// acceptBatch is how many connections are accepted between two waits for the backlog's lock.
	acceptBatch = 32
)

// HTTP2Window is how many bytes of a request's body net/http buffers over HTTP/2 before the handler
// reads them.
const HTTP2Window = 128 << 10

// HTTP2 returns the configuration for an http.Server whose requests may wait for memory. The connection's flow
// control window is the sum of its streams' windows. Waiting requests therefore cannot use it up, which would
// block the other requests on the connection, whose memory they may be waiting for.
func HTTP2() *http.HTTP2Config {
	const streams = 250 // the default
	return &http.HTTP2Config{MaxConcurrentStreams: streams, MaxReceiveBufferPerStream: HTTP2Window, MaxReceiveBufferPerConnection: streams * HTTP2Window}
}

// headerMeter charges the headers of an HTTP request, which net/http reads before any handler can
// identify the caller.
type headerMeter struct {
	mu      sync.Mutex // guards the following fields
	backlog *Backlog   // nil unless headers are being read
	cost    int64      // estimated memory of the headers read so far
	charged int64      // the size of hold
	hold    *Hold
}

// TrackHeaders charges the request headers on c to the anonymous share, until the request ends or
// ReleaseHeaders is called. Call it from http.Server.ConnState. It ignores a connection that no
// Budget has accepted.
func (m *Memory) TrackHeaders(c net.Conn, state http.ConnState) {
	counted := unwrapCounted(c)
	if counted == nil {
		return
	}
	if state == http.StateNew {
		m.paceAccept()
	}
	h := &counted.headers
	h.mu.Lock()
	defer h.mu.Unlock()
	// A new or idle connection reads headers next. An active connection reads no more headers, but stays charged
	// for the headers of its request.
	h.backlog = nil
	if state == http.StateNew || state == http.StateIdle {
		h.backlog = &m.Anonymous.Backlog
	}
	if state != http.StateActive {
		h.release()
	}
}

// paceAccept makes the accept loop queue behind the connections that are waiting for the backlog's lock.
// Their memory is not charged yet and so cannot be evicted, and an overloaded server must therefore leave new
// connections in the kernel's queue. Waiting only once per batch keeps open connections from starving new ones.
func (m *Memory) paceAccept() {
	if m.accepted.Add(1)%acceptBatch == 0 {
		m.Anonymous.Backlog.Open(nil).Release() // only acquires and releases the lock
	}
}

// ReleaseHeaders stops charging the headers of a request whose caller has turned out to be trusted.
func ReleaseHeaders(ctx context.Context) {
	if c := countedOf(ctx); c != nil {
		c.headers.mu.Lock()
		defer c.headers.mu.Unlock()
		c.headers.release()
	}
}

// Disconnect closes the connection of a request, if a Budget has accepted it.
func Disconnect(ctx context.Context) {
	if c := countedOf(ctx); c != nil {
		_ = c.Close()
	}
}

func (h *headerMeter) release() {
	h.hold.Release()
	h.cost, h.charged, h.hold = 0, 0, nil
}

// Read implements net.Conn.
func (c *countedConn) Read(p []byte) (int, error) {
	n, err := c.lazyConn.Read(p)
	if n > 0 && !c.chargeHeaders(p[:n]) {
		return 0, net.ErrClosed
	}
	return n, err
}

// chargeHeaders charges data to the backlog if the connection is reading headers. It returns false if the
// connection has been evicted.
func (c *countedConn) chargeHeaders(data []byte) bool {
	h := &c.headers
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.backlog == nil {
		return true
	}
	fields := bytes.Count(data, []byte("\n")) + bytes.Count(data, []byte("&")) // header lines and query parameters
	h.cost += int64(len(data) + fieldBytes*fields)
	if h.cost <= max(freeHeaderBytes, h.charged) {
		return true
	}
	if h.hold == nil {
		h.hold = h.backlog.Open(func() { _ = c.Close() })
	}
	h.charged = headerGrowth * h.cost
	return h.hold.Set(h.charged)
}

func countedOf(ctx context.Context) *countedConn {
	c, _ := ctx.Value(contextKey{}).(net.Conn)
	return unwrapCounted(c)
}

func unwrapCounted(c net.Conn) *countedConn {
	for {
		switch x := c.(type) {
		case *countedConn:
			return x
		case interface{ NetConn() net.Conn }:
			c = x.NetConn()
		default:
			return nil
		}
	}
}
