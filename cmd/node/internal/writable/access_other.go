//go:build !unix

package writable

// checkWritable returns nil, because only a write can tell on this platform.
func checkWritable(string) error { return nil }
