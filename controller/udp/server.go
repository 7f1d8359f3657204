// Package udp pushes service changes to Nacos 1.x SDKs over UDP. An unacknowledged datagram is
// resent once, unless a newer push has superseded it.
package udp

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// Timeouts and limits for UDP pushes. The protocol's timing matches Nacos 1.x.
const (
	// ackTimeout is how long to wait for an acknowledgment after each of the two attempts.
	ackTimeout = 10 * time.Second
	// maxPending limits the unacknowledged datagrams per subscriber. Beyond it, the oldest is
	// dropped.
	maxPending = 256
	// peerIdleTimeout is how long a subscriber is kept without pushes. The next push recreates it.
	peerIdleTimeout = time.Minute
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
	stats   *push.Stats
	rule    egress.Rule
	log     *slog.Logger
	encoder encoder
	wake    chan struct{} // wakes runRetries when firstTry becomes nonempty

	mu       sync.Mutex // guards the following fields, and those of peer and pendingPush
	conn     PacketConn // nil until Serve is called
	peers    map[string]*peer
	pending  map[ackID]*pendingPush
	firstTry timeoutQueue // pushes that were sent once
	lastTry  timeoutQueue // pushes that were resent

	deniedLoggedAt time.Time // when a denied subscriber was last logged
}

// New returns a Server that records its results in stats. Subscribers choose their own addresses,
// so it sends only to addresses that rule allows.
func New(stats *push.Stats, rule egress.Rule, log *slog.Logger) *Server {
	return &Server{
		stats:    stats,
		rule:     rule,
		log:      log,
		wake:     make(chan struct{}, 1),
		peers:    map[string]*peer{},
		pending:  map[ackID]*pendingPush{},
		firstTry: timeoutQueue{timeout: ackTimeout},
		lastTry:  timeoutQueue{timeout: ackTimeout},
	}
}

// Serve sends and receives on c until ctx is canceled, and then closes c.
func (s *Server) Serve(ctx context.Context, c PacketConn) error {
	s.mu.Lock()
	s.conn = c
	s.mu.Unlock()
	var timers sync.WaitGroup
	timers.Go(func() { s.runRetries(ctx) })
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	err := s.readAcks(ctx, c)
	timers.Wait()
	return err
}

// readAcks reads acknowledgments until the socket is closed.
func (s *Server) readAcks(ctx context.Context, c PacketConn) error {
	buf := make([]byte, maxAckSize+1)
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
		if !ok || !s.handleAck(ackID{netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port()), seq}) {
			s.log.Debug("unexpected datagram", "from", addr, "bytes", n)
		}
	}
}

// handleAck completes the push that id identifies, and reports whether it was pending.
func (s *Server) handleAck(id ackID) bool {
	s.mu.Lock()
	e := s.pending[id]
	if e != nil {
		s.removePending(e)
		e.peer.recordAck(e.msg)
	}
	s.mu.Unlock()
	if e == nil {
		return false
	}
	s.stats.Acked(time.Since(e.sent))
	e.msg.Acked(e.peer.id)
	return true
}

// removePending stops tracking e. The caller must hold s.mu.
func (s *Server) removePending(e *pendingPush) {
	delete(s.pending, ackID{e.peer.addr, e.seq})
	e.peer.remove(e)
	if e.queue != nil {
		e.queue.remove(e)
	}
}

// runRetries resends or drops expired pushes and removes idle peers, until ctx is canceled.
func (s *Server) runRetries(ctx context.Context) {
	timer := time.NewTimer(peerIdleTimeout)
	defer timer.Stop()
	sweep := time.Now().Add(peerIdleTimeout)
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-timer.C:
		}
		resend, lost := s.expire(time.Now())
		for _, e := range resend {
			if err := s.write(e.packet, e.peer.addr); err != nil {
				s.log.Debug("failed to resend UDP push", "to", e.peer.addr, "error", err)
			}
		}
		for range lost {
			s.stats.Failed()
		}
		if now := time.Now(); !now.Before(sweep) {
			s.removeIdlePeers(now)
			sweep = now.Add(peerIdleTimeout)
		}
		timer.Reset(max(0, time.Until(s.nextDeadline(sweep))))
	}
}

// expire returns the pushes to resend and the number that were dropped.
func (s *Server) expire(now time.Time) (resend []*pendingPush, lost int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := s.lastTry.popExpired(now); e != nil; e = s.lastTry.popExpired(now) {
		s.removePending(e)
		lost++
	}
	for e := s.firstTry.popExpired(now); e != nil; e = s.firstTry.popExpired(now) {
		if e.superseded {
			s.removePending(e) // superseded, so do not resend
			lost++
			continue
		}
		s.lastTry.add(e, now)
		resend = append(resend, e)
	}
	return resend, lost
}

// nextDeadline returns the earliest deadline of a pending push, but no later than limit.
func (s *Server) nextDeadline(limit time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range []*timeoutQueue{&s.firstTry, &s.lastTry} {
		if l.first != nil && l.first.deadline.Before(limit) {
			limit = l.first.deadline
		}
	}
	return limit
}

func (s *Server) removeIdlePeers(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, p := range s.peers {
		maps.DeleteFunc(p.subscriptions, func(_ any, sub *subscription) bool { return now.Sub(sub.sent) >= peerIdleTimeout })
		if len(p.pending) == 0 && len(p.subscriptions) == 0 && now.Sub(p.lastPush) >= peerIdleTimeout {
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
	n, err := c.WriteToUDPAddrPort(packet, addr)
	s.stats.Wrote(max(n, 0))
	return err
}

// Peer returns the subscriber for a client ID such as ip:port#true, creating it if necessary. It
// returns nil if the ID does not start with an IP address, a nonzero port and "#".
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
	p := &peer{server: s, id: id, addr: addr, lastPush: time.Now(), subscriptions: map[any]*subscription{}}
	if err := s.rule.Judge(addr.Addr()); err != nil {
		p.denied = true
		s.logDenied(p, err)
	}
	s.peers[id] = p
	return p
}

// logDenied logs why a subscriber gets no pushes. It logs at most once a minute, because any client
// can name any address. The caller must hold s.mu.
func (s *Server) logDenied(p *peer, reason error) {
	if p.lastPush.Sub(s.deniedLoggedAt) < time.Minute {
		return
	}
	s.deniedLoggedAt = p.lastPush
	s.log.Warn("cannot send UDP pushes to subscriber; it will get changes by polling", "to", p.addr, "error", reason)
}

// parseID returns the address in a client ID such as ip:port#true, ignoring the text after "#".
// Brackets around an IPv6 address are optional.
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
