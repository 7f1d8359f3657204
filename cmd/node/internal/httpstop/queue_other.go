//go:build !linux

package httpstop

import "net"

// refuseIfQueueEmpty only reports that the caller can close the listener, because the queue length is unknown.
func refuseIfQueueEmpty(net.Listener) bool { return true }
