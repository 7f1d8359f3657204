package peer

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hungUp reports whether the system knows that the other end has closed nc. A request
// that is not sent then can be made elsewhere; one that is sent has an unknown outcome.
func hungUp(nc net.Conn) (closed bool) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // it fails if this end is closed, which the caller sees anyway
		socket := [1]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}} //nolint:gosec // a descriptor
		n, err := unix.Poll(socket[:], 0)
		closed = err == nil && n > 0
	})
	return closed
}
