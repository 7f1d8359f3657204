package peer

import (
	"context"
	"net"
	"sync"
	"time"
)

// Stream is a named channel for raw connections between nodes. It is both a net.Listener and a
// dialer. Raft and forwarded HTTP run on streams, which are encrypted and mutually authenticated.
type Stream struct {
	n      *Node
	name   string
	accept chan net.Conn
	done   chan struct{}
	once   sync.Once
}

var _ net.Listener = (*Stream)(nil)

// Stream registers and returns a stream. Call it before Run. It panics if name is empty, reserved
// for calls, or in use.
func (n *Node) Stream(name string) *Stream {
	if n.streams[name] != nil || name == purposeCalls || name == "" {
		panic("peer: stream " + name + " cannot be registered")
	}
	s := &Stream{n: n, name: name, accept: make(chan net.Conn), done: make(chan struct{})}
	n.streams[name] = s
	return s
}

// Dial connects to the stream of the same name on the peer at addr.
func (s *Stream) Dial(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.n.ctx, timeout)
	defer cancel()
	return s.DialContext(ctx, addr)
}

// DialContext connects to the stream of the same name on the peer at addr. ctx limits the
// connection attempt.
func (s *Stream) DialContext(ctx context.Context, addr string) (net.Conn, error) {
	sc, err := s.n.dial(ctx, addr, s.name)
	if err != nil {
		return nil, err
	}
	c := &streamConn{secureConn: sc, n: s.n}
	if !s.n.track(c) {
		_ = sc.Close()
		return nil, ErrUnreachable
	}
	return c, nil
}

// Accept waits for the next connection.
func (s *Stream) Accept() (net.Conn, error) {
	select {
	case c := <-s.accept:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}

// Close makes Accept return net.ErrClosed. Accepted connections stay open.
func (s *Stream) Close() error {
	s.once.Do(func() { close(s.done) })
	return nil
}

// Addr returns the address that the node listens on.
func (s *Stream) Addr() net.Addr {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.n.listener != nil {
		return s.n.listener.Addr()
	}
	return streamAddr(s.n.opt.Listen)
}

type streamAddr string

func (streamAddr) Network() string  { return "peer" }
func (a streamAddr) String() string { return string(a) }

// deliver passes an accepted connection to Accept.
func (s *Stream) deliver(sc *secureConn) {
	c := &streamConn{secureConn: sc, n: s.n}
	s.n.untrack(sc.NetConn())
	if !s.n.track(c) {
		_ = sc.Close()
		return
	}
	select {
	case s.accept <- c:
	case <-s.done:
		_ = c.Close()
	}
}

// IdentOf returns the identity of the remote node. It returns false if c does not come from a
// Stream.
func IdentOf(c net.Conn) (Ident, bool) {
	sc, ok := c.(*streamConn)
	if !ok {
		return Ident{}, false
	}
	return sc.remote, true
}

// streamConn is a connection that the node stops tracking when it is closed.
type streamConn struct {
	*secureConn

	n *Node
}

// Close closes the connection.
func (c *streamConn) Close() error {
	c.n.untrack(c)
	return c.secureConn.Close()
}
