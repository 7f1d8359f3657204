package httpstop

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// backlogSize is the number of requests that wait when the stop begins.
const backlogSize = 20

// busyListener imitates a busy server, whose requests wait in the kernel's queue, or after they are accepted.
type busyListener struct {
	net.Listener

	acceptTime, readTime time.Duration // per connection
	accepted             int
}

func (l *busyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	time.Sleep(l.acceptTime) // the connection is now neither queued nor counted as open
	l.accepted++
	return lateConn{c, time.Now().Add(time.Duration(l.accepted) * l.readTime)}, nil
}

// lateConn delays reads until readableAt.
type lateConn struct {
	net.Conn

	readableAt time.Time
}

func (c lateConn) Read(b []byte) (int, error) {
	time.Sleep(time.Until(c.readableAt))
	return c.Conn.Read(b)
}

// The server needs longer than stallTimeout for its backlog.
func TestQueuedRequestsAreAnswered(t *testing.T) {
	const slow = 2 * stallTimeout / backlogSize
	for name, l := range map[string]*busyListener{"slow to accept": {acceptTime: slow}, "slow to read": {readTime: slow}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stopWithBacklog(t, l)
		})
	}
}

func stopWithBacklog(t *testing.T, l *busyListener) {
	t.Helper()
	socket, err := peer.TCP{}.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Listener = socket
	var open atomic.Int64
	port := &Port{Listener: l, Socket: socket, Open: open.Load, Server: &http.Server{
		ReadHeaderTimeout: time.Minute,
		Handler:           http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			open.Add(map[http.ConnState]int64{http.StateNew: 1, http.StateClosed: -1}[state])
		},
	}}
	dial := func() (net.Conn, error) {
		return new(net.Dialer).DialContext(t.Context(), "tcp", socket.Addr().String())
	}
	var wg sync.WaitGroup
	for range backlogSize {
		c, err := dial()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(c, "POST / HTTP/1.0\r\nContent-Length: 0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer func() { _ = c.Close() }()
			if response, err := io.ReadAll(c); !strings.HasPrefix(string(response), "HTTP/1.0 200") {
				t.Errorf("a request was lost: %q, %v", response, err)
			}
		})
	}
	wg.Go(func() {
		if err := port.Serve(port.Listener); err != nil {
			t.Errorf("Serve reported the stop as a failure: %v", err)
		}
	})
	Quiesce(t.Context(), []*Port{port}, func() {}, func() int64 { return 0 })
	if _, err := dial(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a new connection got %v, want a refusal", err)
	}
	if !Shutdown(t.Context(), []*Port{port}) {
		t.Error("Shutdown aborted requests")
	}
	wg.Wait()
}
