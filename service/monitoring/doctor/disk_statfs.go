//go:build linux || darwin

package doctor

import "syscall"

// FreeBytes returns the available space in the file system that contains dir.
func FreeBytes(dir string) (free uint64, known bool) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	return s.Bavail * uint64(s.Bsize), err == nil //nolint:gosec // the block size is positive
}
