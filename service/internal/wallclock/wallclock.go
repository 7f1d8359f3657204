// Package wallclock interprets stored times, which a wrong clock may have produced.
package wallclock

import "time"

// tolerance is the clock difference between nodes that needs no correction.
const tolerance = time.Minute

// IsFuture reports whether a time that should have passed, in Unix ms, is clearly in the future.
// Either the clock that stored it was ahead, or this node's clock is behind.
func IsFuture(at int64) bool { return time.Until(time.UnixMilli(at)) > tolerance }

// Age returns the time since an event, given in Unix ms. If IsFuture is true, Age returns the
// distance to the event, so that a schedule does not wait for the clock to get there. Do not use it
// to decide on deleting history.
func Age(at int64) time.Duration {
	age := time.Since(time.UnixMilli(at))
	if age < -tolerance {
		return age.Abs()
	}
	return age
}

// Retention is the clock by which old data is deleted. It does not follow a forward jump of the wall
// clock immediately, and is never ahead of the wall clock.
type Retention interface{ Now() time.Time }

// Now returns the time of r, or the wall time if r is nil.
func Now(r Retention) time.Time {
	if r == nil {
		return time.Now()
	}
	return r.Now()
}
