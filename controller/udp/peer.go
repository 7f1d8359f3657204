package udp

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/naming/push"
)

// peer is one UDP subscriber. Its mutable fields are guarded by Server.mu.
type peer struct {
	server *Server
	id     string
	addr   netip.AddrPort
	denied bool // the egress rule forbids its address

	lastPush time.Time      // time of the last push
	pending  []*pendingPush // unacknowledged pushes, oldest first

	subscriptions map[any]*subscription // by Message.Key
	acknowledges  bool                  // it has acknowledged a push
}

var _ push.Conn = (*peer)(nil)

// Send sends m as one datagram or holds it back, and does not block. A message that can never be
// sent counts as failed but returns no error; the SDK gets the change with its next poll.
func (p *peer) Send(m push.Message) error {
	s := p.server
	if !p.admit(m) {
		return nil
	}
	s.stats.Sent(m.Empty)
	if p.denied {
		s.stats.Failed()
		return nil
	}
	packet := m.Wire(s.encoder.encode)
	if len(packet) > maxDatagramSize {
		s.stats.Failed()
		s.log.Debug("push is too large for a UDP datagram", "to", p.addr, "bytes", len(packet))
		return nil
	}
	e, dropped := p.addPending(m, packet)
	if dropped {
		s.stats.Failed()
	}
	err := s.write(packet, p.addr)
	if err == nil {
		return nil
	}
	s.mu.Lock()
	waiting := s.pending[ackID{p.addr, e.seq}] == e
	if waiting {
		s.removePending(e)
	}
	if sub := p.subscriptions[m.Key]; sub != nil && sub.seq == m.Seq {
		sub.sent = time.Time{} // the retry need not wait for an acknowledgment
	}
	s.mu.Unlock()
	if _, ok := errors.AsType[*net.AddrError](err); ok {
		s.stats.Failed() // this socket can never reach the address
		return nil
	}
	return err
}

// addPending registers m before it is sent, so that its acknowledgment cannot arrive first. dropped
// reports whether the oldest pending push was evicted to make room.
func (p *peer) addPending(m push.Message, packet []byte) (e *pendingPush, dropped bool) {
	s := p.server
	now := time.Now()
	e = &pendingPush{peer: p, seq: m.Seq, msg: m, packet: packet, sent: now}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.lastPush = now
	if len(p.pending) == maxPending {
		s.removePending(p.pending[0])
		dropped = true
	}
	for _, old := range p.pending {
		old.superseded = old.superseded || old.msg.Key == m.Key
	}
	p.pending = append(p.pending, e)
	s.pending[ackID{p.addr, e.seq}] = e
	if s.firstTry.first == nil {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	s.firstTry.add(e, now)
	return e, dropped
}

func (p *peer) remove(e *pendingPush) {
	if i := slices.Index(p.pending, e); i >= 0 {
		p.pending = slices.Delete(p.pending, i, i+1)
	}
}

// Close does nothing, because a UDP subscriber has no connection.
func (*peer) Close() {}
