//go:build !unix

package node

// maxOpenFiles returns a conservative limit on open files.
func maxOpenFiles() int { return 8192 }

// checkWritable returns nil, because only a write can tell on this platform.
func checkWritable(string) error { return nil }
