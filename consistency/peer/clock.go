package peer

import (
	"crypto/rand"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A forwarded request carries a start deadline, expressed in the receiver's clock. Without it, a
// paused process or a healed partition could deliver a write long after its caller has timed out.
//
// The clocks need not be synchronized. Each node measures time since its process started, and
// includes that time in every response. When the response arrives, the responder's clock shows at
// least that time, which gives the sender a lower bound. A delayed response can only make the
// deadline earlier, never later.

// readingTTL is how long a reading of a peer's clock is preferred to later, less precise readings.
// It is limited because clocks drift apart by tens of microseconds per second.
const readingTTL = time.Minute

// clock measures the time since this process started.
type clock struct {
	processID string // random; distinguishes successive processes at one address
	startedAt time.Time
}

func newClock() clock { return clock{processID: rand.Text()[:10], startedAt: time.Now()} }

// timestamp returns the current time as "<process ID>-<milliseconds>".
func (c clock) timestamp() string { return c.format(time.Since(c.startedAt)) }

func (c clock) format(d time.Duration) string {
	return c.processID + "-" + strconv.FormatInt(d.Milliseconds(), 10)
}

// isExpired reports whether a deadline, given as a timestamp, has passed. A malformed deadline, or
// one in another process's clock, counts as expired because its age is unknown.
func (c clock) isExpired(deadline string) bool {
	processID, at, ok := parseTimestamp(deadline)
	return !ok || processID != c.processID || time.Since(c.startedAt) > at
}

func parseTimestamp(text string) (processID string, at time.Duration, ok bool) {
	processID, ms, found := strings.Cut(text, "-")
	n, err := strconv.ParseInt(ms, 10, 64)
	if !found || err != nil || n > int64(1<<62/time.Millisecond) || n < -int64(1<<62/time.Millisecond) {
		return "", 0, false
	}
	return processID, time.Duration(n) * time.Millisecond, true
}

// remoteClocks holds the best recent reading of each peer's clock.
type remoteClocks struct {
	base time.Time

	mu       sync.Mutex // guards the following field
	readings map[string]clockReading
}

// clockReading is a lower bound on a peer's clock: at the local time remoteClocks.base + d, the peer's
// clock shows at least offset + d.
type clockReading struct {
	processID string
	offset    time.Duration
	takenAt   time.Time
}

func newRemoteClocks() *remoteClocks {
	return &remoteClocks{base: time.Now(), readings: map[string]clockReading{}}
}

// observe records the timestamp in a response that has just arrived from addr. It ignores a
// malformed timestamp, and a timestamp that is less precise than a recent reading of the same
// clock.
func (c *remoteClocks) observe(addr, text string) {
	processID, at, ok := parseTimestamp(text)
	if !ok {
		return
	}
	now := time.Now()
	r := clockReading{processID: processID, offset: at - now.Sub(c.base), takenAt: now}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.readings[addr]; old.processID != processID || r.offset >= old.offset || now.Sub(old.takenAt) > readingTTL {
		c.readings[addr] = r
	}
}

// toRemote converts the local time t to a timestamp in the clock of the peer at addr. Without a
// reading of that clock, it returns a timestamp that every peer treats as expired.
func (c *remoteClocks) toRemote(addr string, t time.Time) string {
	c.mu.Lock()
	r := c.readings[addr]
	c.mu.Unlock()
	return clock{processID: r.processID}.format(t.Sub(c.base) + r.offset)
}

func (c *remoteClocks) forget(addr string) {
	c.mu.Lock()
	delete(c.readings, addr)
	c.mu.Unlock()
}
