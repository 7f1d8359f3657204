package park

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

// A connection is busy once busyStreak responses in a row have each followed the previous response
// within busyInterval. It then waits in net/http for up to that long.
const (
	busyStreak   = 2
	busyInterval = 250 * time.Millisecond
)

// recheckInterval is the number of requests after which a busy connection is checked for short requests.
const recheckInterval = 16

// KeepAlive wraps a listener of srv, so that its connections wait in the Lot between
// requests. It does not affect TLS connections, or systems without a poller. srv must also serve
// [Lot.Listener].
//
// short lists the methods and paths, such as "GET /a", whose requests the Lot passes to srv.Handler itself if they
// are small and arrive whole. Their handlers may wait, but must not compute for long or send trailers.
//
// Call KeepAlive once, before srv starts. srv.ConnState does not see short requests. It sees a connection return
// as StateNew, and sees StateClosed only if srv really closes the connection.
func (l *Lot) KeepAlive(srv *http.Server, from net.Listener, short ...string) net.Listener {
	if !canWatch {
		return from
	}
	next := srv.ConnState
	srv.ConnState = func(c net.Conn, state http.ConnState) {
		kept, ok := c.(*keptConn)
		switch {
		case ok && state == http.StateIdle:
			kept.beginIdle()
		case ok && state == http.StateClosed && kept.phase.CompareAndSwap(phaseLeaving, phaseAway):
			_ = c.SetDeadline(time.Time{}) // an expiring deadline would wake a thread for nothing
			if l.holdIdle(kept, kept.idleDeadline, false) != nil {
				l.o.Closed(c)
				_ = c.Close()
			}
			return
		}
		if next != nil {
			next(c, state)
		}
	}
	p := &port{srv: srv, ctx: context.WithValue(context.Background(), http.ServerContextKey, srv), short: map[string]bool{}}
	for _, request := range short {
		p.short[request] = true
	}
	return &keptListener{Listener: from, lot: l, port: p}
}

type keptListener struct {
	net.Listener
	lot  *Lot
	port *port
}

// Accept implements net.Listener. It wraps only the connections that have a file descriptor, and leaves those
// with the Lot whose first request may be short.
func (l *keptListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		socket, ok := c.(syscall.Conn)
		if !ok {
			return c, err
		}
		raw, err := socket.SyscallConn()
		if err != nil {
			return c, nil //nolint:nilerr // net/http needs no file descriptor
		}
		kept := &keptConn{Conn: c, raw: raw, port: l.port}
		if !l.holdNew(kept) {
			return kept, nil
		}
	}
}

// holdNew reports whether the Lot has taken a new connection.
func (l *keptListener) holdNew(c *keptConn) bool {
	timeout := l.port.srv.ReadHeaderTimeout
	if len(l.port.short) == 0 || timeout <= 0 {
		return false
	}
	x := newExchange()
	defer x.release()
	data, err := x.receive(c, maxShortBytes, true)
	if !errors.Is(err, syscall.EAGAIN) && !l.port.mayBeShort(data) {
		return false
	}
	c.headerDeadline = time.Now().Add(timeout)
	return l.lot.holdIdle(c, c.headerDeadline, true) == nil
}

// The phases of a keptConn. After a response, net/http reports StateIdle, sets the idle deadline, waits
// for the first bytes of a request, and sets the header deadline. keptConn follows these steps, because
// only a read between the two deadlines is outside a request, and may be ended with a false EOF.
const (
	phaseServing   int32 = iota
	phaseResponded       // StateIdle was reported
	phaseWaiting         // the idle deadline was set
	phaseLeaving         // Read has returned a false EOF
	phaseAway            // the Lot took the connection, and net/http has not read from it since
)

// keptConn makes net/http let go of an idle connection: it reports EOF, and ignores the Close that
// follows. Unlike a hijack, this lets net/http finish the response and reuse its buffers.
type keptConn struct {
	net.Conn
	raw   syscall.RawConn
	port  *port
	phase atomic.Int32

	// Only the goroutine that serves the connection writes the following fields.
	bufferSize   int       // size of net/http's read buffer
	streak       int       // consecutive responses within busyInterval of the previous one, up to busyStreak
	idleSince    time.Time // when the last response ended
	idleDeadline time.Time // the idle deadline that net/http set; zero if there is none
	busyDeadline time.Time // how long a busy connection waits in net/http
	busyReads    int       // requests that have arrived while the connection waited in net/http

	headerDeadline time.Time // limits the first request's header, if the Lot held the new connection
	remote         string    // caches remoteAddress
}

