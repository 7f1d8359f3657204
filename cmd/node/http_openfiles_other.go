//go:build !unix

package node

// maxOpenFiles returns a conservative limit on open files.
func maxOpenFiles() int { return 8192 }
