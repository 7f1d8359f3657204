package push

import (
	"sync"
	"time"
)

// keepReceipts is how long acknowledgements are tracked after the last question about them.
const keepReceipts = time.Minute

// receipts are the acknowledgements of the fan-outs of a topic that began after their creation.
type receipts struct {
	version int64
	expiry  *time.Timer
	acked   sync.Map // of receipt
}

type receipt struct{ id, clusters string }

// Receipts returns a test of whether a subscriber has acknowledged a state of t. version is a
// growing number that the caller gives to the present state; the first call with it pushes t again.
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

// Acked is called by a connection whose subscriber has acknowledged m.
func (m Message) Acked(id string) {
	m.Change.Arrived()
	if n, ok := m.Key.(news); ok && m.receipts != nil {
		m.receipts.acked.Store(receipt{id, n.clusters}, nil)
	}
}
