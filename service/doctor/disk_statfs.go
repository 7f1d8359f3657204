//go:build linux || darwin

package doctor

import "syscall"

// FreeBytes returns the room that is left in the file system of dir.
func FreeBytes(dir string) (free uint64, known bool) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	return s.Bavail * uint64(s.Bsize), err == nil //nolint:gosec // a block size is positive
}
