package udp

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/push"
)

// peer is one UDP subscriber. Its mutable fields are guarded by Server.mu.
type peer struct {
	server  *Server
	id      string
	addr    netip.AddrPort
	refused bool // the egress rule forbids its address

	notified time.Time // time of the last push
	open     []*entry  // unacknowledged pushes, oldest first
}

var _ push.Conn = (*peer)(nil)

// Send sends m as one datagram without waiting for the acknowledgment. A message that can never be
// sent counts as failed but returns no error; the SDK gets the change with its next poll.
func (p *peer) Send(m push.Message) error {
	s := p.server
	if p.refused {
		s.stats.Failed()
		return nil
	}
	packet := m.Wire(s.pack.pack)
	if len(packet) > maxDatagram {
		s.stats.Failed()
		s.log.Debug("push is too large for a UDP datagram", "to", p.addr, "bytes", len(packet))
		return nil
	}
	e, dropped := p.expect(m, packet)
	if dropped {
		s.stats.Failed()
	}
	err := s.write(packet, p.addr)
	if err == nil {
		return nil
	}
	s.mu.Lock()
	waiting := s.open[ackID{p.addr, e.seq}] == e
	if waiting {
		s.forget(e)
	}
	s.mu.Unlock()
	if noWay := (*net.AddrError)(nil); errors.As(err, &noWay) {
		s.stats.Failed() // this socket can never reach the address
		return nil
	}
	return err
}

// addPending registers m before it is sent, so that its acknowledgment cannot arrive first. dropped
// reports whether the oldest pending push was evicted to make room.
func (p *peer) expect(m push.Message, packet []byte) (e *entry, dropped bool) {
	s := p.server
	now := time.Now()
	e = &entry{peer: p, seq: m.Seq, about: m, packet: packet, sent: now}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.notified = now
	if len(p.open) == maxOpen {
		s.forget(p.open[0])
		dropped = true
	}
	for _, old := range p.open {
		old.stale = old.stale || old.about.Key == m.Key
	}
	p.open = append(p.open, e)
	s.open[ackID{p.addr, e.seq}] = e
	if s.second.first == nil {
		select {
		case s.kick <- struct{}{}:
		default:
		}
	}
	s.second.add(e, now)
	return e, dropped
}

func (p *peer) remove(e *entry) {
	if i := slices.Index(p.open, e); i >= 0 {
		p.open = slices.Delete(p.open, i, i+1)
	}
}

// Close does nothing, because a UDP subscriber has no connection.
func (*peer) Close() {}
