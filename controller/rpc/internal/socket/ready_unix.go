//go:build unix

package socket

import (
	"errors"
	"io"
	"net"
	"syscall"

	"google.golang.org/grpc/mem"
)

// readyReader stores the arguments and results of the current read in its fields, so that reads do
// not allocate.
type readyReader struct {
	raw  syscall.RawConn
	try  func(fd uintptr) (done bool)
	size int
	pool mem.BufferPool
	b    *[]byte
	n    int
	err  error
}

// readOnReadyFunc returns the ReadOnReady implementation for a TCP connection, or nil for any other
// connection.
func readOnReadyFunc(c net.Conn) func(int, mem.BufferPool) (*[]byte, int, error) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	r := &readyReader{raw: raw}
	r.try = r.tryRead
	return r.read
}

func (r *readyReader) read(size int, pool mem.BufferPool) (*[]byte, int, error) {
	r.size, r.pool = size, pool
	if err := r.raw.Read(r.try); err != nil {
		return nil, 0, err
	}
	b := r.b
	r.b = nil
	switch {
	case r.err != nil:
		return nil, 0, r.err
	case r.n == 0:
		return nil, 0, io.EOF
	default:
		return b, r.n, nil
	}
}

func (r *readyReader) tryRead(fd uintptr) (done bool) {
	b := r.pool.Get(r.size)
	r.n, r.err = syscall.Read(int(fd), *b) // nonblocking, so it cannot fail with EINTR
	if r.n > 0 {
		r.b = b
		return true
	}
	r.pool.Put(b)
	return !errors.Is(r.err, syscall.EAGAIN)
}
