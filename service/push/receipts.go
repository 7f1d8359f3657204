package push

import (
	"sync"
	"time"
)

// ackTrackingTTL is how long acknowledgments are tracked after the last call to Receipts.
const keepReceipts = time.Minute

// ackSet records which subscribers have acknowledged a fan-out that started after the set was
// created.
type receipts struct {
	version int64
	expiry  *time.Timer
	acked   sync.Map // a set of ackKey
}

type receipt struct{ id, clusters string }

// Receipts returns a function that reports whether a subscriber has acknowledged the current state
// of t. version is an increasing number that the caller assigns to that state. The first call with
// a new version pushes t again.
func (h *Hub) Receipts(t Topic, version int64) (has func(id, clusters string) bool) {
	h.mu.Lock()
	r := h.receiptsOf(t)
	fresh := r == nil || r.version < version
	if fresh {
		r = &receipts{version: version}
		r.expiry = time.AfterFunc(keepReceipts, func() { h.receipts.CompareAndDelete(t, r) })
		h.receipts.Store(t, r)
	}
	r.expiry.Reset(keepReceipts)
	h.mu.Unlock()
	if fresh {
		h.Changed(t)
	}
	return func(id, clusters string) bool {
		_, ok := r.acked.Load(receipt{id, clusters})
		return ok
	}
}

func (h *Hub) receiptsOf(t Topic) *receipts {
	v, _ := h.receipts.Load(t)
	r, _ := v.(*receipts)
	return r
}

// Acked records that subscriber id has acknowledged m.
func (m Message) Acked(id string) {
	m.Change.Arrived()
	if n, ok := m.Key.(news); ok && m.receipts != nil {
		m.receipts.acked.Store(receipt{id, n.clusters}, nil)
	}
}
