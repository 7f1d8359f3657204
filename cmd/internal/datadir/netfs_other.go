//go:build !linux

package datadir

// NetworkFSType always returns "", because detection is implemented only for Linux.
func NetworkFSType(string) string { return "" }
