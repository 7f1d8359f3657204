package persistence

import "syscall"

// isDiskFull reports whether the file system that contains path has less than 256 KiB free.
func isDiskFull(path string) bool {
	var s syscall.Statfs_t
	const room = 256 << 10
	return syscall.Statfs(path, &s) == nil && s.Bavail*uint64(s.Bsize) < room //nolint:gosec // a block size is positive
}
