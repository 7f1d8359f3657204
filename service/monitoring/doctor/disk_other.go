//go:build !linux && !darwin

package doctor

// FreeBytes reports that free disk space is unknown on this platform.
func FreeBytes(string) (free uint64, known bool) { return 0, false }
