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
const receiveBuffer = 4 << 20

// udpSocket is a UDP socket that responds from the address that a query was sent to.
type datagrams struct {
	*net.UDPConn

	wildcard bool // bound to all local addresses
}

// sender is the source of a datagram.
type sender struct {
	addr    netip.AddrPort
	session *dns.SessionUDP // set only for a wildcard socket
}

func listenUDP(at netip.AddrPort) (*datagrams, error) {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	_ = c.SetReadBuffer(receiveBuffer)
	d := &datagrams{c, at.Addr().IsUnspecified()}
	if d.wildcard { // errors for an unsupported address family are harmless
		_ = ipv4.NewPacketConn(c).SetControlMessage(ipv4.FlagDst, true)
		_ = ipv6.NewPacketConn(c).SetControlMessage(ipv6.FlagDst, true)
	}
	return d, nil
}

func (d *datagrams) receive(b []byte) (n int, from sender, err error) {
	if !d.wildcard {
		n, from.addr, err = d.ReadFromUDPAddrPort(b)
	} else if n, from.session, err = dns.ReadFromSessionUDP(d.UDPConn, b); err == nil {
		from.addr = addrPort(from.session.RemoteAddr())
	}
	return n, from, err
}

// send sends the response b unless it is nil. It ignores errors, because clients retry after a lost
// response.
func (d *datagrams) send(b []byte, to sender) {
	switch {
	case b == nil:
	case d.wildcard:
		_, _ = dns.WriteToSessionUDP(d.UDPConn, b, to.session)
	default:
		_, _ = d.WriteToUDPAddrPort(b, to.addr)
	}
}

// serveUDP handles datagrams until the socket is closed. It starts a goroutine only for a query
// that must wait for another server.
func (s *Server) serveUDP(ctx context.Context, d *datagrams) {
	in, out := make([]byte, maxQuery+1), make([]byte, dns.MaxMsgSize)
	for {
		n, from, err := d.receive(in)
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			continue
		}
		x := s.begin(in[:n], from.addr.Addr(), false)
		if x == nil {
			continue
		}
		if x.waits() {
			select {
			case s.waiting <- struct{}{}:
				s.work.Go(func() {
					s.wait(ctx, x)
					d.send(s.finish(x, nil), from)
					<-s.waiting
				})
				continue
			default:
				s.reject(x, dns.RcodeServerFailure, overloaded)
			}
		}
		d.send(s.finish(x, out), from)
	}
}
