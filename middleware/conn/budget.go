// Package conn manages a server's connections below the HTTP layer.
//
// A [Budget] limits the number of open connections across listeners. The connections that it
// accepts also avoid most of the system calls that net/http makes around each request. [HungUp]
// detects requests whose clients gave up while the process was paused. [OwnerOf] tells which user of
// this machine opened a connection.
//
// [Memory] limits the bytes that the requests and responses on all connections hold.
package conn

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// TooMany is the HTTP response for a connection over the limit. It is sent without reading a
// request.
const TooMany = "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain;charset=UTF-8\r\nConnection: close\r\nContent-Length: 47\r\n\r\ntoo many connections: try another server, later"

// rejectTimeout limits the write of a rejection message.
const rejectTimeout = 100 * time.Millisecond

// reserveDivisor reserves a tenth of a budget for each listener, so that clients that fill one port
// leave the other ports reachable.
const reserveDivisor = 10

// Budget limits the total number of open connections across several listeners. It is safe for
// concurrent use.
type Budget struct {
	limit               int
	reservedPerListener int // connections reserved for each listener

	mu        sync.Mutex // guards listeners, and each listener's open count
	listeners []*limitedListener
}

// NewBudget returns a Budget that allows limit connections.
func NewBudget(limit int) *Budget {
	return &Budget{limit: limit, reservedPerListener: limit / reserveDivisor}
}

// Limit wraps l so that its connections count against the budget. A connection over the limit is
// sent the rejection message and closed; existing connections are unaffected. The returned function
// reports the listener's number of open connections.
func (b *Budget) Limit(l net.Listener, rejection string) (_ net.Listener, open func() int64) {
	x := &limitedListener{Listener: l, budget: b, rejection: rejection}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.listeners = append(b.listeners, x)
	return x, x.openCount
}

// Open returns the number of open connections across all listeners.
func (b *Budget) Open() (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range b.listeners {
		n += l.openConns
	}
	return n
}

// acquire counts a new connection for l, or returns false if the budget is exhausted. Every other
// listener is charged for its open connections or its reserve, whichever is larger.
func (b *Budget) acquire(l *limitedListener) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	available := b.limit
	for _, x := range b.listeners {
		if x != l {
			available -= max(x.openConns, b.reservedPerListener)
		}
	}
	if l.openConns >= available {
		return false
	}
	l.openConns++
	return true
}

func (b *Budget) release(l *limitedListener) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.openConns--
}

type limitedListener struct {
	net.Listener

	budget    *Budget
	rejection string
	openConns int // guarded by budget.mu
}

func (l *limitedListener) openCount() int64 {
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	return int64(l.openConns)
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.budget.acquire(l) {
			x := &countedConn{socket: c, listener: l}
			x.init(Direct(c))
			return x, nil
		}
		// The message fits in the socket buffer, so writing it does not stall the accept loop.
		if l.rejection != "" {
			_ = c.SetDeadline(time.Now().Add(rejectTimeout))
			_, _ = c.Write([]byte(l.rejection))
		}
		_ = c.Close()
	}
}

type countedConn struct {
	lazyConn

	socket   net.Conn
	listener *limitedListener
	once     sync.Once
	headers  headerMeter
	owner    atomic.Pointer[Owner] // nil until OwnerOf needs it
}

// Socket returns the underlying connection, without the optimizations for net/http. The caller must
// still close c to release its slot in the budget.
func (c *countedConn) Socket() net.Conn { return c.socket }

// SyscallConn implements syscall.Conn. It fails if the underlying connection does not implement
// that interface.
func (c *countedConn) SyscallConn() (syscall.RawConn, error) {
	if s, ok := c.Conn.(syscall.Conn); ok {
		return s.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.once.Do(func() { c.listener.budget.release(c.listener) })
	return c.lazyConn.Close()
}
