//go:build !linux

package httpstop

import "net"

// ignoreNewConnections is supported only on Linux.
func ignoreNewConnections(net.Listener) (isQueueEmpty func() bool, ok bool) { return nil, false }
