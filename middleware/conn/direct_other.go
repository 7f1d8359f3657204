//go:build !unix

package conn

import "net"

// Direct returns c unchanged on systems other than Unix.
func Direct(c net.Conn) net.Conn { return c }
