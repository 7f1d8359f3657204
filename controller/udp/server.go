// Package udp pushes service changes to Nacos 1.x SDKs over UDP. An unacknowledged datagram is
// resent once.
package udp

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/push"
)

// Timeouts and limits for UDP pushes. The protocol's timing matches Nacos 1.x.
const (
	// ackTimeout is how long to wait for an acknowledgment after each of the two attempts.
	ackWait = 10 * time.Second
	// maxPending limits the unacknowledged datagrams per subscriber. Beyond it, the oldest is
	// dropped.
	maxOpen = 256
	// peerIdleTimeout is how long a subscriber is kept without pushes. The next push recreates it.
	idle = time.Minute
)

// errNotServing is returned for a push before Serve is called.
var errNotServing = errors.New("the UDP socket is not open")

// PacketConn is the subset of *net.UDPConn that a Server uses.
type PacketConn interface {
	ReadFromUDPAddrPort(b []byte) (n int, addr netip.AddrPort, err error)
	WriteToUDPAddrPort(b []byte, addr netip.AddrPort) (int, error)
	Close() error
}

// Listen opens a socket on an ephemeral port, for sending pushes and receiving acknowledgments.
func Listen(ctx context.Context, bind string) (*net.UDPConn, error) {
	var lc net.ListenConfig
	c, err := lc.ListenPacket(ctx, "udp", net.JoinHostPort(bind, "0"))
	if err != nil {
		return nil, err
	}
	u, ok := c.(*net.UDPConn)
	if !ok {
		return nil, errors.Join(errors.New("not a UDP socket"), c.Close())
	}
	// The acknowledgments of a fan-out arrive in a burst, so request large buffers. Smaller ones
	// still work.
	const buffer = 4 << 20
	_ = u.SetReadBuffer(buffer)
	_ = u.SetWriteBuffer(buffer)
	return u, nil
}

// Server sends datagrams to subscribers and tracks them until they are acknowledged.
type Server struct {
	stats *push.Stats
	rule  egress.Rule
	log   *slog.Logger
	pack  packer
	kick  chan struct{} // wakes runRetries when firstTry becomes nonempty

	mu     sync.Mutex // guards the following fields, and those of peer and pendingPush
	conn   PacketConn // nil until Serve is called
	peers  map[string]*peer
	open   map[ackID]*entry
	second line // pushes that were sent once
	last   line // pushes that were resent

	refused time.Time // when a denied subscriber was last logged
}

// New returns a Server that records its results in stats. Subscribers choose their own addresses,
// so it sends only to addresses that rule allows.
func New(stats *push.Stats, rule egress.Rule, log *slog.Logger) *Server {
	return &Server{
		stats:  stats,
		rule:   rule,
		log:    log,
		kick:   make(chan struct{}, 1),
		peers:  map[string]*peer{},
		open:   map[ackID]*entry{},
		second: line{wait: ackWait},
		last:   line{wait: ackWait},
	}
}

// Serve sends and receives on c until ctx is canceled, and then closes c.
func (s *Server) Serve(ctx context.Context, c PacketConn) error {
	s.mu.Lock()
	s.conn = c
	s.mu.Unlock()
	var timers sync.WaitGroup
	timers.Go(func() { s.watch(ctx) })
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	err := s.receive(ctx, c)
	timers.Wait()
	return err
}

// readAcks reads acknowledgments until the socket is closed.
func (s *Server) receive(ctx context.Context, c PacketConn) error {
	buf := make([]byte, maxAck+1)
	for {
		n, addr, err := c.ReadFromUDPAddrPort(buf)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the socket was closed for shutdown
		}
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		if err != nil { // one subscriber's ICMP error must not affect the others
			s.log.Debug("failed to read UDP acknowledgment", "error", err)
			continue
		}
		seq, ok := ParseAck(buf[:n])
		if !ok || !s.acked(ackID{netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port()), seq}) {
			s.log.Debug("unexpected datagram", "from", addr, "bytes", n)
		}
	}
}

