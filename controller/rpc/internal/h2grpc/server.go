package h2grpc

import (
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// Delays between attempts to accept a connection after a temporary error, such as running out of
// file descriptors.
const (
	minAcceptBackoff = 5 * time.Millisecond
	maxAcceptBackoff = time.Second
)

// Handler serves the calls of one connection.
type Handler interface {
	// ServeUnary returns the response to a call, in parts that are sent without being modified. It
	// runs on the connection's reader, and must call s.Detach before it blocks. An error ends the
	// call with the status Internal.
	ServeUnary(s *Stream, request []byte) (response [][]byte, err error)
	// ServeMessage handles a message on a bidirectional stream. It runs on the connection's reader
	// and must not block. An error ends the stream with the status Internal.
	ServeMessage(s *Stream, message []byte) error
	// Identify receives the start of a large message on an anonymous connection, before memory is
	// reserved for it. It may call Meter.Trust, and must not block.
	Identify(start []byte)
	// Closed is called once when the connection closes, possibly while calls are still running. It
	// must not block. The reason is empty unless the client has broken a rule or a limit.
	Closed(reason string)
}

// Config configures a Server. All fields except Handshake, Gzip and MinPingInterval are required.
type Config struct {
	UnaryMethod  string // the path of the unary method, such as /Service/method
	StreamMethod string // the path of the bidirectional streaming method

	// NewHandler returns the handler for an accepted connection.
	NewHandler func(*Conn) Handler
	// Handshake negotiates transport security, and returns the connection that carries HTTP/2.
	Handshake func(net.Conn) (net.Conn, error)

	Gzip       bool // lets the handler compress messages; see Stream.AcceptsGzip
	MaxStreams int  // concurrent streams per connection
	MaxMessage int  // bytes in a received message, both before and after decompression

	Memory *conn.Memory // the budget that all connections share

	HandshakeTimeout time.Duration // limits Handshake and the HTTP/2 preface together
	RequestTimeout   time.Duration // limits the wait for memory, and then the time to receive a message
	WriteTimeout     time.Duration // how long a client may accept no data
	KeepAliveTime    time.Duration // idle time before the server sends a ping
	KeepAliveTimeout time.Duration // how long a client has to respond to that ping
	MinPingInterval  time.Duration // a client that keeps pinging more often is disconnected
}

// Server accepts gRPC connections. It does not limit their number.
type Server struct {
	config  Config
	done    chan struct{}  // closed by Close
	closing sync.WaitGroup // counts open sockets and outstanding calls to Handler.Closed

	mu    sync.Mutex
	conns map[*Conn]struct{} // nil after Close
}

// NewServer returns a Server.
func NewServer(config Config) *Server {
	return &Server{config: config, done: make(chan struct{}), conns: map[*Conn]struct{}{}}
}

// Serve accepts connections until l fails or is closed, and returns that error. Existing
// connections stay open until Close.
func (s *Server) Serve(l net.Listener) error {
	backoff := minAcceptBackoff
	for {
		accepted, err := l.Accept()
		if err == nil {
			backoff = minAcceptBackoff
			s.start(accepted)
			continue
		}
		type temporaryError interface {
			error
			Temporary() bool
		}
		if temporary, ok := errors.AsType[temporaryError](err); !ok || !temporary.Temporary() {
			return err
		}
		select {
		case <-time.After(backoff):
			backoff = min(2*backoff, maxAcceptBackoff)
		case <-s.done:
			return net.ErrClosed
		}
	}
}

// start begins to serve an accepted connection, or closes it if the server is closed.
func (s *Server) start(accepted net.Conn) {
	c := newConn(s, accepted)
	c.handler = s.config.NewHandler(c)
	s.mu.Lock()
	open := s.conns != nil
	if open {
		s.conns[c] = struct{}{}
		s.closing.Add(2) // the socket and Handler.Closed
	}
	s.mu.Unlock()
	if !open {
		_ = accepted.Close()
		c.handler.Closed("")
		return
	}
	go c.serve()
}

func (s *Server) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// Close closes all connections, and any that Serve accepts later. It returns when their sockets
// are closed and Handler.Closed has returned. It cancels running calls but does not wait for them.
func (s *Server) Close() {
	s.mu.Lock()
	conns := slices.Collect(maps.Keys(s.conns))
	if s.conns != nil {
		s.conns = nil
		close(s.done)
	}
	s.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
	s.closing.Wait()
}
