//go:build unix

package conn

import (
	"errors"
	"syscall"
)

// isPeerClosed reports whether the remote end has closed the connection. It only peeks, so it is
// safe to call during a concurrent read.
func isPeerClosed(raw syscall.RawConn) (closed bool) {
	err := raw.Control(func(fd uintptr) {
		var b [1]byte
		n, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		if err == nil {
			closed = n == 0 // Any data belongs to the next request.
		} else {
			closed = !errors.Is(err, syscall.EAGAIN) && !errors.Is(err, syscall.EINTR)
		}
	})
	return closed || err != nil
}
