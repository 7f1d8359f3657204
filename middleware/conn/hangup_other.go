//go:build !unix

package conn

import "syscall"

// isPeerClosed always returns false on systems other than Unix.
func isPeerClosed(syscall.RawConn) bool { return false }
