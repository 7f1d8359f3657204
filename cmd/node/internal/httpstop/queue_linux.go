package httpstop

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// ignoreNewConnections makes the kernel drop the SYN packets for l, so that its queue stops growing. Their
// senders try again, and are refused once l is closed. ok is false if l does not support this.
func ignoreNewConnections(l net.Listener) (isQueueEmpty func() bool, ok bool) {
	socket, ok := l.(syscall.Conn)
	if !ok {
		return nil, false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil, false
	}
	const flagsOffset, syn = 13, 0x02 // in the TCP header
	filter := [...]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: syn, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},          // drop
		{Code: unix.BPF_RET | unix.BPF_K, K: ^uint32(0)}, // keep the whole packet
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	err = raw.Control(func(fd uintptr) {
		ok = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, program) == nil
	})
	return func() bool { return queueLength(raw) == 0 }, ok && err == nil
}

// queueLength returns the number of connections that wait to be accepted, or 0 if it is unknown.
func queueLength(listener syscall.RawConn) (n uint32) {
	_ = listener.Control(func(fd uintptr) { // A closed listener has no queue.
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = info.Unacked // For a listener, Linux reports its queue in this field.
		}
	})
	return n
}
