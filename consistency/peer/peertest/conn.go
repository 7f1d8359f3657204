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

// maxBufferedBytes is the number of bytes that a pipe buffers before its writer blocks.
const maxBufferedBytes = 1 << 20

// pipe is one direction of an in-memory connection.
type pipe struct {
	link *link

	mu            sync.Mutex // guards the following fields
	packets       []packet
	bufferedBytes int
	err           error         // non-nil once writing has stopped
	broken        bool          // the connection was reset; reads fail even during a cut
	readerClosed  bool          // the writer sees this only while the link is not cut
	changed       chan struct{} // closed and replaced at each change
}

type packet struct {
	data    []byte
	arrival time.Time // when the reader can first see the data
}

func newPipe(l *link) *pipe { return &pipe{link: l, changed: make(chan struct{})} }

func (p *pipe) signal() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// closeWrite stops writes. The reader receives the data in flight, and then err.
func (p *pipe) closeWrite(err error) {
	p.mu.Lock()
	if p.err == nil {
		p.err = err
		p.signal()
	}
	p.mu.Unlock()
}

// fail discards the data in flight, and makes reads and writes fail with err immediately.
func (p *pipe) fail(err error) {
	p.mu.Lock()
	p.err, p.broken = err, true
	p.packets, p.bufferedBytes = nil, 0
	p.signal()
	p.mu.Unlock()
}

// abort stops writes and discards the data in flight. The reader sees ECONNRESET once the link is
// not cut.
func (p *pipe) abort() {
	p.mu.Lock()
	p.err, p.packets, p.bufferedBytes = syscall.ECONNRESET, nil, 0
	p.signal()
	p.mu.Unlock()
}

// closeRead records that the reader has closed its end.
func (p *pipe) closeRead() {
	p.mu.Lock()
	p.readerClosed = true
	p.signal()
	p.mu.Unlock()
}

func (p *pipe) write(b []byte, d *deadline) (n int, err error) {
	select {
	case <-d.expired(): // As on a socket, the write fails even if the buffer has room.
		return 0, os.ErrDeadlineExceeded
	default:
	}
	for len(b) > 0 {
		cut, delay, linkChanged := p.link.state()
		k, changed, err := p.tryWrite(b, delay, cut)
		if err != nil {
			return n, err
		}
		n, b = n+k, b[k:]
		if k > 0 {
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
func (p *pipe) tryWrite(b []byte, delay time.Duration, cut bool) (n int, changed <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case errors.Is(p.err, io.EOF): // The local end was closed.
		return 0, nil, net.ErrClosed
	case p.err != nil:
		return 0, nil, p.err
	case p.readerClosed && !cut:
		return 0, nil, syscall.EPIPE
	}
	n = min(maxBufferedBytes-p.bufferedBytes, len(b))
	if n == 0 {
		return 0, p.changed, nil
	}
	p.packets = append(p.packets, packet{data: append([]byte(nil), b[:n]...), arrival: time.Now().Add(delay)})
	p.bufferedBytes += n
	p.signal()
	return n, nil, nil
}

func (p *pipe) read(b []byte, d *deadline) (int, error) {
	for {
		expired := d.expired()
		select {
		case <-expired:
			return 0, os.ErrDeadlineExceeded
		default:
		}
		cut, _, linkChanged := p.link.state()
		n, wait, changed, err := p.tryRead(b, cut)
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
func (p *pipe) tryRead(b []byte, cut bool) (n int, wait time.Duration, changed <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.broken {
		return 0, 0, nil, p.err
	}
	if p.readerClosed {
		return 0, 0, nil, net.ErrClosed
	}
	if cut {
		return 0, 0, p.changed, nil
	}
	if len(p.packets) == 0 {
		return 0, 0, p.changed, p.err
	}
	pkt := &p.packets[0]
	wait = time.Until(pkt.arrival)
	if wait > 0 {
		return 0, wait, p.changed, nil
	}
	n = copy(b, pkt.data)
	pkt.data = pkt.data[n:]
	p.bufferedBytes -= n
	if len(pkt.data) == 0 {
		p.packets = p.packets[1:]
	}
	p.signal()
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

// SetLinger makes Close discard the data in flight, as a linger time of 0 does in TCP. It ignores
// its argument.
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
