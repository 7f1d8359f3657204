//go:build linux

package nodetest_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

// fakeDisk delays the operations that a node's disk monitor times. The tests in test/cluster block
// the system calls of real processes.
type fakeDisk struct{ fault atomic.Pointer[diskFault] }

type diskFault struct {
	only   string // a part of the names of the affected operations
	delay  time.Duration
	healed chan struct{}
}

const forever = time.Hour

func (d *fakeDisk) slow(only string, delay time.Duration) (heal func()) {
	f := &diskFault{only, delay, make(chan struct{})}
	d.fault.Store(f)
	return func() {
		if d.fault.CompareAndSwap(f, nil) {
			close(f.healed)
		}
	}
}

func (d *fakeDisk) wait(operation string) {
	if f := d.fault.Load(); f != nil && strings.Contains(operation, f.only) {
		pause(f.healed, f.delay)
	}
}

// stallDisk stalls all writes of a node, only its appends, or only its applies. If the stall lasts,
// the other nodes must accept writes again.
func (s *simulation) stallDisk(node int) (heal func()) {
	resume := s.disks[node].slow([]string{"", "append", "database"}[s.hostRandom.IntN(3)], forever)
	began := time.Now()
	return func() {
		defer resume()
		if time.Since(began) < healTime {
			return
		}
		if status, body := s.publishAt((node + 1) % len(s.up)); status != http.StatusOK {
			s.failf("a write beside the stalled node %d: %d %s", node, status, body)
		}
	}
}

func (s *simulation) publishAt(node int) (status int, body string) {
	return s.call(node, http.MethodPost, "/v1/cs/configs", "group", "G", "dataId", "disk", "content", clock())
}
