//go:build !linux

package httpstop

import "net"

// refuseIfQueueEmpty only returns 0, because the queue length is unknown.
func refuseIfQueueEmpty(net.Listener) (queued int64) { return 0 }
