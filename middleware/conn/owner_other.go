//go:build !linux

package conn

import "net"

// lookUpOwner trusts every user, because the lookup is implemented only for Linux.
func lookUpOwner(net.Conn) Owner { return TrustedOwner }
