package park

import (
	"net"
	"sync"
)

// listener is an in-memory net.Listener that returns connections to an http.Server.
type listener struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func newListener() *listener {
	return &listener{conns: make(chan net.Conn, 256), done: make(chan struct{})}
}

// put queues c for Accept, or closes c if the listener is closed.
func (l *listener) put(c net.Conn) {
	select {
	case <-l.done:
	default:
		select {
		case l.conns <- c:
			return
		case <-l.done:
		}
	}
	_ = c.Close()
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It closes the queued connections that were not accepted.
func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.done)
		for {
			select {
			case c := <-l.conns:
				_ = c.Close()
			default:
				return
			}
		}
	})
	return nil
}

// Addr implements net.Listener. It returns a placeholder; each connection keeps its real addresses.
func (l *listener) Addr() net.Addr { return &net.UnixAddr{Name: "parked", Net: "park"} }

// prefixedConn replays bytes that were buffered before parking, and then reads from Conn.
type prefixedConn struct {
	net.Conn
	prefix []byte // buffered bytes not yet replayed
}

// NetConn returns the underlying connection.
func (c *prefixedConn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *prefixedConn) Read(p []byte) (int, error) {
	if len(c.prefix) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.prefix)
	c.prefix = c.prefix[n:]
	if len(c.prefix) == 0 {
		c.prefix = nil
	}
	return n, nil
}
