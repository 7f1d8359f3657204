//go:build !linux

package peer

import "net"

// hungUp is implemented for Linux only; elsewhere the reader finds out a moment later.
func hungUp(net.Conn) bool { return false }
