package dbsync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// rpcChanged is the peer call that reports a node's writes.
const rpcChanged = "shared.changed"

// reportTimeout limits one report. The changes of a failed report are part of the next one.
const reportTimeout = 3 * time.Second

// reportInterval is the least time between two reports for which no request waits. A single write is
// reported immediately, and the writes of a burst share a call.
const reportInterval = 15 * time.Millisecond

// peerQueue holds the changes that have yet to be reported to one peer.
type peerQueue struct {
	addr      string
	pending   changeBuffer
	turn      chan struct{} // holds a token while a report is in flight; capacity 1
	scheduled atomic.Bool   // a goroutine of broadcast is waiting for the turn
}

// acquireTurn waits until no report is in flight. It returns false if ctx is canceled first.
func (q *peerQueue) acquireTurn(ctx context.Context) bool {
	select {
	case q.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// peerQueues holds a queue for each peer. Its zero value is ready to use.
type peerQueues struct {
	mu     sync.Mutex // guards the following field
	byAddr map[string]*peerQueue
}

// update drops the queues of former peers, and returns the queues of the given peers.
func (p *peerQueues) update(peers []string) []*peerQueue {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byAddr == nil {
		p.byAddr = map[string]*peerQueue{}
	}
	maps.DeleteFunc(p.byAddr, func(addr string, _ *peerQueue) bool { return !slices.Contains(peers, addr) })
	queues := make([]*peerQueue, len(peers))
	for i, addr := range peers {
		if p.byAddr[addr] == nil {
			p.byAddr[addr] = &peerQueue{addr: addr, turn: make(chan struct{}, 1)}
		}
		queues[i] = p.byAddr[addr]
	}
	return queues
}

// get returns the queue of a peer, or nil if nothing has been queued for it yet.
func (p *peerQueues) get(addr string) *peerQueue {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byAddr[addr]
}

// report queues c for all peers.
func (f *Follower) report(c *changeReport) {
	if f.o.Peer == nil {
		return
	}
	for _, q := range f.outgoing.update(f.o.Peers()) {
		q.pending.add(c)
	}
	wake(f.outgoingReady)
}

// broadcast sends the queued changes until ctx is canceled. Each peer gets its own goroutine, so that
// an unresponsive peer does not delay the others.
func (f *Follower) broadcast(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.outgoingReady:
		}
		for _, q := range f.outgoing.update(f.o.Peers()) {
			if q.scheduled.Swap(true) {
				continue
			}
			wg.Go(func() {
				if q.acquireTurn(ctx) {
					q.scheduled.Store(false)
					_ = f.sendReport(ctx, q) // sendReport has logged a failure
				}
			})
		}
		select {
		case <-ctx.Done():
		case <-time.After(reportInterval):
		}
	}
}

// sendReport sends all changes in q with one call, and releases the turn, which the caller must hold.
func (f *Follower) sendReport(ctx context.Context, q *peerQueue) error {
	defer func() { <-q.turn }()
	c := q.pending.drain()
	if c.isEmpty() {
		return nil
	}
	call, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	_, err := peer.Call[changeReport, reportReceipt](call, f.o.Peer, q.addr, rpcChanged, c)
	if err == nil {
		return nil
	}
	q.pending.putBack(&c)
	if !errors.Is(ctx.Err(), context.Canceled) {
		f.stats.failedReports.Add(1)
		f.o.Log.Debug("failed to notify peer of database change; will retry", "peer", q.addr, "error", err)
	}
	return err
}

// AwaitPeer reports this node's writes to the peer at addr without the usual delay, and waits until
// the peer has applied them or knows that it is behind.
func (f *Follower) AwaitPeer(ctx context.Context, addr string) error {
	q := f.outgoing.get(addr)
	if q == nil {
		return nil
	}
	if !q.acquireTurn(ctx) {
		return ctx.Err()
	}
	return f.sendReport(ctx, q)
}
