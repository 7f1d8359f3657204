package distro

import (
	"context"
	"maps"
	"slices"
	"time"
)

// Manual replaces the goroutines and the network of a Syncer, so that a test decides when each
// message is written and read.
type Manual struct {
	s     *Syncer
	queue *link
}

// NewManual makes s ready. Do not run s.
func NewManual(ctx context.Context, s *Syncer) Manual {
	m := Manual{s, newLink(ctx, s, "peer", "")}
	s.links["peer"], s.allLinked = m.queue, true
	s.ready.Store(true)
	return m
}

// TakeQueued returns the IDs that were queued for replication since the last call.
func (m Manual) TakeQueued() []string {
	ids, _ := m.queue.beginBatch()
	return slices.Sorted(maps.Keys(ids))
}

// Write returns the message that carries the state of id, as a peer would decode it.
func (m Manual) Write(id string) ([]Record, error) {
	w := newWriter(256)
	if r, ok := m.s.resolveState(id); ok {
		m.s.writeRecord(w, r)
	}
	return readRecords(w.b)
}

// Deliver merges a message from a peer.
func (m Manual) Deliver(message []Record) { m.s.mergeRecords("peer", message) }

// RestartOwnership restarts all ownership periods at now.
func (r *Ring) RestartOwnership(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.epochs = append(r.epochs[:0], ringEpoch{now, r.epochs[len(r.epochs)-1].alive})
}
