// Package socket adapts network connections for the gRPC server. It provides reads that hold no
// buffer while idle, and optional TLS.
package socket

import (
	"net"

	"google.golang.org/grpc/mem"
)

// Conn is a connection that lets gRPC read it as efficiently as an unwrapped socket. It acquires a
// buffer only when data is available, so an idle connection holds none.
type Conn struct {
	net.Conn // the connection inside wrapper, or wrapper itself

	wrapper     net.Conn
	readOnReady func(size int, pool mem.BufferPool) (*[]byte, int, error) // nil if Conn is not a TCP socket
}

// Of returns c as a Conn. If c is a wrapper with a Socket method, I/O uses the inner socket and
// only Close goes through c.
func Of(c net.Conn) Conn {
	inner := c
	if w, ok := c.(interface{ Socket() net.Conn }); ok {
		inner = w.Socket()
	}
	return Conn{Conn: inner, wrapper: c, readOnReady: readOnReadyFunc(inner)}
}

// Close implements net.Conn.
func (c *Conn) Close() error { return c.wrapper.Close() }

// ReadOnReady waits for data, and returns n bytes in a buffer from pool.
func (c *Conn) ReadOnReady(size int, pool mem.BufferPool) (b *[]byte, n int, err error) {
	if c.readOnReady != nil {
		return c.readOnReady(size, pool)
	}
	b = pool.Get(size)
	n, err = c.Read(*b)
	return b, n, err
}
