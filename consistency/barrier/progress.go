package barrier

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// confirmTimeout limits one confirmation. It exceeds Limit, because a late confirmation shows that
	// the peer has caught up.
	confirmTimeout = 3 * time.Second
	// retryDelay is the pause after a failed confirmation.
	retryDelay = 100 * time.Millisecond
)

// round is one request for a confirmation.
type round struct {
	requested time.Time     // when the first write began to wait for it
	position  uint64        // the source's position when it started
	done      chan struct{} // closed when it has succeeded or failed
}

func newRound() *round { return &round{requested: time.Now(), done: make(chan struct{})} }

// progress is the state of one source on one peer. Barrier.mu guards its fields.
type progress struct {
	last    *round // the latest round that has started
	next    *round // the round that starts after last; nil if no write needs one
	running bool   // a goroutine is working through the rounds
	lagging bool   // the latest round that has ended failed, or was late and left further writes to confirm
}

// wait is what one write needs from one peer.
type wait struct {
	done     <-chan struct{}
	deadline time.Time // when the peer starts to count as lagging
}

func (w wait) await(ctx context.Context) {
	select {
	case <-w.done:
		return
	default:
	}
	lagging := time.NewTimer(time.Until(w.deadline))
	defer lagging.Stop()
	select {
	case <-w.done:
	case <-lagging.C:
	case <-ctx.Done():
	}
}

// request asks the responsive peers to confirm the writes so far, and appends the waits for those that
// are not lagging. It includes starting peers, which may be ready before this node notices.
func (s *Source) request(waits []wait) []wait {
	b := s.barrier
	position := s.Position()
	v := b.view()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return waits
	}
	for i := range v.Members {
		m := &v.Members[i]
		if m.Addr == v.Self || m.State > cluster.Up {
			continue
		}
		p := s.peers[m.Addr]
		if p == nil {
			p = &progress{}
			s.peers[m.Addr] = p
		}
		w := s.join(p, m, position)
		if !p.lagging {
			waits = append(waits, w)
		}
	}
	return waits
}

// join returns the wait for a round that covers position, and adds that round if there is none.
// Barrier.mu must be held.
func (s *Source) join(p *progress, m *cluster.Member, position uint64) wait {
	if !p.running && (p.last == nil || p.last.position != position) {
		p.running = true
		p.last = newRound()
		p.last.position = position
		first := p.last
		s.barrier.wg.Go(func() { s.run(p, m, first) })
	}
	r := p.last
	if r.position != position {
		if p.next == nil {
			p.next = newRound()
		}
		r = p.next
	}
	return wait{r.done, p.last.requested.Add(Limit)}
}

// run requests confirmations from m, starting with r, until m has confirmed all writes or is down.
func (s *Source) run(p *progress, m *cluster.Member, r *round) {
	for r != nil {
		if s.confirm(m.PeerAddr(), r.position) {
			r = s.advance(p, r)
		} else {
			r = s.retry(p, m.Addr, r)
		}
	}
}

// confirm reports whether the peer at addr has applied the writes up to position.
func (s *Source) confirm(addr string, position uint64) bool {
	ctx, cancel := context.WithTimeout(s.barrier.ctx, confirmTimeout)
	defer cancel()
	return s.Confirm(ctx, addr, position) == nil
}

// advance ends the successful round r, and returns the next one or nil.
func (s *Source) advance(p *progress, r *round) *round {
	s.barrier.mu.Lock()
	defer s.barrier.mu.Unlock()
	close(r.done)
	p.lagging = p.next != nil && time.Since(r.requested) > Limit
	if p.next == nil {
		p.running = false
		return nil
	}
	return s.startNext(p)
}

// retry ends the failed round r and releases all waiting writes. After a pause, it returns a new
// round, or nil if the member is down or has left.
func (s *Source) retry(p *progress, member string, r *round) *round {
	b := s.barrier
	b.mu.Lock()
	close(r.done)
	p.lagging = true
	if p.next != nil {
		close(p.next.done)
	}
	p.next = newRound()
	b.mu.Unlock()
	select {
	case <-b.ctx.Done():
	case <-time.After(retryDelay):
	}
	m, ok := b.view().Member(member)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !ok || m.State == cluster.Down || b.ctx.Err() != nil {
		delete(s.peers, member)
		return nil
	}
	return s.startNext(p)
}

// startNext makes the next round the current one. Barrier.mu must be held.
func (s *Source) startNext(p *progress) *round {
	p.last = p.next
	p.next = nil
	p.last.position = s.Position()
	return p.last
}

// AwaitInclusion waits until no write skips the member at addr because it lags.
func (b *Barrier) AwaitInclusion(ctx context.Context, addr string) error {
	const interval = 5 * time.Millisecond
	for b.skips(addr) && ctx.Err() == nil {
		sleep.For(ctx, interval)
	}
	return ctx.Err()
}

func (b *Barrier) skips(addr string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.sources, func(s *Source) bool {
		p := s.peers[addr]
		return p != nil && (p.lagging || (p.running && time.Since(p.last.requested) > Limit))
	})
}
