package middleware

import (
	"io"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service"
)

// unmeteredBytes is the part of each body that is not charged to a memoryBudget. Heartbeats,
// registrations and nearly all other requests fit in it.
const free = trusted

// errBusy rejects a body when the memory budget is exhausted.
var errBusy = service.Errorf(service.TooMany, "the server is receiving too many large requests; try again shortly")

// memoryBudget limits the total size of the bodies being received. The per-request limit is not
// enough, because a client can send many bodies concurrently and slowly.
type memory struct{ left atomic.Int64 }

func (m *memory) take(n int64) bool {
	if m.left.Add(-n) >= 0 {
		return true
	}
	m.left.Add(n)
	return false
}

// meteredBody is a request body that charges a memoryBudget as its bytes arrive, so that a large
// Content-Length alone reserves nothing. It is not safe for concurrent use.
type metered struct {
	io.ReadCloser

	memory *memory
	read   int64 // bytes read so far
	taken  int64 // bytes charged to the budget
	busy   bool  // the budget ran out; further reads fail
}

// Read implements io.Reader.
func (m *metered) Read(p []byte) (int, error) {
	if m.busy {
		return 0, errBusy
	}
	n, err := m.ReadCloser.Read(p)
	m.read += int64(n)
	if over := m.read - free - m.taken; over > 0 {
		if !m.memory.take(over) {
			m.busy = true
			return 0, errBusy
		}
		m.taken += over
	}
	return n, err
}

// release returns the reserved bytes to the budget.
func (m *metered) release() {
	m.memory.left.Add(m.taken)
	m.taken = 0
}
