//go:build !linux

package peer

import "net"

// isPeerClosed always returns false on systems other than Linux. The read loop detects the close
// slightly later.
func isPeerClosed(net.Conn) bool { return false }
