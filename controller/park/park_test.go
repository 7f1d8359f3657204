package park_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// guest is a park.Guest that responds with the string passed to Wake.
type guest struct {
	spot park.Spot
	gone chan struct{}
}

func (g *guest) Answer(b []byte, cause any) (head, body []byte) {
	text, _ := cause.(string)
	return append(b, "X-Guest: yes\r\n"...), []byte(text)
}

func (g *guest) Gone() { close(g.gone) }

// testServer is an HTTP server with a Lot. GET /wait parks for the given duration, and other paths
// respond immediately.
type testServer struct {
	t      *testing.T
	lot    *park.Lot
	addr   string
	guests chan *guest
	early  string // if not empty, passed to Wake before Wait

	open   func() int64
	states [http.StateClosed + 1]atomic.Int64 // calls of ConnState
}

func (s *testServer) countState(_ net.Conn, state http.ConnState) { s.states[state].Add(1) }

func newTestServer(t *testing.T, o park.Options) *testServer {
	t.Helper()
	lot, err := park.New(o)
	if err != nil {
		t.Fatal(err)
	}
	h := &testServer{t: t, lot: lot, guests: make(chan *guest, 100)}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	h.addr = l.Addr().String()
	srv := &http.Server{Handler: h, ReadHeaderTimeout: wait.Limit, IdleTimeout: o.Idle, ConnState: h.countState}
	l, h.open = conn.NewBudget(1000).Limit(l, "")
	l = lot.KeepAlive(srv, l)
	back := lot.Listener(srv)
	var running sync.WaitGroup
	running.Go(func() { _ = srv.Serve(l) })
	running.Go(func() { _ = srv.Serve(back) })
	t.Cleanup(func() {
		if err := lot.Close(); err != nil {
			t.Errorf("close the lot: %v", err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := srv.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		running.Wait()
	})
	return h
}

func (s *testServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/wait" {
		_, _ = io.WriteString(w, "hello")
		return
	}
	d, _ := time.ParseDuration(r.URL.Query().Get("for"))
	g := &guest{gone: make(chan struct{})}
	if err := s.lot.Reserve(w, r, &g.spot, g); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	if s.early != "" {
		g.spot.Wake(s.early)
	}
	g.spot.Wait(d)
	s.guests <- g
}

// client is a raw HTTP connection.
type client struct {
	t *testing.T
	c net.Conn
	r *bufio.Reader
}

func (s *testServer) dial() *client {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(wait.Limit))
	return &client{s.t, c, bufio.NewReader(c)}
}

