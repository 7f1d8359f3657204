package peer

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// isPeerClosed reports whether the kernel has seen the remote end close nc. Checking before a send
// turns an unknown outcome into an unsent request, which is safe to retry elsewhere.
func isPeerClosed(nc net.Conn) (closed bool) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // Control fails only if nc is closed, which the caller notices anyway.
		socket := [1]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}} //nolint:gosec // a file descriptor
		n, err := unix.Poll(socket[:], 0)
		closed = err == nil && n > 0
	})
	return closed
}
