//go:build !linux

package raftlog

// releasePages does nothing on systems other than Linux.
func releasePages(string) {}
