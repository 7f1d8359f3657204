//go:build !386 && !s390x && !race

package conn

import (
	"syscall"
	"unsafe"
)

// The socket is nonblocking, so these calls return promptly and can bypass the scheduler's
// bookkeeping for system calls. On a mostly idle server, that bookkeeping wakes the runtime's
// monitor thread for almost every request. Race builds use the ordinary calls, which tell the race
// detector that a write happens before the read that receives it.

// ReadSocket reads from a nonblocking socket.
func ReadSocket(fd uintptr, b []byte) (int, error) { return transfer(syscall.SYS_RECVFROM, fd, b, 0) }

// PeekSocket is like ReadSocket, but leaves the data in the socket.
func PeekSocket(fd uintptr, b []byte) (int, error) {
	return transfer(syscall.SYS_RECVFROM, fd, b, syscall.MSG_PEEK)
}

// WriteSocket writes to a nonblocking socket.
func WriteSocket(fd uintptr, b []byte) (int, error) {
	return transfer(syscall.SYS_SENDTO, fd, b, syscall.MSG_NOSIGNAL)
}

func transfer(call, fd uintptr, b []byte, flags uintptr) (int, error) {
	n, _, errno := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags, 0, 0) //nolint:gosec // the kernel accesses only b
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
