package barrier

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// Limit is the longest time that a write waits for the peers.
const Limit = 500 * time.Millisecond

// Barrier tracks this node's writes, and how far each peer has confirmed them.
type Barrier struct {
	view    func() *cluster.View
	writes  atomic.Uint64 // counts the writes to all sources
	sources []*Source

	ctx    context.Context //nolint:containedctx // bounds the confirmations, which outlive their requests
	cancel context.CancelFunc
	wg     sync.WaitGroup // tracks the goroutines that request confirmations

	mu sync.Mutex // guards the peers of all sources, and orders wg.Go before Close
}

// New returns a Barrier for the members in view. The caller must call Close.
func New(view func() *cluster.View) *Barrier {
	ctx, cancel := context.WithCancel(context.Background())
	return &Barrier{view: view, ctx: ctx, cancel: cancel}
}

// Close ends all waits.
func (b *Barrier) Close() error {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.wg.Wait()
	return nil
}

// Replication describes how one kind of data reaches the peers. Either Confirm or Flush must be set.
type Replication struct {
	// Confirm returns once the peer at addr has applied the writes up to position. It has at most one
	// call in progress per peer, and the writes that arrive meanwhile share the next call.
	Confirm func(ctx context.Context, addr string, position uint64) error
	// Position returns a value that changes with each write. If it is nil, the writes are counted.
	Position func() uint64
	// Eager calls Confirm also for the writes for which no request waits. A peer then learns of them even
	// if the replication is stuck.
	Eager bool

	// Flush waits for all peers. It is for replication that already confirms its batches, and that
	// skips lagging peers itself.
	Flush func(context.Context)
}

// Source is one kind of replicated data. A peer can lag in one source only, for example if its disk is
// full.
type Source struct {
	Replication

	barrier   *Barrier
	lastWrite atomic.Uint64        // the barrier's count at the latest write to this source
	peers     map[string]*progress // by member address
}

// Add adds a source. Call it before the first request.
func (b *Barrier) Add(r Replication) *Source {
	s := &Source{Replication: r, barrier: b, peers: map[string]*progress{}}
	if s.Position == nil {
		s.Position = s.lastWrite.Load
	}
	b.sources = append(b.sources, s)
	return s
}

// Record notes that this node has changed the source. It does nothing if s is nil.
//
//nolint:contextcheck,nolintlint // exempts the callers, because a confirmation outlives their requests
func (s *Source) Record() {
	if s == nil {
		return
	}
	count := s.barrier.writes.Add(1)
	for last := s.lastWrite.Load(); last < count && !s.lastWrite.CompareAndSwap(last, count); {
		last = s.lastWrite.Load()
	}
	if s.Eager {
		s.request(nil)
	}
}

// Mark returns a value that identifies the writes so far, to be passed to Wait.
func (b *Barrier) Mark() uint64 { return b.writes.Load() }

// Wait waits until the peers have applied this node's writes since mark. It returns after at most
// limit or [Limit], whichever is shorter, and immediately if nothing has been written.
func (b *Barrier) Wait(ctx context.Context, mark uint64, limit time.Duration) {
	if b.writes.Load() == mark {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(limit, Limit))
	defer cancel()
	var waits []wait
	for _, s := range b.sources {
		if s.Confirm != nil && s.lastWrite.Load() > mark {
			waits = s.request(waits) //nolint:contextcheck // a confirmation is shared, and outlives the request
		}
	}
	for _, s := range b.sources {
		if s.Flush != nil && s.lastWrite.Load() > mark {
			s.Flush(ctx)
		}
	}
	for _, w := range waits {
		w.await(ctx)
	}
}
