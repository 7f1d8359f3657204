//go:build unix

package node

import (
	"syscall"

	"golang.org/x/sys/unix"
)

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

// checkWritable returns an error if this process cannot create files in dir. One of the two system
// calls may ignore capabilities and the other one ACLs, so both must fail.
func checkWritable(dir string) error {
	const mode = unix.W_OK | unix.X_OK
	if unix.Access(dir, mode) == nil {
		return nil
	}
	return unix.Faccessat(unix.AT_FDCWD, dir, mode, unix.AT_EACCESS)
}
