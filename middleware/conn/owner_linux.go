package conn

import (
	"encoding/binary"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// diagSocketID is struct inet_diag_sockid; see sock_diag(7). Ports and addresses are in network byte order.
type diagSocketID struct {
	LocalPort, RemotePort [2]byte
	LocalIP, RemoteIP     [16]byte
	Interface             uint32
	Cookie                [2]uint32
}

// diagRequest is a netlink message with a struct inet_diag_req_v2.
type diagRequest struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [2]uint8
	States           uint32
	ID               diagSocketID
}

// diagResponse is a netlink message with a struct inet_diag_msg.
type diagResponse struct {
	Header     unix.NlMsghdr
	_, State   uint8
	_          [2]uint8
	ID         diagSocketID
	_          [3]uint32
	UID, Inode uint32
}

// lookUpOwner asks the kernel who owns the other end of the TCP connection c.
func lookUpOwner(c net.Conn) Owner {
	server, isServerTCP := c.LocalAddr().(*net.TCPAddr)
	client, isClientTCP := c.RemoteAddr().(*net.TCPAddr)
	if !isServerTCP || !isClientTCP {
		return UnknownOwner
	}
	switch s, ok := querySocket(newDiagRequest(client, server)); {
	case !ok, !s.isOpenConnection(), !isConnected(c): // After a reset, another socket can have the same addresses.
		return UnknownOwner
	case s.UID == 0, int64(s.UID) == int64(os.Geteuid()):
		return TrustedOwner
	}
	return OtherOwner
}

// isOpenConnection reports whether a process holds the socket, and the socket is connected. A closed
// socket has no inode and can report user 0. If no connection matches a query, the kernel returns a
// listener on the same port.
func (s *diagResponse) isOpenConnection() bool {
	return s.Inode != 0 && s.State != unix.BPF_TCP_LISTEN && s.State != unix.BPF_TCP_SYN_SENT
}

// newDiagRequest returns the query for the TCP socket with the given addresses. A query for IPv4
// addresses also finds an IPv6 socket with mapped addresses, which Java uses.
func newDiagRequest(local, remote *net.TCPAddr) *diagRequest {
	const noCookie = ^uint32(0)
	r := &diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, ID: diagSocketID{Cookie: [2]uint32{noCookie, noCookie}}}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST} //nolint:gosec // a small constant
	from, to := local.AddrPort(), remote.AddrPort()
	if from.Addr().Unmap().Is4() {
		r.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(r.ID.LocalPort[:], from.Port())
	binary.BigEndian.PutUint16(r.ID.RemotePort[:], to.Port())
	copy(r.ID.LocalIP[:], from.Addr().Unmap().AsSlice())
	copy(r.ID.RemoteIP[:], to.Addr().Unmap().AsSlice())
	if local.Zone != "" { // A socket with a link-local address is bound to its interface.
		if link, err := net.InterfaceByName(local.Zone); err == nil {
			r.ID.Interface = uint32(link.Index) //nolint:gosec // an index is positive
		}
	}
	return r
}

// querySocket sends r to the kernel, and returns false if that fails or finds no socket. It never
// blocks, because the kernel queues the response before the send returns.
func querySocket(r *diagRequest) (s diagResponse, ok bool) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return s, false
	}
	defer func() { _ = unix.Close(fd) }()
	request, err := binary.Append(nil, binary.NativeEndian, r)
	if err != nil || unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}) != nil {
		return s, false
	}
	response := make([]byte, binary.Size(s)) // The attributes that follow are discarded.
	n, sender, err := unix.Recvfrom(fd, response, 0)
	if from, _ := sender.(*unix.SockaddrNetlink); err != nil || from == nil || from.Pid != 0 { // 0 is the kernel
		return s, false
	}
	_, err = binary.Decode(response[:n], binary.NativeEndian, &s)
	return s, err == nil && s.Header.Type == unix.SOCK_DIAG_BY_FAMILY
}

// isConnected reports whether c has been neither closed nor reset.
func isConnected(c net.Conn) (connected bool) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		_, err := unix.Getpeername(int(fd))
		connected = err == nil
	})
	return err == nil && connected
}
