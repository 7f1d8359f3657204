package shared

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// rpcChanged is the peer call with which a node reports its writes.
const rpcChanged = "shared.changed"

// reportTimeout limits one report. A peer that takes longer finds the change by polling.
const reportTimeout = 3 * time.Second

// reportInterval is the least time between two reports. A single write is reported immediately, and
// the writes of a burst share a call and a query on each peer.
const reportInterval = 15 * time.Millisecond

// handleReport queues a peer's report of changed data and returns, so that the peer does not wait
// while applyReports reloads the data.
func (f *Follower) handleReport(_ context.Context, c changeReport) (struct{}, error) {
	f.claims.reported(&c)
	f.incoming.add(&c)
	wake(f.incomingReady)
	return struct{}{}, nil
}

// peerQueue holds the changes that have yet to be reported to one peer.
type peerQueue struct {
	pending changeBuffer
	ready   chan struct{}
	stop    context.CancelFunc
}

// broadcast reports this node's writes to all peers until ctx is canceled.
func (f *Follower) broadcast(ctx context.Context) {
	b := broadcaster{follower: f, queues: map[string]*peerQueue{}}
	defer b.wg.Wait()
	defer b.stopExcept(nil)
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.outgoingReady:
		}
		c := f.outgoing.drain()
		if c.isEmpty() {
			continue
		}
		for _, queue := range b.syncPeers(ctx) {
			queue.pending.add(&c)
			wake(queue.ready)
		}
		select {
		case <-ctx.Done():
		case <-time.After(reportInterval):
		}
	}
}

// broadcaster holds a queue for each peer. It is used by a single goroutine.
type broadcaster struct {
	follower *Follower
	queues   map[string]*peerQueue
	wg       sync.WaitGroup // tracks the queues' goroutines
}

// syncPeers returns a queue for each current peer. Each queue has its own goroutine, so that an
// unresponsive peer does not delay the others.
func (b *broadcaster) syncPeers(ctx context.Context) map[string]*peerQueue {
	peers := b.follower.o.Peers()
	b.stopExcept(peers)
	for _, addr := range peers {
		if b.queues[addr] != nil {
			continue
		}
		peerCtx, stop := context.WithCancel(ctx)
		queue := &peerQueue{ready: make(chan struct{}, 1), stop: stop}
		b.queues[addr] = queue
		b.wg.Go(func() { b.follower.sendReports(peerCtx, addr, queue) })
	}
	return b.queues
}

// stopExcept stops the queue of every peer whose address is not in currentPeers.
func (b *broadcaster) stopExcept(currentPeers []string) {
	for addr, queue := range b.queues {
		if !slices.Contains(currentPeers, addr) {
			queue.stop()
			delete(b.queues, addr)
		}
	}
}

// sendReports sends queued changes to one peer until ctx is canceled. Each call carries all changes
// that have accumulated.
func (f *Follower) sendReports(ctx context.Context, addr string, queue *peerQueue) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-queue.ready:
		}
		call, cancel := context.WithTimeout(ctx, reportTimeout)
		_, err := peer.Call[changeReport, struct{}](call, f.o.Peer, addr, rpcChanged, queue.pending.drain())
		cancel()
		if err != nil && ctx.Err() == nil {
			f.stats.failedReports.Add(1)
			f.o.Log.Debug("failed to notify peer of database change; peer will detect it by polling", "peer", addr, "error", err)
		}
	}
}
