package udp

import (
	"time"

	"github.com/pharos-registry/pharos/service/naming/push"
)

// An SDK handles one datagram at a time, so outdated lists would fill its socket buffer and displace the
// newest. A push therefore waits until the subscription's previous push is acknowledged.
const (
	// maxAckWait limits that wait, because a datagram can be lost.
	maxAckWait = 2 * time.Second
	// blindInterval replaces maxAckWait for a subscriber that has never acknowledged a push. It matches Nacos.
	blindInterval = 500 * time.Millisecond
)

// subscription is the pacing state of the pushes to a peer that have the same Message.Key. Server.mu guards it.
type subscription struct {
	// These fields describe the last push that was sent.
	seq         int64
	checksum    uint32
	sent, acked time.Time // acked is zero until the push is acknowledged

	held  *push.Content // the next push, held back until the last push is acknowledged or the wait ends; may be nil
	timer *time.Timer   // sends held
}

// admit reports whether m can be sent now. Otherwise, it holds m back, replacing any push that is already held,
// or drops m if it is outdated.
func (p *peer) admit(m push.Message) bool {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	sub := p.subscriptions[m.Key]
	if sub == nil {
		sub = &subscription{}
		p.subscriptions[m.Key] = sub
	}
	// The held push's own Seq is accepted, because sendHeld submits that push again.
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
		sub.held = m.Content
		sub.timer = time.AfterFunc(limit-elapsed, func() { p.sendHeld(m) })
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

// recordAck records that m was acknowledged, and releases the push that is held back behind m, if any. The caller
// must hold Server.mu.
func (p *peer) recordAck(m push.Message) {
	p.acknowledges = true
	if sub := p.subscriptions[m.Key]; sub != nil && sub.seq == m.Seq {
		sub.acked = time.Now()
		if sub.held != nil {
			sub.timer.Reset(0)
		}
	}
}

// LastPush describes the last push that was sent for key. acked is zero if that push is unacknowledged, or if a
// newer push is held back.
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

// Acknowledges reports whether the subscriber has ever acknowledged a push.
func (p *peer) Acknowledges() bool {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	return p.acknowledges
}
