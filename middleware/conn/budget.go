// Package conn manages a server's connections below the HTTP layer.
//
// A [Budget] limits the number of open connections across listeners. The connections that it
// accepts also avoid most of the system calls that net/http makes around each request. [Pulse] and
// [HungUp] together detect requests whose clients gave up while the process was paused.
package conn

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

// TooMany is the HTTP response for a connection over the limit. It is sent without reading a
// request.
const TooMany = "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain;charset=UTF-8\r\nConnection: close\r\nContent-Length: 47\r\n\r\ntoo many connections: try another server, later"

// rejectTimeout limits the write of a rejection message.
const refusalTime = 100 * time.Millisecond

// reserveDivisor reserves a tenth of a budget for each listener, so that clients that fill one port
// leave the other ports reachable.
const keptShare = 10

// Budget limits the total number of open connections across several listeners. It is safe for
// concurrent use.
type Budget struct {
	limit int
	kept  int // connections reserved for each listener

	mu  sync.Mutex // guards listeners, and each listener's open count
	all []*limited
}

// NewBudget returns a Budget that allows limit connections.
func NewBudget(limit int) *Budget {
	return &Budget{limit: limit, kept: limit / keptShare}
}

// Limit wraps l so that its connections count against the budget. A connection over the limit is
// sent the string rejection and closed; existing connections are unaffected. open returns the
// listener's number of open connections.
func (b *Budget) Limit(l net.Listener, refusal string) (_ net.Listener, open func() int64) {
	x := &limited{Listener: l, budget: b, refusal: refusal}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = append(b.all, x)
	return x, x.count
}

// Open returns the number of open connections across all listeners.
func (b *Budget) Open() (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range b.all {
		n += l.open
	}
	return n
}

// acquire counts a new connection for l, or returns false if the budget is exhausted. Every other
// listener is charged for its open connections or its reserve, whichever is larger.
func (b *Budget) take(l *limited) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	left := b.limit
	for _, x := range b.all {
		if x != l {
			left -= max(x.open, b.kept)
		}
	}
	if l.open >= left {
		return false
	}
	l.open++
	return true
}

func (b *Budget) give(l *limited) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.open--
}

type limited struct {
	net.Listener

	budget  *Budget
	refusal string
	open    int // guarded by budget.mu
}

func (l *limited) count() int64 {
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	return int64(l.open)
}

// Accept implements net.Listener.
func (l *limited) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.budget.take(l) {
			x := &counted{of: l}
			x.init(c)
			return x, nil
		}
		// The message fits in the socket buffer, so writing it does not stall the accept loop.
		if l.refusal != "" {
			_ = c.SetDeadline(time.Now().Add(refusalTime))
			_, _ = c.Write([]byte(l.refusal))
		}
		_ = c.Close()
	}
}

type counted struct {
	lazy

	of   *limited
	once sync.Once
}

// Socket returns the underlying connection, without the optimizations for net/http. The caller must
// still close c to release its slot in the budget.
func (c *counted) Socket() net.Conn { return c.Conn }

// SyscallConn implements syscall.Conn. It fails if the underlying connection does not.
func (c *counted) SyscallConn() (syscall.RawConn, error) {
	if s, ok := c.Conn.(syscall.Conn); ok {
		return s.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// Close implements net.Conn.
func (c *counted) Close() error {
	c.once.Do(func() { c.of.budget.give(c.of) })
	return c.lazy.Close()
}
