package distro

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

const (
	// flushTimeout limits the wait for a peer. A slower peer is treated as overloaded and skipped.
	flushTimeout      = 500 * time.Millisecond
	flushPollInterval = 5 * time.Millisecond
)

// Current is a read barrier: it waits until this node has received every change that the reachable
// nodes made before the call, or until flushTimeout elapses. Use it only when a response depends on
// recent changes made by other nodes.
func (s *Syncer) Current(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, m := range s.opt.Members.View().Peers() {
		wg.Go(func() {
			if _, err := s.opt.Peer.Call(ctx, m.PeerAddr(), rpcFlush, newWriter(1).b); err != nil {
				s.opt.Logger.Debug("failed to wait for pending instance changes from node", "node", m.Addr, "error", err)
			}
		})
	}
	wg.Wait()
}

// Flush waits until the members that are up or starting have stored the changes made so far, so that
// those members serve the changes, and the changes outlive this node. It skips a member whose last
// batch failed, or whose oldest unsent change is older than flushTimeout. It returns false after
// Handover, when removals are no longer replicated.
func (s *Syncer) Flush(ctx context.Context) bool {
	type batch struct {
		sent     <-chan struct{}
		deadline time.Time
	}
	v := s.opt.Members.View()
	var batches []batch
	s.mu.Lock()
	for addr, l := range s.links {
		if m, _ := v.Member(addr); m.State > cluster.Up {
			continue
		}
		if sent, oldestChange := l.sendNow(); sent != nil {
			batches = append(batches, batch{sent, oldestChange.Add(flushTimeout)})
		}
	}
	s.mu.Unlock()
	for _, b := range batches {
		select {
		case <-b.sent:
		case <-time.After(time.Until(b.deadline)):
		case <-ctx.Done():
		}
	}
	return !s.leaving.Load()
}

// handleFlush responds once no changes are pending for the calling node.
func (s *Syncer) handleFlush(ctx context.Context, _ []byte) ([]byte, error) {
	from, err := callerAddr(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	l := s.links[from]
	s.mu.Unlock()
	if l == nil {
		return nil, nil
	}
	if l.pending() > 0 {
		signal(l.skipDelay) // The link may be waiting to retry.
	}
	tick := time.NewTicker(flushPollInterval)
	defer tick.Stop()
	for l.pending() > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-l.ctx.Done():
			return nil, nil
		}
	}
	return nil, nil
}
