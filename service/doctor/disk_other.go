//go:build !linux && !darwin

package doctor

// FreeBytes reports that the room in a file system is not known here.
func FreeBytes(string) (free uint64, known bool) { return 0, false }
