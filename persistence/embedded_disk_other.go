//go:build !linux

package persistence

// isDiskFull always returns false on this platform, so a full disk is reported as a generic I/O
// error.
func isDiskFull(string) bool { return false }
