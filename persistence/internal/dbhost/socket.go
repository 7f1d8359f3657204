package dbhost

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// stallTimeout is how long a database may send or accept nothing during a statement, unless its URL
// sets socketTimeout. It limits lack of progress, not duration, so long backups are unaffected. It
// must exceed the wait of [Host.WithNamedLock].
const stallTimeout = 30 * time.Second

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// socketTracker tracks the network connections to one database host. A host that loses power does
// not close them, and the kernel times them out only after about 15 minutes.
type socketTracker struct {
	stallTimeout time.Duration // stall timeout; 0 if the driver enforces socketTimeout

	mu   sync.Mutex // guards open
	open map[*socket]struct{}
}

// socket is a connection that is closed when a read or write stalls. It cannot use deadlines,
// because the drivers set their own.
type socket struct {
	net.Conn

	tracker      *socketTracker
	blockedSince atomic.Int64 // start of the current read or write, in Unix nanoseconds; 0 if idle
}

// wrapDial returns a dial function whose connections are tracked. dial may be nil.
func (t *socketTracker) wrapDial(dial dialFunc) dialFunc {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		c := &socket{Conn: nc, tracker: t}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.open[c] = struct{}{}
		if _, ok := nc.(syscall.Conn); ok {
			return rawSocket{c}, nil
		}
		return c, nil
	}
}

// closeWhere closes the connections that match, which fails their statements.
func (t *socketTracker) closeWhere(match func(*socket) bool) {
	t.mu.Lock()
	all := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()
	for _, c := range all {
		if match(c) {
			_ = c.Close()
		}
	}
}

func (t *socketTracker) closeAll() { t.closeWhere(func(*socket) bool { return true }) }

// closeStalled closes the connections on which a read or write has been blocked for at least d.
func (t *socketTracker) closeStalled(d time.Duration) {
	before := time.Now().Add(-d).UnixNano()
	t.closeWhere(func(c *socket) bool {
		since := c.blockedSince.Load()
		return since != 0 && since <= before
	})
}

// Read implements net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	s.blockedSince.Store(time.Now().UnixNano())
	defer s.blockedSince.Store(0)
	return s.Conn.Read(b)
}

// Write implements net.Conn. It writes in pieces, so that a large value shows progress.
func (s *socket) Write(b []byte) (n int, err error) {
	const piece = 256 << 10
	defer s.blockedSince.Store(0)
	for n < len(b) && err == nil {
		s.blockedSince.Store(time.Now().UnixNano())
		var m int
		m, err = s.Conn.Write(b[n:min(n+piece, len(b))])
		n += m
	}
	return n, err
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.tracker.mu.Lock()
	delete(s.tracker.open, s)
	s.tracker.mu.Unlock()
	return s.Conn.Close()
}

// rawSocket exposes the descriptor, by which MySQL's driver detects that the server has closed an
// idle connection.
type rawSocket struct{ *socket }

// SyscallConn implements syscall.Conn.
func (s rawSocket) SyscallConn() (syscall.RawConn, error) {
	raw, ok := s.Conn.(syscall.Conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return raw.SyscallConn()
}

// EnforceStallLimits closes stalled connections to all hosts until ctx is canceled.
func (g *Group) EnforceStallLimits(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-sleep.Tick(time.Second):
		}
		for _, s := range g.hosts {
			if all := &s.connector.sockets; all.stallTimeout > 0 {
				all.closeStalled(all.stallTimeout)
			}
		}
	}
}
