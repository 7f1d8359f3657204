package peertest

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// maxInFlight is the number of bytes that a pipe buffers before its writer blocks.
const maxInFlight = 1 << 20

// pipe is one direction of an in-memory connection.
type pipe struct {
	link *link

	mu           sync.Mutex // guards the following fields
	packets      []packet
	size         int
	err          error         // non-nil once writing has stopped
	broken       bool          // the connection was reset; reads fail even during a cut
	readerClosed bool          // the writer sees this only while the link is not cut
	changed      chan struct{} // closed and replaced at each change
}

type packet struct {
	data    []byte
	arrival time.Time // arrival time
}

func newPipe(l *link) *pipe { return &pipe{link: l, changed: make(chan struct{})} }

func (h *pipe) signal() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// closeWrite stops writes. The reader receives the data in flight, and then err.
func (h *pipe) closeWrite(err error) {
	h.mu.Lock()
	if h.err == nil {
		h.err = err
		h.signal()
	}
	h.mu.Unlock()
}

// fail discards the data in flight, and makes reads and writes fail with err immediately.
func (h *pipe) fail(err error) {
	h.mu.Lock()
	h.err, h.broken = err, true
	h.packets, h.size = nil, 0
	h.signal()
	h.mu.Unlock()
}

// abort stops writes and discards the data in flight. The reader sees ECONNRESET once the link is
// not cut.
func (h *pipe) abort() {
	h.mu.Lock()
	h.err, h.packets, h.size = syscall.ECONNRESET, nil, 0
	h.signal()
	h.mu.Unlock()
}

// closeRead records that the reader has closed its end.
func (h *pipe) closeRead() {
	h.mu.Lock()
	h.readerClosed = true
	h.signal()
	h.mu.Unlock()
}

func (h *pipe) write(b []byte, d *deadline) (n int, err error) {
	for len(b) > 0 {
		cut, delay, linkChanged := h.link.state()
		k, changed, err := h.tryWrite(b, delay, cut)
		if err != nil {
			return n, err
		}
		if n, b = n+k, b[k:]; k > 0 {
			continue
		}
		select {
		case <-d.expired():
			return n, os.ErrDeadlineExceeded
		case <-changed:
		case <-linkChanged:
		}
	}
	return n, nil
}

// tryWrite queues as much of b as fits. If nothing fits, it returns a channel to wait on.
func (h *pipe) tryWrite(b []byte, delay time.Duration, cut bool) (n int, changed <-chan struct{}, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case errors.Is(h.err, io.EOF): // The local end was closed.
		return 0, nil, net.ErrClosed
	case h.err != nil:
		return 0, nil, h.err
	case h.readerClosed && !cut:
		return 0, nil, syscall.EPIPE
	}
	n = min(maxInFlight-h.size, len(b))
	if n == 0 {
		return 0, h.changed, nil
	}
	h.packets = append(h.packets, packet{data: append([]byte(nil), b[:n]...), arrival: time.Now().Add(delay)})
	h.size += n
	h.signal()
	return n, nil, nil
}

func (h *pipe) read(b []byte, d *deadline) (int, error) {
	for {
		expired := d.expired()
		select {
		case <-expired:
			return 0, os.ErrDeadlineExceeded
		default:
		}
		cut, _, linkChanged := h.link.state()
		n, wait, changed, err := h.tryRead(b, cut)
		if n > 0 || err != nil {
			return n, err
		}
		var timer <-chan time.Time
		if wait > 0 {
			timer = time.After(wait)
		}
		select {
		case <-timer:
		case <-changed:
		case <-linkChanged:
		case <-expired:
		}
	}
}

// tryRead copies data that has arrived into b. If there is none, it returns a channel to wait on,
// and the time until the next packet arrives, if any.
func (h *pipe) tryRead(b []byte, cut bool) (n int, wait time.Duration, changed <-chan struct{}, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.broken {
		return 0, 0, nil, h.err
	}
	if h.readerClosed {
		return 0, 0, nil, net.ErrClosed
	}
	if cut {
		return 0, 0, h.changed, nil
	}
	if len(h.packets) == 0 {
		return 0, 0, h.changed, h.err
	}
	p := &h.packets[0]
	if wait = time.Until(p.arrival); wait > 0 {
		return 0, wait, h.changed, nil
	}
	n = copy(b, p.data)
	p.data = p.data[n:]
	h.size -= n
	if len(p.data) == 0 {
		h.packets = h.packets[1:]
	}
	h.signal()
	return n, 0, nil, nil
}

// memConn is one end of an in-memory connection.
type memConn struct {
	n                           *Network
	local, remote               string
	in, out                     *pipe
	readDeadline, writeDeadline deadline
	abortOnClose                atomic.Bool // Close discards the data in flight
}

// SetLinger behaves like net.TCPConn.SetLinger(0), regardless of its argument.
func (c *memConn) SetLinger(int) error {
	c.abortOnClose.Store(true)
	return nil
}

var _ net.Conn = (*memConn)(nil)

func newMemConn(n *Network, local, remote string, in, out *pipe) *memConn {
	c := &memConn{n: n, local: local, remote: remote, in: in, out: out}
	c.readDeadline.done, c.writeDeadline.done = make(chan struct{}), make(chan struct{})
	return c
}

// Read implements net.Conn.
func (c *memConn) Read(b []byte) (int, error) { return c.in.read(b, &c.readDeadline) }

// Write implements net.Conn.
func (c *memConn) Write(b []byte) (int, error) { return c.out.write(b, &c.writeDeadline) }

// Close implements net.Conn. Once the link is not cut, the other end reads the data in flight and
// then EOF.
func (c *memConn) Close() error {
	c.n.mu.Lock()
	delete(c.n.conns, c)
	c.n.mu.Unlock()
	if c.abortOnClose.Load() {
		c.out.abort()
	} else {
		c.out.closeWrite(io.EOF)
	}
	c.in.closeRead()
	return nil
}

// LocalAddr implements net.Conn.
func (c *memConn) LocalAddr() net.Addr { return address(c.local) }

// RemoteAddr implements net.Conn.
func (c *memConn) RemoteAddr() net.Addr { return address(c.remote) }

// SetDeadline implements net.Conn.
func (c *memConn) SetDeadline(t time.Time) error {
	c.readDeadline.set(t)
	c.writeDeadline.set(t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *memConn) SetReadDeadline(t time.Time) error { c.readDeadline.set(t); return nil }

// SetWriteDeadline implements net.Conn.
func (c *memConn) SetWriteDeadline(t time.Time) error { c.writeDeadline.set(t); return nil }

// deadline provides a channel that is closed at a settable time.
type deadline struct {
	mu    sync.Mutex // guards the following fields
	timer *time.Timer
	done  chan struct{}
}

func (d *deadline) expired() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.done
}

func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil && !d.timer.Stop() {
		<-d.done // The timer has fired; wait until it has closed the channel.
	}
	d.timer = nil
	select {
	case <-d.done:
		d.done = make(chan struct{})
	default:
	}
	if t.IsZero() {
		return
	}
	done := d.done
	if wait := time.Until(t); wait > 0 {
		d.timer = time.AfterFunc(wait, func() { close(done) })
	} else {
		close(done)
	}
}
