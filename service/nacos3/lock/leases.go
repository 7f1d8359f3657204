package lock

import (
	"maps"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// leaseTimers measures leases on this node's monotonic clock, to detect the expiry times that a
// wrong wall clock has stored.
type leaseTimers struct {
	mu  sync.Mutex // guards the following field
	all map[Key]leaseTimer
}

type leaseTimer struct {
	end    time.Time // has a monotonic reading
	length time.Duration
}

// onCommit observes the committed ops of all nodes.
func (ts *leaseTimers) onCommit(op persistence.Op, res persistence.Result) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	switch op := op.(type) {
	case persistence.AcquireLock:
		ts.extend(op.LockKey, op.Expires.Sub(op.Now))
	case persistence.RenewLock:
		ts.extend(op.LockKey, op.Expires.Sub(op.Now))
	case persistence.ReleaseLock:
		if res.N == 0 {
			delete(ts.all, op.LockKey)
		}
	case persistence.PurgeLocks: // the leader has had two rounds to use the timers that are dropped
		maps.DeleteFunc(ts.all, func(_ Key, t leaseTimer) bool { return time.Since(t.end) > 2*purgeInterval })
	}
}

// extend records a lease that starts now. The caller must hold ts.mu.
func (ts *leaseTimers) extend(k Key, length time.Duration) {
	if end := time.Now().Add(length); end.After(ts.all[k].end) {
		ts.all[k] = leaseTimer{end, length}
	}
}

// elapsed returns the length of a lock's lease, and reports whether the lease has run out. If this
// node has not seen the lease begin, it assumes that a lease of maxLease begins now.
func (ts *leaseTimers) elapsed(k Key, maxLease time.Duration) (time.Duration, bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if _, ok := ts.all[k]; !ok {
		ts.extend(k, maxLease)
	}
	return ts.all[k].length, time.Now().After(ts.all[k].end)
}
