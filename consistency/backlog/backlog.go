// Package backlog tracks the changes that a node knows of, but has not applied. A node with such changes
// is behind, and must not serve from its own data while another node can.
//
// A peer announces each write before it acknowledges the write. The node confirms the announcement once
// it has applied the change, or has recorded that it is behind. A node whose process was paused may have
// missed announcements, and is behind too.
package backlog

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// Patience is how long an announcement or a request waits for this node while another node could serve.
	Patience = 100 * time.Millisecond
	// Limit is the age at which a backlog is overdue. No request waits for an overdue backlog.
	Limit = 2 * time.Second

	attemptTimeout = 30 * time.Second
	maxRetryDelay  = time.Second
)

// Backlog is the backlog of one node. A nil Backlog is always empty.
type Backlog struct {
	clock       *lease.Clock
	afterPause  *Source
	lastPause   atomic.Int64          // the end of the latest pause that has been recorded
	oldest      atomic.Pointer[round] // nil unless the node is behind
	latest      atomic.Pointer[round] // covers all recorded changes; nil unless the node is behind
	roundQueued chan struct{}         // capacity 1

	mu   sync.Mutex // guards next, and orders the changes of oldest and latest
	next *round     // has not started yet; may be nil
}

// round applies the changes that were recorded before it started.
type round struct {
	created time.Time
	sources []*Source
	done    chan struct{} // closed when it has succeeded
}

// New returns an empty Backlog. The caller must call Run.
func New() *Backlog { return &Backlog{roundQueued: make(chan struct{}, 1)} }

// Source is one way in which changes reach the node.
type Source struct {
	backlog *Backlog
	catchUp func(context.Context) error
}

// Add adds a source. catchUp returns nil once the changes that were announced before the call are
// applied. It may be called concurrently.
func (b *Backlog) Add(catchUp func(context.Context) error) *Source { return &Source{b, catchUp} }

// WatchPauses makes the node behind after each pause that clock detects, until catchUp has succeeded.
// Call it before the Backlog is used.
func (b *Backlog) WatchPauses(clock *lease.Clock, catchUp func(context.Context) error) {
	b.clock, b.afterPause = clock, b.Add(catchUp)
}

// Confirm returns once the changes that were announced so far are either applied or in the backlog. It
// takes at most Patience, and returns immediately if the node has been behind for longer than that.
func (s *Source) Confirm(ctx context.Context) {
	if s.backlog.Age() > Patience || !s.catchUpQuickly(ctx) {
		s.Record()
	}
}

func (s *Source) catchUpQuickly(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- s.catchUp(ctx) }() // a read from a stalled disk cannot be canceled
	select {
	case err := <-result:
		return err == nil
	case <-ctx.Done():
		return false
	}
}

// Record makes the node behind until it has caught up with s.
func (s *Source) Record() {
	b := s.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = &round{created: time.Now(), done: make(chan struct{})}
		b.oldest.CompareAndSwap(nil, b.next)
		b.latest.Store(b.next)
		select {
		case b.roundQueued <- struct{}{}:
		default:
		}
	}
	if !slices.Contains(b.next.sources, s) {
		b.next.sources = append(b.next.sources, s)
	}
}

// IsBehind reports whether the backlog has changes. On a node that is not behind, it takes no lock.
func (b *Backlog) IsBehind() bool {
	if b == nil {
		return false
	}
	if end := b.clock.LastPause(); end > b.lastPause.Load() {
		b.afterPause.Record()
		b.lastPause.Store(end)
	}
	return b.latest.Load() != nil
}

// Age returns how long the oldest change has been in the backlog.
func (b *Backlog) Age() time.Duration {
	if b == nil {
		return 0
	}
	if r := b.oldest.Load(); r != nil {
		return time.Since(r.created)
	}
	return 0
}

// IsOverdue reports whether the backlog is at least as old as Limit.
func (b *Backlog) IsOverdue() bool { return b.Age() >= Limit }

// Await waits until the changes that are in the backlog now are applied, and reports whether they are.
// It gives up when the oldest of them reaches maxAge.
func (b *Backlog) Await(ctx context.Context, maxAge time.Duration) bool {
	if !b.IsBehind() {
		return true
	}
	r := b.latest.Load()
	if r == nil {
		return true
	}
	expiry := time.NewTimer(maxAge - b.Age())
	defer expiry.Stop()
	select {
	case <-r.done:
		return true
	case <-expiry.C:
	case <-ctx.Done():
	}
	return false
}

// Run applies the changes in the backlog until ctx is canceled.
func (b *Backlog) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.roundQueued:
		}
		r := b.startRound()
		for _, s := range r.sources {
			s.catchUpPatiently(ctx)
		}
		if ctx.Err() == nil {
			b.finishRound(r)
		}
	}
}

func (b *Backlog) startRound() *round {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.next
	b.next = nil
	return r
}

func (b *Backlog) finishRound(r *round) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.latest.Store(b.next)
	b.oldest.Store(b.next)
	close(r.done)
}

// catchUpPatiently returns when catchUp has succeeded or ctx is canceled.
func (s *Source) catchUpPatiently(ctx context.Context) {
	for delay := Patience; ctx.Err() == nil; delay = min(2*delay, maxRetryDelay) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := s.catchUp(attempt)
		cancel()
		if err == nil {
			return
		}
		sleep.For(ctx, delay)
	}
}

// WasPaused is [lease.Clock.WasPaused] for the clock of WatchPauses.
func (b *Backlog) WasPaused() bool { return b.clock.WasPaused() }