func (s *Server) acked(id ackID) bool {
	s.mu.Lock()
	e := s.open[id]
	if e != nil {
		s.forget(e)
	}
	s.mu.Unlock()
	if e == nil {
		return false
	}
	s.stats.Acked(time.Since(e.sent))
	e.about.Acked(e.peer.id)
	return true
}

// removePending stops tracking e. The caller must hold s.mu.
func (s *Server) forget(e *entry) {
	delete(s.open, ackID{e.peer.addr, e.seq})
	e.peer.remove(e)
	if e.line != nil {
		e.line.remove(e)
	}
}

// runRetries resends or drops expired pushes and removes idle peers, until ctx is canceled.
func (s *Server) watch(ctx context.Context) {
	timer := time.NewTimer(idle)
	defer timer.Stop()
	sweep := time.Now().Add(idle)
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.kick:
		case <-timer.C:
		}
		again, lost := s.due(time.Now())
		for _, e := range again {
			if err := s.write(e.packet, e.peer.addr); err != nil {
				s.log.Debug("failed to resend UDP push", "to", e.peer.addr, "error", err)
			}
		}
		for range lost {
			s.stats.Failed()
		}
		if now := time.Now(); !now.Before(sweep) {
			s.dropIdle(now)
			sweep = now.Add(idle)
		}
		timer.Reset(max(0, time.Until(s.nextDue(sweep))))
	}
}

// expire returns the pushes to resend and the number that were dropped.
func (s *Server) due(now time.Time) (again []*entry, lost int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := s.last.pop(now); e != nil; e = s.last.pop(now) {
		s.forget(e)
		lost++
	}
	for e := s.second.pop(now); e != nil; e = s.second.pop(now) {
		if e.stale {
			s.forget(e) // superseded, so do not resend
			lost++
			continue
		}
		s.last.add(e, now)
		again = append(again, e)
	}
	return again, lost
}

// nextDeadline returns the earliest deadline of a pending push, or limit if that is earlier.
func (s *Server) nextDue(limit time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range []*line{&s.second, &s.last} {
		if l.first != nil && l.first.due.Before(limit) {
			limit = l.first.due
		}
	}
	return limit
}

func (s *Server) dropIdle(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, p := range s.peers {
		if len(p.open) == 0 && now.Sub(p.notified) >= idle {
			delete(s.peers, id)
		}
	}
}

func (s *Server) write(packet []byte, addr netip.AddrPort) error {
	s.mu.Lock()
	c := s.conn
	s.mu.Unlock()
	if c == nil {
		return errNotServing
	}
	_, err := c.WriteToUDPAddrPort(packet, addr)
	return err
}

// Peer returns the subscriber for a client ID of the form ip:port#true, creating it if necessary.
// It returns nil for other IDs.
func (s *Server) Peer(id string) push.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peers[id]; p != nil {
		return p
	}
	addr, ok := parseID(id)
	if !ok {
		return nil
	}
	p := &peer{server: s, id: id, addr: addr, notified: time.Now()}
	if err := s.rule.Judge(addr.Addr()); err != nil {
		p.refused = true
		s.logRefused(p, err)
	}
	s.peers[id] = p
	return p
}

// logDenied logs why a subscriber gets no pushes. It logs at most once a minute, because any client
// can name any address. The caller must hold s.mu.
func (s *Server) logRefused(p *peer, why error) {
	if p.notified.Sub(s.refused) < time.Minute {
		return
	}
	s.refused = p.notified
	s.log.Warn("cannot send UDP pushes to subscriber; it will get changes by polling", "to", p.addr, "error", why)
}

// parseID parses a client ID of the form ip:port#true. Brackets around an IPv6 address are
// optional.
func parseID(id string) (netip.AddrPort, bool) {
	addr, _, ok := strings.Cut(id, "#")
	colon := strings.LastIndexByte(addr, ':')
	if !ok || colon < 0 {
		return netip.AddrPort{}, false
	}
	ip, err := netip.ParseAddr(strings.Trim(addr[:colon], "[]"))
	port, perr := strconv.ParseUint(addr[colon+1:], 10, 16)
	if err != nil || perr != nil || port == 0 {
		return netip.AddrPort{}, false
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(port)), true
}
