//go:build unix

package conn

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// directConn is a TCP connection that uses ReadSocket and WriteSocket.
type directConn struct {
	*net.TCPConn
	raw         syscall.RawConn
	read, write socketCall
}

// socketCall holds the arguments and results of a read or write, so that neither allocates.
type socketCall struct {
	mu   sync.Mutex // serializes calls, as net.TCPConn does
	try  func(fd uintptr) (done bool)
	data []byte
	n    int
	err  error
}

// Direct makes a TCP connection use ReadSocket and WriteSocket. It returns other connections unchanged.
func Direct(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	d := &directConn{TCPConn: tcp, raw: raw}
	d.read.try, d.write.try = d.read.tryRead, d.write.tryWrite
	return d
}

func (s *socketCall) tryRead(fd uintptr) (done bool) {
	s.n, s.err = ReadSocket(fd, s.data)
	return !errors.Is(s.err, syscall.EAGAIN)
}

func (s *socketCall) tryWrite(fd uintptr) (done bool) {
	s.n, s.err = WriteSocket(fd, s.data)
	return true
}

// Read implements net.Conn.
func (c *directConn) Read(p []byte) (int, error) {
	s := &c.read
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data = p
	err := c.raw.Read(s.try)
	s.data = nil
	switch {
	case err != nil:
		err = errors.Unwrap(err) // net/http recognizes the operation "read", but not "raw-read"
	case s.err != nil:
		err = os.NewSyscallError("read", s.err)
	case s.n == 0 && len(p) > 0:
		return 0, io.EOF
	default:
		return s.n, nil
	}
	return 0, &net.OpError{Op: "read", Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// Write implements net.Conn. It leaves waiting and reporting errors to net.TCPConn.
func (c *directConn) Write(p []byte) (int, error) {
	s := &c.write
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data, s.n = p, 0
	_ = c.raw.Write(s.try) // after a failure, nothing has been written
	s.data = nil
	sent := max(s.n, 0)
	if sent == len(p) {
		return sent, nil
	}
	n, err := c.TCPConn.Write(p[sent:])
	return sent + n, err
}
