package persistence

import (
	"sync/atomic"
	"time"
)

// failureLogInterval is the minimum time between two log messages about failed writes.
const failureLogInterval = time.Minute

// failureThrottle limits how often failed writes are logged. The zero value is ready to use, and
// it is safe for concurrent use.
type failureThrottle struct {
	lastLogged atomic.Int64 // time of the last log message, in Unix nanoseconds
	unlogged   atomic.Int64 // failures since that message
}

// record counts a failure and reports whether to log it. If so, n is the number of failures since
// the last message, including this one.
func (t *failureThrottle) record() (n int64, ok bool) {
	n, now, last := t.unlogged.Add(1), time.Now().UnixNano(), t.lastLogged.Load()
	if (last != 0 && now-last < int64(failureLogInterval)) || !t.lastLogged.CompareAndSwap(last, now) {
		return 0, false
	}
	t.unlogged.Add(-n)
	return n, true
}
