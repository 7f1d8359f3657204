package park_test

import (
	"bytes"
	"io"
	"net/http"
	"runtime"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	getRequest  = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	postRequest = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\na=b"
)

// exchange sends data that completes one request, and reads the response.
func (c *client) exchange(data string) {
	c.t.Helper()
	if _, err := io.WriteString(c.c, data); err != nil {
		c.t.Fatal(err)
	}
	c.expectBody("hello")
}

func awaitIdleInLot(t *testing.T) {
	t.Helper()
	need.Linux(t, "to watch connections with epoll")
	stacks := make([]byte, 1<<20)
	wait.True(t, "no connection has a goroutine", func() bool {
		return !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("net/http.(*conn).serve"))
	})
}

func TestKeepAliveLosesNoBytes(t *testing.T) {
	h := newTestServer(t, park.Options{})
	for _, next := range []string{postRequest, "\r\n" + getRequest} {
		for split := range len(next) {
			c := h.dial()
			c.exchange(postRequest + next[:split])
			c.exchange(next[split:])
			c.exchange(getRequest)
		}
	}
}

func TestIdleConnectionStaysOpen(t *testing.T) {
	h := newTestServer(t, park.Options{Max: 1})
	idle := h.dial()
	for range 10 { // a busy connection also moves to the Lot in the end
		idle.exchange(getRequest)
	}
	awaitIdleInLot(t)
	poll := h.dial()
	poll.send("/wait?for=1h") // the idle connection does not count toward Max
	h.nextGuest()
	idle.exchange(getRequest) // and a full Lot still holds it
	awaitIdleInLot(t)
	h.lot.Release()
	poll.expectBody("")
	wait.Equal(t, "open connections", 1, h.open)
	idle.exchange(getRequest)
	if n := h.states[http.StateClosed].Load(); n != 0 {
		t.Errorf("StateClosed was reported %d times for an open connection", n)
	}
}

func TestIdleConnectionCloses(t *testing.T) {
	for _, tt := range []struct {
		name string
		idle time.Duration
		end  func(*testServer, *client)
	}{
		{"idle timeout", 100 * time.Millisecond, func(*testServer, *client) {}},
		{"disconnect", time.Hour, func(_ *testServer, c *client) { _ = c.c.Close() }},
		{"shutdown", time.Hour, func(h *testServer, _ *client) { _ = h.lot.Close() }},
		{"request during shutdown", time.Hour, func(h *testServer, _ *client) {
			_ = h.lot.Close()
			h.dial().exchange(getRequest)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newTestServer(t, park.Options{Idle: tt.idle})
			c := h.dial()
			c.exchange(getRequest)
			awaitIdleInLot(t)
			tt.end(h, c)
			wait.Equal(t, "open connections", 0, h.open)
		})
	}
}

// In net/http, an idle connection holds a goroutine and 8 KB of buffers.
func TestIdleConnectionMemoryBudget(t *testing.T) {
	const connections, budget = 200, 2500 // bytes, including the client's socket
	liveHeap := func() int64 {
		runtime.GC()
		runtime.GC() // empties the buffer pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	h := newTestServer(t, park.Options{Idle: time.Hour})
	before := liveHeap()
	for range connections {
		h.dial().exchange(getRequest)
	}
	awaitIdleInLot(t)
	size := (liveHeap() - before) / connections
	t.Logf("%d bytes per idle connection", size)
	if size > budget || h.open() != connections {
		t.Errorf("%d connections are open; want %d, with at most %d bytes each", h.open(), connections, budget)
	}
}
