//go:build unix && (!linux || 386 || s390x || race)

package conn

import "syscall"

// ReadSocket reads from a nonblocking socket.
func ReadSocket(fd uintptr, b []byte) (int, error) { return syscall.Read(int(fd), b) } //nolint:gosec // a descriptor fits in an int

// WriteSocket writes to a nonblocking socket.
func WriteSocket(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) } //nolint:gosec // a descriptor fits in an int

// PeekSocket is like ReadSocket, but leaves the data in the socket.
func PeekSocket(fd uintptr, b []byte) (int, error) {
	n, _, err := syscall.Recvfrom(int(fd), b, syscall.MSG_PEEK) //nolint:gosec // a descriptor fits in an int
	return max(n, 0), err
}
