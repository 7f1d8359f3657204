//go:build !linux

package main

// releaseStartupPages does nothing. It is implemented only on Linux.
func releaseStartupPages() {}
