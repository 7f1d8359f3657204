//go:build unix

package node

import "syscall"

// maxOpenFiles returns the process's limit on open files.
func maxOpenFiles() int {
	const fallback = 1024
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return fallback
	}
	const limit = 1 << 30 // "unlimited" would overflow an int
	return int(min(r.Cur, limit))
}
