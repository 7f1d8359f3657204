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

// readingTTL is how long a clock reading takes precedence over later readings with a lower bound.
// It is limited because clocks drift apart by tens of microseconds per second.
const readingLife = time.Minute

// clock measures the time since this process started.
type clock struct {
	run   string // random; distinguishes successive processes at one address
	began time.Time
}

func newClock() clock { return clock{run: rand.Text()[:10], began: time.Now()} }

// timestamp returns the current time as "<process ID>-<milliseconds>".
func (c clock) text() string { return c.at(time.Since(c.began)) }

func (c clock) at(d time.Duration) string {
	return c.run + "-" + strconv.FormatInt(d.Milliseconds(), 10)
}

// isExpired reports whether the deadline limit has passed. A malformed deadline, or one in another
// process's clock, counts as expired because its age is unknown.
func (c clock) passed(limit string) bool {
	run, at, ok := parseTime(limit)
	return !ok || run != c.run || time.Since(c.began) > at
}

func parseTime(text string) (run string, at time.Duration, ok bool) {
	run, ms, found := strings.Cut(text, "-")
	n, err := strconv.ParseInt(ms, 10, 64)
	if !found || err != nil || n > int64(1<<62/time.Millisecond) || n < -int64(1<<62/time.Millisecond) {
		return "", 0, false
	}
	return run, time.Duration(n) * time.Millisecond, true
}

// remoteClocks holds the best recent reading of each peer's clock.
type clocks struct {
	base time.Time

	mu sync.Mutex // guards the following field
	at map[string]reading
}

// reading is a lower bound on a peer's clock: at the local time remoteClocks.base + d, the peer's
// clock shows at least offset + d.
type reading struct {
	run   string
	ahead time.Duration
	taken time.Time
}

func newClocks() *clocks { return &clocks{base: time.Now(), at: map[string]reading{}} }

// observe records the timestamp in a response that has just arrived from addr.
func (c *clocks) hear(addr, text string) {
	run, at, ok := parseTime(text)
	if !ok {
		return
	}
	now := time.Now()
	r := reading{run: run, ahead: at - now.Sub(c.base), taken: now}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.at[addr]; old.run != run || r.ahead >= old.ahead || now.Sub(old.taken) > readingLife {
		c.at[addr] = r
	}
}

// toRemote converts the local time t to a timestamp in the clock of the peer at addr. Without a
// reading of that clock, it returns a timestamp that every peer treats as expired.
func (c *clocks) limit(addr string, t time.Time) string {
	c.mu.Lock()
	r := c.at[addr]
	c.mu.Unlock()
	return clock{run: r.run}.at(t.Sub(c.base) + r.ahead)
}

func (c *clocks) forget(addr string) {
	c.mu.Lock()
	delete(c.at, addr)
	c.mu.Unlock()
}
