// Package throttle limits how often a repeated failure is logged.
package throttle

import (
	"sync/atomic"
	"time"
)

// Interval is the minimum time between two log messages about failures.
const Interval = time.Minute

// Failures limits how often failures are logged. The zero value is ready to use, and
// it is safe for concurrent use.
type Failures struct {
	lastLogged atomic.Int64 // time of the last log message, in Unix nanoseconds
	unlogged   atomic.Int64 // failures since that message
}

// Record counts a failure and reports whether to log it. If so, n is the number of failures since
// the last message, including this one.
func (t *Failures) Record() (n int64, ok bool) {
	n, now, last := t.unlogged.Add(1), time.Now().UnixNano(), t.lastLogged.Load()
	if (last != 0 && now-last < int64(Interval)) || !t.lastLogged.CompareAndSwap(last, now) {
		return 0, false
	}
	t.unlogged.Add(-n)
	return n, true
}
