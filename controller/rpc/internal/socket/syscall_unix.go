//go:build unix && (!linux || 386 || s390x || race)

package socket

import "syscall"

func readSocket(fd uintptr, b []byte) (int, error)  { return syscall.Read(int(fd), b) }  //nolint:gosec // a descriptor fits in an int
func writeSocket(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) } //nolint:gosec // a descriptor fits in an int
