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
