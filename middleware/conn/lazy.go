package conn

import (
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// watchDelay is how long a background read waits before it reads from the socket. Most requests
	// finish sooner.
	patience = 100 * time.Millisecond
	// deadlineSlack is how late a distant read deadline may fire. It lets a deadline that advances
	// with each request be set only occasionally.
	lateness = time.Second
	// slackThreshold is the distance beyond which a deadline gets deadlineSlack.
	far = 10 * lateness
)

// lazyConn avoids most of the socket operations that net/http performs around each request.
//
// While a handler runs, net/http reads one byte in a background goroutine to detect a disconnect,
// and then aborts that read with a past deadline. This costs a failed system call and a goroutine
// wakeup. lazyConn parks such a read, called a watch, and passes it to the socket only if it is not
// aborted soon. A disconnect is therefore noticed up to twice watchDelay later.
//
// net/http also sets about six deadlines per request. lazyConn applies a read deadline to the
// socket only when a read depends on it.
//
// Together, these save about 10% of the CPU time of a small keep-alive request, including the
// client's; see BenchmarkRequest.
type lazy struct {
	net.Conn

	reading atomic.Int32 // reads in progress on Conn; incremented with mu held

	mu    sync.Mutex // guards the following fields
	cond  sync.Cond  // signaled when a parked watch is resolved
	want  time.Time  // the read deadline that the caller set
	set   time.Time  // the read deadline that is set on Conn
	watch watchState
	turn  uint32 // number of watches so far
	seen  uint32 // watchSeq when the timer was started
	armed bool   // the timer is running
	timer *time.Timer
}

// watchState is the state of a one-byte read that has not reached the socket.
type watchState uint8

const (
	noWatch watchState = iota
	waiting            // waiting for a deadline or for watchDelay
	ended              // its deadline has passed
	going              // about to read from the socket
)

func (c *lazy) init(conn net.Conn) {
	c.Conn = conn
	c.cond.L = &c.mu
}

// Read implements net.Conn.
func (c *lazy) Read(p []byte) (int, error) {
	c.mu.Lock()
	if len(p) == 1 && c.watch == noWatch && !c.await() {
		c.mu.Unlock()
		return 0, os.ErrDeadlineExceeded
	}
	err := c.settle(lateness)
	c.reading.Add(1)
	c.mu.Unlock()
	defer c.reading.Add(-1)
	if err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// parkWatch blocks a one-byte read. It returns true if the read must proceed to the socket, and
// false if its deadline has passed. The caller must hold c.mu.
func (c *lazy) await() bool {
	if c.late() {
		return false
	}
	c.turn++
	if !c.armed {
		c.arm()
	}
	c.watch = waiting
	for c.watch == waiting {
		c.cond.Wait()
	}
	ok := c.watch == going
	c.watch = noWatch
	return ok
}

// isPastDeadline reports whether the requested read deadline has passed.
func (c *lazy) late() bool { return !c.want.IsZero() && !c.want.After(time.Now()) }

func (c *lazy) arm() {
	c.armed, c.seen = true, c.turn
	if c.timer == nil {
		c.timer = time.AfterFunc(patience, c.tick)
	} else {
		c.timer.Reset(patience)
	}
}

// onTimer releases a watch that has been parked since the timer started. For a newer watch, it
// restarts the timer instead, because resetting the timer on every request would cost more than
// lazyConn saves.
func (c *lazy) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.armed = false
	if c.watch != waiting {
		return
	}
	if c.seen != c.turn {
		c.arm()
		return
	}
	c.resolve(going)
}

func (c *lazy) resolve(to watchState) {
	c.watch = to
	c.cond.Signal()
}

// applyDeadline sets the requested read deadline on the socket, or one up to slack later. The
// caller must hold c.mu.
func (c *lazy) settle(slack time.Duration) error {
	if c.want.Equal(c.set) {
		return nil
	}
	at := c.want
	if !at.IsZero() {
		if d := c.set.Sub(at); d >= 0 && d <= slack && !c.set.IsZero() {
			return nil
		}
		if time.Until(at) > far {
			at = at.Add(slack)
		}
	}
	c.set = at
	return c.Conn.SetReadDeadline(at)
}

// SetReadDeadline implements net.Conn.
func (c *lazy) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.want = t
	switch {
	case c.watch == waiting && c.late():
		c.resolve(ended)
	case c.watch == waiting && !t.IsZero():
		c.resolve(going)
	}
	if c.reading.Load() > 0 {
		return c.settle(0)
	}
	return nil
}

// SetDeadline implements net.Conn.
func (c *lazy) SetDeadline(t time.Time) error {
	if err := c.SetWriteDeadline(t); err != nil {
		return err
	}
	return c.SetReadDeadline(t)
}

// Close implements net.Conn.
func (c *lazy) Close() error {
	c.mu.Lock()
	if c.timer != nil {
		c.timer.Stop()
	}
	err := c.Conn.Close()
	if c.watch == waiting {
		c.resolve(going) // The read then fails on the closed socket.
	}
	c.mu.Unlock()
	return err
}
