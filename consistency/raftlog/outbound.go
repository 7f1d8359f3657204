package raftlog

import (
	"net"
	"sync"
	"time"
)

const (
	transportTimeout = 3 * time.Second // base timeout of a message; timeoutFor adds time for its size
	minTransportRate = 1 << 20         // assumed minimum of the network and a follower's disk, in bytes per second

	// restoreTimeout is the extra time that a follower gets to restore a snapshot, which takes many
	// writes on a possibly slow disk. If the leader timed out earlier, it would resend the snapshot
	// forever and the follower would never catch up.
	restoreTimeout = time.Minute
	// snapshotTimeoutScale effectively disables the library's snapshot timeout, which is
	// transportTimeout for each snapshotTimeoutScale bytes.
	snapshotTimeoutScale = 16
)

// timeoutFor returns the timeout for a message of the given size.
func timeoutFor(bytes int) time.Duration {
	return transportTimeout + time.Duration(bytes)*time.Second/minTransportRate
}

// outboundConn is a connection to a follower whose deadlines grow with the message size. Snapshots
// also get restoreTimeout. The Raft library uses the same short timeout for every message except
// snapshots.
type outboundConn struct {
	net.Conn

	stopped   <-chan struct{} // closed when this node stops; aborts a snapshot transfer
	watchOnce sync.Once
	closeOnce sync.Once
	closed    chan struct{}

	mu                          sync.Mutex // guards the following fields
	readDeadline, writeDeadline time.Time  // as requested by the library
	sent, prevSent              int        // bytes of the current and previous messages; two can be in flight
}

// SetDeadline implements net.Conn.
func (c *outboundConn) SetDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline, c.writeDeadline = t, t
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *outboundConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *outboundConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = t
	return nil
}

// Close implements net.Conn.
func (c *outboundConn) Close() error {
	c.closeOnce.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// deadlineFor returns the deadline for a message of the given size, to use instead of
// libraryDeadline. A zero libraryDeadline is returned unchanged. If libraryDeadline is later than
// the size-based deadline, the message is a snapshot and gets restoreTimeout in addition. A
// snapshot has a dedicated connection, which deadlineFor arranges to close when this node stops.
func (c *outboundConn) deadlineFor(libraryDeadline time.Time, bytes int) time.Time {
	own := time.Now().Add(timeoutFor(bytes))
	switch {
	case libraryDeadline.IsZero():
		return libraryDeadline
	case !libraryDeadline.After(own): // not a snapshot
		return own
	}
	c.watchOnce.Do(func() {
		go func() {
			select {
			case <-c.stopped:
				_ = c.Close()
			case <-c.closed:
			}
		}()
	})
	return own.Add(restoreTimeout)
}

// Write implements net.Conn.
func (c *outboundConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	limit := c.deadlineFor(c.writeDeadline, len(b))
	c.sent += len(b)
	c.mu.Unlock()
	if err := c.Conn.SetWriteDeadline(limit); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// Read implements net.Conn.
func (c *outboundConn) Read(b []byte) (int, error) {
	c.mu.Lock()
	limit := c.deadlineFor(c.readDeadline, c.sent+c.prevSent)
	c.mu.Unlock()
	if err := c.Conn.SetReadDeadline(limit); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.mu.Lock()
		c.sent, c.prevSent = 0, c.sent
		c.mu.Unlock()
	}
	return n, err
}
