package udp

import (
	"time"

	"github.com/pharos-registry/pharos/service/push"
)

// An SDK handles one datagram at a time, so outdated lists would fill its socket buffer and displace the
// newest. A push therefore waits until the subscription's previous push is acknowledged.
const (
	// maxAckWait limits that wait, because a datagram can be lost.
	maxAckWait = 2 * time.Second
	// blindInterval is the limit for a subscriber that has acknowledged nothing. It matches Nacos.
	blindInterval = 500 * time.Millisecond
)

// subscription is the state of a peer's pushes with one key. Server.mu guards it.
type subscription struct {
	// These fields describe the last push that was sent.
	seq         int64
	checksum    uint32
	sent, acked time.Time

	held  *push.Content // the newest state, which waits for that push; may be nil
	timer *time.Timer   // sends held
}

// admit reports whether m can be sent now. Otherwise, it holds m back, or drops it if it is outdated.
func (p *peer) admit(m push.Message) bool {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	sub := p.subscriptions[m.Key]
	if sub == nil {
		sub = &subscription{}
		p.subscriptions[m.Key] = sub
	}
	if m.Seq <= sub.seq || (sub.held != nil && m.Seq < sub.held.Seq) {
		return false
	}
	limit := blindInterval
	if p.acknowledges {
		limit = maxAckWait
	}
	if sub.timer != nil {
		sub.timer.Stop()
	}
	if elapsed := time.Since(sub.sent); sub.acked.IsZero() && elapsed < limit {
		sub.held, sub.timer = m.Content, time.AfterFunc(limit-elapsed, func() { p.sendHeld(m) })
		return false
	}
	*sub = subscription{seq: m.Seq, checksum: m.Checksum, sent: time.Now()}
	return true
}

func (p *peer) sendHeld(m push.Message) {
	if err := p.Send(m); err != nil { // the SDK gets the change with its next poll
		p.server.stats.Failed()
		p.server.log.Debug("failed to send UDP push", "to", p.addr, "error", err)
	}
}

// recordAck releases the push that waits for m, if any. The caller must hold Server.mu.
func (p *peer) recordAck(m push.Message) {
	p.acknowledges = true
	if sub := p.subscriptions[m.Key]; sub != nil && sub.seq == m.Seq {
		sub.acked = time.Now()
		if sub.held != nil {
			sub.timer.Reset(0)
		}
	}
}

// LastPush tells the hub about the last push with a key. acked is zero while another push is held back.
func (p *peer) LastPush(key any) (checksum uint32, sent, acked time.Time) {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	if sub := p.subscriptions[key]; sub != nil {
		checksum, sent = sub.checksum, sub.sent
		if sub.held == nil {
			acked = sub.acked
		}
	}
	return checksum, sent, acked
}

// Acknowledges tells the hub whether the subscriber has acknowledged a push.
func (p *peer) Acknowledges() bool {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	return p.acknowledges
}
