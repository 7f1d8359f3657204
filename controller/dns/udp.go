package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// receiveBufferSize is the requested socket buffer size in bytes, which absorbs bursts. The OS may
// grant less.
const receiveBufferSize = 4 << 20

// udpSocket is a UDP socket that responds from the address that a query was sent to.
type udpSocket struct {
	*net.UDPConn

	wildcard bool // bound to all local addresses
}

// sender is the source of a datagram.
type sender struct {
	addr    netip.AddrPort
	session *dns.SessionUDP // set only for a wildcard socket
}

func listenUDP(at netip.AddrPort) (*udpSocket, error) {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	_ = c.SetReadBuffer(receiveBufferSize)
	d := &udpSocket{c, at.Addr().IsUnspecified()}
	if d.wildcard { // errors for an unsupported address family are harmless
		_ = ipv4.NewPacketConn(c).SetControlMessage(ipv4.FlagDst, true)
		_ = ipv6.NewPacketConn(c).SetControlMessage(ipv6.FlagDst, true)
	}
	return d, nil
}

func (s *udpSocket) receive(b []byte) (n int, from sender, err error) {
	if !s.wildcard {
		n, from.addr, err = s.ReadFromUDPAddrPort(b)
	} else if n, from.session, err = dns.ReadFromSessionUDP(s.UDPConn, b); err == nil {
		from.addr = addrPort(from.session.RemoteAddr())
	}
	return n, from, err
}

// send sends the response b unless it is nil. It ignores errors, because clients retry after a lost
// response.
func (s *udpSocket) send(b []byte, to sender) {
	switch {
	case b == nil:
	case s.wildcard:
		_, _ = dns.WriteToSessionUDP(s.UDPConn, b, to.session)
	default:
		_, _ = s.WriteToUDPAddrPort(b, to.addr)
	}
}

// serveUDP handles datagrams until the socket is closed. It starts a goroutine only for a query
// that must wait for another server.
func (s *Server) serveUDP(ctx context.Context, d *udpSocket) {
	in, out := make([]byte, maxQuerySize+1), make([]byte, dns.MaxMsgSize)
	for {
		n, from, err := d.receive(in)
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			continue
		}
		x := s.startExchange(in[:n], from.addr.Addr(), false)
		if x == nil {
			continue
		}
		if x.needsRemote() {
			select {
			case s.waiting <- struct{}{}:
				s.workers.Go(func() {
					s.awaitRemote(ctx, x)
					d.send(s.finishExchange(x, nil), from)
					<-s.waiting
				})
				continue
			default:
				s.reject(x, dns.RcodeServerFailure, reasonOverloaded)
			}
		}
		d.send(s.finishExchange(x, out), from)
	}
}
