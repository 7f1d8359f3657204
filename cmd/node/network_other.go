//go:build !linux

package node

// networkFSType always returns "", because detection is implemented only for Linux.
func networkFS(string) string { return "" }