func (c *keptConn) remoteAddress() string {
	if c.remote == "" {
		c.remote = c.RemoteAddr().String()
	}
	return c.remote
}

func (c *keptConn) beginIdle() {
	now := time.Now()
	c.streak = min(c.streak+1, busyStreak)
	if now.Sub(c.idleSince) >= busyInterval {
		c.streak = 0
	}
	c.idleSince = now
	c.phase.Store(phaseResponded)
}

// SetReadDeadline implements net.Conn.
func (c *keptConn) SetReadDeadline(t time.Time) error {
	if !c.headerDeadline.IsZero() { // net/http would start the header timeout again
		t, c.headerDeadline = c.headerDeadline, time.Time{}
	}
	switch c.phase.Load() {
	case phaseResponded:
		c.idleDeadline = t
		c.phase.Store(phaseWaiting)
	case phaseWaiting:
		c.phase.Store(phaseServing)
	}
	return c.Conn.SetReadDeadline(t)
}

// Read implements net.Conn.
func (c *keptConn) Read(p []byte) (int, error) {
	if c.bufferSize == 0 {
		c.bufferSize = len(p)
	}
	switch phase := c.phase.Load(); {
	case phase == phaseWaiting && len(p) == c.bufferSize: // a shorter read means that bytes are buffered
		return c.readIdle(p)
	case phase == phaseAway:
		// Some clients send an empty line after a body. net/http skips it, except on a new connection.
		c.phase.Store(phaseServing)
		n, err := c.Conn.Read(p)
		return copy(p, bytes.TrimLeft(p[:n], "\r\n")), err
	default:
		return c.Conn.Read(p)
	}
}

// readIdle waits briefly for the next request if c is busy. If c is not busy or no request arrives, it
// reports a false EOF, which hands c to the Lot.
func (c *keptConn) readIdle(p []byte) (int, error) {
	limit := c.idleSince.Add(busyInterval)
	if c.streak == busyStreak && (c.idleDeadline.IsZero() || limit.Before(c.idleDeadline)) {
		// Reuse the deadline while half of the interval remains. A new one for every request costs more.
		if c.busyDeadline.Sub(c.idleSince) < busyInterval/2 {
			c.busyDeadline = limit
		}
		_ = c.Conn.SetReadDeadline(c.busyDeadline) // if the connection is closed, Read fails too
		n, err := c.Conn.Read(p)
		_ = c.Conn.SetReadDeadline(c.idleDeadline)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			c.recheck(p[:n])
			return n, err
		}
	}
	c.phase.Store(phaseLeaving)
	return 0, io.EOF
}

// recheck occasionally ends the streak of a busy connection that has received a short request. A proxy's
// connection would otherwise never return to the Lot.
func (c *keptConn) recheck(request []byte) {
	c.busyReads++
	if c.busyReads%recheckInterval != 0 || len(request) > maxShortBytes {
		return
	}
	x := newExchange()
	defer x.release()
	if x.parse(c.port, request) != nil {
		c.streak = 0
	}
}

// Close implements net.Conn.
func (c *keptConn) Close() error {
	if c.phase.Load() == phaseLeaving {
		return nil
	}
	return c.Conn.Close()
}

// LocalAddr implements net.Conn. net/http calls it at the start of a connection's goroutine, when
// the stack is cheapest to grow. A request would otherwise copy a deep stack several times.
func (c *keptConn) LocalAddr() net.Addr {
	growStack(false)
	return c.Conn.LocalAddr()
}

// growStack has a frame that needs a stack of 16 KB. The parameter keeps the compiler from removing
// the frame.
//
//go:noinline
func growStack(touch bool) {
	if touch {
		var frame [8 << 10]byte
		runtime.KeepAlive(&frame)
	}
}

// NetConn returns the underlying connection.
func (c *keptConn) NetConn() net.Conn { return c.Conn }

// SyscallConn implements syscall.Conn.
func (c *keptConn) SyscallConn() (syscall.RawConn, error) { return c.raw, nil }
