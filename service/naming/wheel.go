package naming

import (
	"sync"
	"time"
)

// timerWheel schedules checks with one-second resolution. Heartbeats do not update it; a check that
// finds a newer heartbeat reschedules itself. Each instance therefore costs about one check per
// timeout period.
type wheel struct {
	mu      sync.Mutex // guards the following fields; a leaf lock
	buckets map[int64]*bucket
	swept   int64 // the last Unix second that was swept
}

type bucket struct {
	regs    []*registration
	clients []*client
	tombs   []tombKey
	keys    []Key // services whose overlays or settings may have expired
}

// maxWheelSeconds limits how far ahead a check is scheduled. A later deadline gets intermediate
// checks, so that the wheel does not retain removed objects for long.
const horizon = 300

// bucketAt returns the bucket for a Unix second, clamped to the wheel's range, and the clamped
// second. w.mu must be held.
func (w *wheel) at(second int64) (*bucket, uint32) {
	second = min(max(second, w.swept+1), w.swept+horizon)
	b := w.buckets[second]
	if b == nil {
		b = &bucket{}
		w.buckets[second] = b
	}
	return b, uint32(second) //nolint:gosec // fits until the year 2106
}

// schedule schedules a check of g for when its heartbeat becomes overdue. It does nothing if an
// earlier check is pending, because that check schedules the next. entry.mu must be held.
func (w *wheel) schedule(g *registration) { w.scheduleFrom(g, g.heard()) }

// scheduleFrom is like schedule, but measures the timeout from last, in Unix ms.
func (w *wheel) scheduleFrom(g *registration, last int64) {
	if !g.client.ephemeral || g.client.connected {
		return
	}
	limit := min(g.timeout(), g.deletion())
	if !g.now.Load().Healthy {
		limit = g.deletion()
	}
	// No rounding up is needed: a timeout is exceeded 1 ms after it is reached, and a second is
	// swept only after it has ended.
	due := (last + limit) / 1000
	w.mu.Lock()
	defer w.mu.Unlock()
	if g.due != 0 && int64(g.due) <= due {
		return
	}
	b, second := w.at(due)
	g.due = second
	b.regs = append(b.regs, g)
}

// scheduleClient schedules an idle check of c no later than when, in Unix ms.
func (w *wheel) scheduleClient(c *client, when int64) {
	if !c.ephemeral || c.connected {
		return
	}
	due := when / 1000
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.due != 0 && int64(c.due) <= due {
		return
	}
	b, second := w.at(due)
	c.due = second
	b.clients = append(b.clients, c)
}

// claim reports whether *due is the given second, and clears it if so.
func (w *wheel) claim(due *uint32, second int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if int64(*due) != second { // the check was rescheduled
		return false
	}
	*due = 0
	return true
}

// isScheduled reports whether c has a pending check.
func (w *wheel) scheduled(c *client) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return c.due != 0
}

// scheduleAt schedules a check of g at a fixed time, regardless of its heartbeats.
func (w *wheel) later(g *registration, when time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b, due := w.at(when.Unix())
	g.due = due
	b.regs = append(b.regs, g)
}

// scheduleTombstone schedules the removal of a tombstone at when, in Unix ms.
func (w *wheel) bury(k tombKey, when int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b, _ := w.at(when / 1000)
	b.tombs = append(b.tombs, k)
}

// scheduleCleanup schedules an expiry check of a service's settings and overlays at when, in Unix
// ms.
func (w *wheel) cleanAt(k Key, when int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b, _ := w.at(when / 1000)
	b.keys = append(b.keys, k)
}

// takeDue removes and returns the oldest bucket whose second has ended, or nil.
func (w *wheel) take(now time.Time) (b *bucket, second int64) {
	last := now.Unix() - 1
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.swept < last {
		w.swept++
		if b := w.buckets[w.swept]; b != nil {
			delete(w.buckets, w.swept)
			return b, w.swept
		}
	}
	return nil, 0
}
