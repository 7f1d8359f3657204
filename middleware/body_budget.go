package middleware

import (
	"io"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service"
)

// unmeteredBytes is the part of each body that is not charged to a memoryBudget. Heartbeats,
// registrations and nearly all other requests fit in it.
const unmeteredBytes = maxPreallocBytes

// errBodyBudgetExhausted rejects a body when the memory budget is exhausted.
var errBodyBudgetExhausted = service.Errorf(service.TooMany, "the server is receiving too many large requests; try again shortly")

// memoryBudget limits the total size of the bodies being received. The per-request limit is not
// enough, because a client can send many bodies concurrently and slowly.
type memoryBudget struct{ available atomic.Int64 }

func (b *memoryBudget) reserve(n int64) bool {
	if b.available.Add(-n) >= 0 {
		return true
	}
	b.available.Add(n)
	return false
}

// meteredBody is a request body that charges a memoryBudget as its bytes arrive, so that a large
// Content-Length alone reserves nothing. It is not safe for concurrent use.
type meteredBody struct {
	io.ReadCloser

	budget    *memoryBudget
	read      int64 // bytes read so far
	reserved  int64 // bytes charged to the budget
	exhausted bool  // the budget ran out; further reads fail
}

// Read implements io.Reader.
func (b *meteredBody) Read(p []byte) (int, error) {
	if b.exhausted {
		return 0, errBodyBudgetExhausted
	}
	n, err := b.ReadCloser.Read(p)
	b.read += int64(n)
	if over := b.read - unmeteredBytes - b.reserved; over > 0 {
		if !b.budget.reserve(over) {
			b.exhausted = true
			return 0, errBodyBudgetExhausted
		}
		b.reserved += over
	}
	return n, err
}

// release returns the reserved bytes to the budget.
func (b *meteredBody) release() {
	b.budget.available.Add(b.reserved)
	b.reserved = 0
}
