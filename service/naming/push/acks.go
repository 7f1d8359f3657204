package push

import (
	"strings"
	"sync"
	"time"
)

// ackTrackingTTL is how long acknowledgments are tracked after the last call to Receipts.
const ackTrackingTTL = time.Minute

// ackSet records which subscribers have acknowledged a fan-out, or have polled a list, that was
// started after the set was created.
type ackSet struct {
	version int64
	expiry  *time.Timer
	acked   sync.Map // a set of ackKey
}

type ackKey struct{ id, clusters string }

// Receipts tracks acknowledgments: it returns a function that reports whether a subscriber has
// acknowledged or polled the current state of t. version is an increasing number that the caller
// assigns to that state. Receipts pushes t again if t is not being tracked yet, or if version is
// higher than the tracked version.
func (h *Hub) Receipts(t Topic, version int64) (has func(id, clusters string) bool) {
	shard := h.lock(t)
	r := h.ackSetOf(t)
	fresh := r == nil || r.version < version
	if fresh {
		r = &ackSet{version: version}
		r.expiry = time.AfterFunc(ackTrackingTTL, func() {
			if h.ackSets.CompareAndDelete(t, r) {
				h.ackSetCount.Add(-1)
			}
		})
		if _, replaced := h.ackSets.Swap(t, r); !replaced {
			h.ackSetCount.Add(1)
		}
	}
	r.expiry.Reset(ackTrackingTTL)
	shard.mu.Unlock()
	if fresh {
		h.Changed(t)
	}
	return func(id, clusters string) bool {
		_, ok := r.acked.Load(ackKey{id, clusters})
		return ok
	}
}

// ResetReceipts discards the acknowledgments of t, so that the next call to Receipts pushes t again.
// It is for a change that has no version.
func (h *Hub) ResetReceipts(t Topic) {
	defer h.lock(t).mu.Unlock()
	if _, deleted := h.ackSets.LoadAndDelete(t); deleted {
		h.ackSetCount.Add(-1)
	}
}

// Polled records that subscriber id gets the current state of t in a response, which counts as an
// acknowledgment. Call it before reading that state.
func (h *Hub) Polled(t Topic, id, clusters string) {
	if h.ackSetCount.Load() == 0 {
		return
	}
	if r := h.ackSetOf(t); r != nil {
		r.acked.Store(ackKey{id, strings.Clone(clusters)}, nil)
	}
}

func (h *Hub) ackSetOf(t Topic) *ackSet {
	v, _ := h.ackSets.Load(t)
	r, _ := v.(*ackSet)
	return r
}

// Acked records that subscriber id has acknowledged m.
func (m Message) Acked(id string) { m.receipt().record(id) }

// receipt is the part of a Message that its acknowledgment needs.
type receipt struct {
	key    any
	change *Change
	acks   *ackSet
}

func (m Message) receipt() receipt { return receipt{m.Key, m.Change, m.acks} }

func (r receipt) record(id string) {
	r.change.Arrived()
	if k, ok := r.key.(topicKey); ok && r.acks != nil {
		r.acks.acked.Store(ackKey{id, k.clusters}, nil)
	}
}
