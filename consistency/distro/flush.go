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

// Flush waits until the changes made so far have been sent to the members that are up or starting,
// so that they outlive this node. It skips a member whose last batch failed, and waits at most
// flushTimeout. It returns false after Handover, when removals are no longer replicated.
func (s *Syncer) Flush(ctx context.Context) bool {
	v := s.opt.Members.View()
	var sent []<-chan struct{}
	s.mu.Lock()
	for addr, l := range s.links {
		if m, _ := v.Member(addr); m.State <= cluster.Up {
			if c := l.sendNow(); c != nil {
				sent = append(sent, c)
			}
		}
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	for _, c := range sent {
		select {
		case <-c:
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
