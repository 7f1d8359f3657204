package rpc

import (
	"crypto/tls"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/pharos-registry/pharos/controller/rpc/internal/pace"
	"github.com/pharos-registry/pharos/controller/rpc/internal/socket"
)

// TLS returns server credentials for cfg. If allowPlaintext is true, the same port also accepts
// plaintext clients, as Nacos does.
func TLS(cfg *tls.Config, allowPlaintext bool) credentials.TransportCredentials {
	return socket.TLS(cfg, allowPlaintext, handshakeTimeout)
}

// transport is one accepted HTTP/2 connection. Handlers find it through the peer address of a call.
// Sharing a transport is the only thing that ties calls to one client.
type transport struct {
	socket.Conn

	id        string
	remote    transportAddr
	server    *Server
	closeOnce sync.Once

	firstEarlyCheck atomic.Int64 // time of the first health check before setup, in Unix ms
	streamCount     atomic.Int32 // number of open bidirectional streams

	mu     sync.Mutex // guards the following fields
	conn   *Conn      // nil until the client is registered
	closed bool
}

// transportAddr is a remote address that links back to its transport.
type transportAddr struct {
	net.Addr

	transport *transport
}

// RemoteAddr implements net.Conn.
func (t *transport) RemoteAddr() net.Addr { return t.remote }

// Close implements net.Conn. It unregisters the client, regardless of which side closed the
// connection.
func (t *transport) Close() error {
	err := t.Conn.Close()
	t.closeOnce.Do(func() { t.server.handleTransportClosed(t) })
	return err
}

// listener paces new connections and wraps each in a transport.
type listener struct {
	net.Listener

	server    *Server
	admission pace.Admission
}

// Accept implements net.Listener. It throttles new connections, and closes them while the server is
// draining.
func (l *listener) Accept() (net.Conn, error) {
	l.admission.Await()
	c, err := l.Listener.Accept()
	for err == nil && l.server.isDraining() { // SDKs then try their next server
		_ = c.Close()
		c, err = l.Listener.Accept()
	}
	if err != nil {
		return nil, err
	}
	t := &transport{Conn: socket.Of(c), server: l.server}
	t.remote = transportAddr{c.RemoteAddr(), t}
	t.id = l.server.nextID(t.remote.String(), time.Now())
	return t, nil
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
