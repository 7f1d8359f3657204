// Package socket adapts network connections for the gRPC server. It provides reads that hold no
// buffer while idle, writes that do not block, and optional TLS.
package socket

import (
	"net"
	"time"
)

// Buffer lends a read buffer.
type Buffer interface {
	// Acquire returns a buffer of at least 16 bytes.
	Acquire() []byte
	// Release takes back the buffer that Acquire returned.
	Release()
}

// Conn reads and writes a connection. One goroutine at a time may read, and one may write.
type Conn struct {
	conn net.Conn
	raw  *rawConn // nil unless conn is a plain TCP socket on a system that supports direct access
	peek [16]byte // receives the first bytes if raw is nil
}

// Unwrap removes the wrappers that have a Socket method from c. The caller must first read any data
// that they have buffered, and must still close the outermost one.
func Unwrap(c net.Conn) net.Conn {
	for {
		wrapper, ok := c.(interface{ Socket() net.Conn })
		if !ok {
			return c
		}
		c = wrapper.Socket()
	}
}

// Of returns a Conn for Unwrap(c).
func Of(c net.Conn) *Conn {
	c = Unwrap(c)
	return &Conn{conn: c, raw: newRawConn(c)}
}

// ClearReadDeadline lets reads wait indefinitely.
func (c *Conn) ClearReadDeadline() error { return c.conn.SetReadDeadline(time.Time{}) }

// CloseWrite tells the peer that no more data follows, if that is possible without blocking.
func (c *Conn) CloseWrite() {
	if tcp, ok := c.conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite() // fails only if the connection is already closed
	}
}

// Read implements io.Reader.
func (c *Conn) Read(b []byte) (int, error) { return c.conn.Read(b) }

// ReadWhenReady waits for data without holding a buffer. It then acquires one from buffer, and
// returns the number of bytes that it has read into it. After an error it holds no buffer.
func (c *Conn) ReadWhenReady(buffer Buffer) (int, error) {
	if c.raw != nil {
		return c.raw.read(buffer)
	}
	for {
		if n, err := c.conn.Read(c.peek[:]); n > 0 {
			return copy(buffer.Acquire(), c.peek[:n]), nil
		} else if err != nil {
			return 0, err
		}
	}
}

// TryWrite writes as much of b as it can without blocking, and returns that length. It returns 0
// for a connection that has no nonblocking write, and leaves errors for WriteWithin to report.
func (c *Conn) TryWrite(b []byte) int {
	if c.raw == nil {
		return 0
	}
	return c.raw.write(b)
}

// WriteWithin writes all of b, or fails after timeout.
func (c *Conn) WriteWithin(b []byte, timeout time.Duration) error {
	if err := c.conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := c.conn.Write(b); err != nil {
		return err
	}
	return c.conn.SetWriteDeadline(time.Time{})
}
