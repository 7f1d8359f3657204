package peer

import (
	"net"
	"syscall"
	"unsafe"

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
		// The timeout is zero, so the call can bypass the scheduler, which would wake the runtime's monitor thread.
		var timeout unix.Timespec
		n, _, errno := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&socket[0])), 1, uintptr(unsafe.Pointer(&timeout)), 0, 0, 0) //nolint:gosec // the kernel accesses only these two values
		closed = errno == 0 && n > 0
	})
	return closed
}
