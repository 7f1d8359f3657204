//go:build !linux

package node

// networkFSType always returns "", because detection is implemented only for Linux.
func networkFSType(string) string { return "" }
