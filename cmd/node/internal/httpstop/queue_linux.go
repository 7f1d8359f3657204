package httpstop

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// refuseIfQueueEmpty makes the kernel refuse new connections to l, unless connections wait to be accepted.
// It reports whether the caller can close l, which is also the case if the queue length is unknown.
func refuseIfQueueEmpty(l net.Listener) bool {
	socket, ok := l.(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true
	}
	var queued uint32
	_ = raw.Control(func(fd uintptr) { // A closed listener has no queue.
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		queued = info.Unacked // For a listener, Linux reports its queue in this field.
		if queued == 0 {
			// Close takes effect only after the goroutine in Accept has been scheduled, and more connections
			// arrive meanwhile. This call takes effect immediately. If it fails, Close still follows.
			_ = unix.Shutdown(int(fd), unix.SHUT_RD)
		}
	})
	return queued == 0
}
