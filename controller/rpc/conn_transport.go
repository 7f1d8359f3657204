package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/internal/socket"
	"github.com/pharos-registry/pharos/middleware/conn"
)

// Limits of a transport.
const (
	// handshakeTimeout limits the TLS and HTTP/2 handshakes.
	handshakeTimeout = 10 * time.Second
	// writeTimeout is how long a client may accept no data before it is disconnected.
	writeTimeout = 5 * time.Minute
	// maxStreams limits the concurrent calls per connection; a client queues further calls. SDKs
	// make a few hundred concurrent calls.
	maxStreams = 1024
	// setupTimeout is how long a connection may stay open without a setup request.
	setupTimeout = 30 * time.Second
)

// transportConfig returns the configuration of the HTTP/2 server. A keepalive option that is zero
// gets the gRPC default.
func (s *Server) transportConfig() h2grpc.Config {
	config := h2grpc.Config{
		UnaryMethod: "/Request/request", StreamMethod: "/BiRequestStream/requestBiStream", NewHandler: s.newTransport,
		Gzip: s.o.Gzip, MaxStreams: maxStreams, MaxMessage: s.o.MaxMessage, Memory: cmp.Or(s.o.Memory, conn.NewMemory(0, 0)),
		HandshakeTimeout: handshakeTimeout, WriteTimeout: writeTimeout, RequestTimeout: cmp.Or(s.o.RequestTimeout, time.Minute),
		KeepAliveTime:    max(cmp.Or(s.o.KeepAliveTime, 2*time.Hour), time.Second),
		KeepAliveTimeout: cmp.Or(s.o.KeepAliveTimeout, 20*time.Second),
		MinPingInterval:  cmp.Or(s.o.PermitKeepAlive, 5*time.Minute),
	}
	if s.o.Credentials != nil {
		config.Handshake = func(c net.Conn) (net.Conn, error) {
			secured, _, err := s.o.Credentials.ServerHandshake(c)
			return secured, err
		}
	}
	return config
}

// TLS returns server credentials for cfg. If allowPlaintext is true, the same port also accepts
// plaintext clients, as Nacos does.
func TLS(cfg *tls.Config, allowPlaintext bool) credentials.TransportCredentials {
	return socket.TLS(cfg, allowPlaintext, handshakeTimeout)
}

// transport is one accepted HTTP/2 connection, and implements h2grpc.Handler. Sharing a transport
// is the only thing that ties calls to one client.
type transport struct {
	http2  *h2grpc.Conn
	server *Server
	id     string
	remote string // the socket's remote host:port

	inStorm bool // accepted together with many others

	setupTimer      *time.Timer  // closes the connection after setupTimeout
	firstEarlyCheck atomic.Int64 // time of the first health check before setup, in Unix ms

	mu     sync.Mutex // guards the following fields
	conn   *Conn      // nil until the client is registered
	closed bool
}

func (s *Server) newTransport(c *h2grpc.Conn) h2grpc.Handler {
	remote := c.RemoteAddr().String()
	return &transport{
		http2: c, server: s, id: s.nextID(remote, time.Now()), remote: remote,
		inStorm: s.admission.Accepted(time.Now()), setupTimer: time.AfterFunc(setupTimeout, c.Close),
	}
}

// client returns the Conn registered on t, or nil.
func (t *transport) client() *Conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conn
}

// closeAfterGrace closes t after closeGracePeriod.
func (t *transport) closeAfterGrace() { time.AfterFunc(closeGracePeriod, t.http2.Close) }

// Closed implements h2grpc.Handler. It unregisters the client, regardless of which side closed the
// connection.
func (t *transport) Closed(reason string) {
	t.setupTimer.Stop()
	t.mu.Lock()
	c := t.conn
	t.closed = true
	t.mu.Unlock()
	level := slog.LevelDebug // anyone can open connections, so only registered clients are worth a message
	if c != nil {
		level = slog.LevelInfo
		t.server.unregister(c)
	}
	if reason != "" {
		t.server.o.Log.Log(context.Background(), level, "disconnected gRPC client", "connection", t.id, "reason", reason)
	}
}

// listener paces new connections.
type listener struct {
	net.Listener

	server *Server
}

// Accept implements net.Listener. It throttles new connections, and closes them while the server is
// draining.
func (l *listener) Accept() (net.Conn, error) {
	l.server.admission.Await()
	c, err := l.Listener.Accept()
	for err == nil && l.server.isDraining() { // SDKs then try their next server
		_ = c.Close()
		c, err = l.Listener.Accept()
	}
	return c, err
}

// nextID returns a connection ID in the Nacos format, time_host_port. The time is advanced as
// needed to keep IDs unique across the cluster. A proxy may reach two nodes from the same port in
// the same millisecond, so each node uses only times whose remainder modulo the node count is the
// node's index.
func (s *Server) nextID(remote string, now time.Time) string {
	host, port, err := net.SplitHostPort(remote)
	if err != nil { // an in-memory connection has no port
		host, port = strings.NewReplacer("#", "_", "\x00", "_").Replace(remote), "0"
	}
	index, nodes := 0, 1
	if s.o.Place != nil {
		index, nodes = s.o.Place()
	}
	for {
		last := s.lastIDMillis.Load()
		ms := max(now.UnixMilli(), last+1)
		for ms%int64(nodes) != int64(index) {
			ms++
		}
		if s.lastIDMillis.CompareAndSwap(last, ms) {
			return strconv.FormatInt(ms, 10) + "_" + host + "_" + port
		}
	}
}