func (c *client) send(paths ...string) {
	c.t.Helper()
	var b strings.Builder
	for _, p := range paths {
		fmt.Fprintf(&b, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", p)
	}
	if _, err := io.WriteString(c.c, b.String()); err != nil {
		c.t.Fatal(err)
	}
}

// expectBody reads a 200 response with the given body. It returns the headers, and whether the
// server will close the connection.
func (c *client) expectBody(body string) (h http.Header, closes bool) {
	c.t.Helper()
	res, err := http.ReadResponse(c.r, nil)
	if err != nil {
		c.t.Fatalf("read the answer %q: %v", body, err)
	}
	got, err := io.ReadAll(res.Body)
	if err != nil || string(got) != body || res.StatusCode != http.StatusOK {
		c.t.Fatalf("got %s %q %v, want %q", res.Status, got, err, body)
	}
	_ = res.Body.Close()
	return res.Header, res.Close
}

// expectUnavailable reads a response that must have status 503.
func (c *client) expectUnavailable() {
	c.t.Helper()
	res, err := http.ReadResponse(c.r, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	_ = res.Body.Close()
	if res.StatusCode != http.StatusServiceUnavailable {
		c.t.Fatalf("got %s, want 503", res.Status)
	}
}

func (s *testServer) nextGuest() *guest {
	s.t.Helper()
	return wait.Receive(s.t, "a parked request", s.guests)
}

func TestWokenThenReused(t *testing.T) {
	h := newTestServer(t, park.Options{})
	c := h.dial()
	for i := range 3 {
		c.send("/wait?for=1h")
		g := h.nextGuest()
		if n := h.lot.Parked(); n != 1 {
			t.Fatalf("%d parked, want 1", n)
		}
		text := fmt.Sprintf("round %d", i)
		g.spot.Wake(text)
		g.spot.Wake("too late")
		if h, _ := c.expectBody(text); h.Get("X-Guest") != "yes" || h.Get("Date") == "" {
			t.Fatalf("headers %v", h)
		}
		c.send("/other")
		c.expectBody("hello")
	}
	if n := h.lot.Parked(); n != 0 {
		t.Fatalf("%d parked at the end", n)
	}
}

func TestTimesOut(t *testing.T) {
	h := newTestServer(t, park.Options{})
	c := h.dial()
	start := time.Now()
	c.send("/wait?for=150ms")
	c.expectBody("")
	if d := time.Since(start); d < 150*time.Millisecond {
		t.Fatalf("answered after %v", d)
	}
	c.send("/other")
	c.expectBody("hello")
}

func TestWokenBeforeItParks(t *testing.T) {
	h := newTestServer(t, park.Options{})
	h.early = "early"
	c := h.dial()
	c.send("/wait?for=1h", "/other")
	c.expectBody("early")
	c.expectBody("hello")
}

func TestPipelined(t *testing.T) {
	h := newTestServer(t, park.Options{})
	c := h.dial()
	c.send("/wait?for=1h", "/other", "/wait?for=1h", "/other")
	h.nextGuest().spot.Wake("one")
	c.expectBody("one")
	c.expectBody("hello")
	h.nextGuest().spot.Wake("two")
	c.expectBody("two")
	c.expectBody("hello")
}

func TestSentWhileParked(t *testing.T) {
	h := newTestServer(t, park.Options{})
	c := h.dial()
	c.send("/wait?for=1h")
	g := h.nextGuest()
	c.send("/other")
	g.spot.Wake("one")
	c.expectBody("one")
	c.expectBody("hello")
}

func TestClientDisconnects(t *testing.T) {
	need.Linux(t, "to watch connections with epoll")
	h := newTestServer(t, park.Options{})
	for range 3 { // reuses the file descriptor
		c := h.dial()
		c.send("/wait?for=1h")
		g := h.nextGuest()
		_ = c.c.Close()
		wait.Receive(t, "the notice of the hang-up", g.gone)
		g.spot.Wake("to nobody")
		if n := h.lot.Parked(); n != 0 {
			t.Fatalf("%d parked", n)
		}
	}
}

func TestConnectionCloseIsHonored(t *testing.T) {
	h := newTestServer(t, park.Options{})
	c := h.dial()
	if _, err := io.WriteString(c.c, "GET /wait?for=1h HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	h.nextGuest().spot.Wake("bye")
	if _, closes := c.expectBody("bye"); !closes {
		t.Fatal("no Connection: close")
	}
	if _, err := c.r.ReadByte(); err != io.EOF {
		t.Fatalf("the connection is open: %v", err)
	}
}

func TestIdleTimeout(t *testing.T) {
	need.Linux(t, "to watch connections with epoll")
	h := newTestServer(t, park.Options{Idle: 100 * time.Millisecond})
	c := h.dial()
	c.send("/wait?for=1h")
	h.nextGuest().spot.Wake("one")
	c.expectBody("one")
	if _, err := c.r.ReadByte(); err != io.EOF {
		t.Fatalf("the connection is open: %v", err)
	}
}

func TestLimit(t *testing.T) {
	h := newTestServer(t, park.Options{Max: 1})
	one, two := h.dial(), h.dial()
	one.send("/wait?for=1h")
	g := h.nextGuest()
	two.send("/wait?for=1h")
	two.expectUnavailable()
	g.spot.Wake("one")
	one.expectBody("one")
}

func TestHTTP10IsParkedAndThenClosed(t *testing.T) {
	for _, headers := range []string{"", "Connection: close\r\n", "Connection: keep-alive\r\n"} {
		h := newTestServer(t, park.Options{})
		c := h.dial()
		if _, err := io.WriteString(c.c, "GET /wait?for=1h HTTP/1.0\r\n"+headers+"\r\n"); err != nil {
			t.Fatal(err)
		}
		g := h.nextGuest()
		if n := h.lot.Parked(); n != 1 {
			t.Errorf("with %q, %d requests are parked, want 1", headers, n)
		}
		g.spot.Wake("one")
		response, err := io.ReadAll(c.r)
		if text := string(response); err != nil || !strings.HasPrefix(text, "HTTP/1.0 200 OK\r\n") || !strings.HasSuffix(text, "\r\n\r\none") {
			t.Errorf("with %q, the response is %q, %v", headers, text, err)
		}
	}
}

func TestCloseRespondsToAll(t *testing.T) {
	need.Linux(t, "to watch connections with epoll")
	h := newTestServer(t, park.Options{})
	parked, idle := h.dial(), h.dial()
	idle.send("/wait?for=1h")
	h.nextGuest().spot.Wake("one")
	idle.expectBody("one")
	parked.send("/wait?for=1h")
	g := h.nextGuest()
	if err := h.lot.Close(); err != nil {
		t.Fatal(err)
	}
	if _, closes := parked.expectBody(""); !closes {
		t.Fatal("no Connection: close")
	}
	if _, err := idle.r.ReadByte(); err == nil {
		t.Fatal("an idle connection outlives the lot")
	}
	g.spot.Wake("after the end")
	late := h.dial()
	late.send("/wait?for=1h")
	late.expectUnavailable()
}

func TestConcurrentWakes(t *testing.T) {
	h := newTestServer(t, park.Options{})
	const n = 100
	clients := make([]*client, n)
	guests := make([]*guest, n)
	for i := range clients {
		clients[i] = h.dial()
		clients[i].send("/wait?for=1h")
		guests[i] = h.nextGuest()
	}
	var racing sync.WaitGroup
	for _, g := range guests {
		racing.Go(func() { g.spot.Wake("all") })
		racing.Go(func() { g.spot.Wake("all") })
	}
	racing.Wait()
	for _, c := range clients {
		c.expectBody("all")
		c.send("/other")
		c.expectBody("hello")
	}
}
