package httpstop

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// refuseIfQueueEmpty makes the kernel refuse new connections to l, unless connections wait to be accepted.
// It returns their number, or 0 if the queue length is unknown.
func refuseIfQueueEmpty(l net.Listener) (queued int64) {
	socket, ok := l.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // A closed listener has no queue.
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		queued = int64(info.Unacked) // For a listener, Linux reports its queue in this field.
		if queued == 0 {
			// Close takes effect only after the goroutine in Accept has been scheduled, and more connections
			// arrive meanwhile. This call takes effect immediately. If it fails, Close still follows.
			_ = unix.Shutdown(int(fd), unix.SHUT_RD)
		}
	})
	return queued
}
