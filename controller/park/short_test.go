package park_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// scriptServer responds as the query of a request says; see ServeHTTP.
type scriptServer struct {
	tb   testing.TB
	lot  *park.Lot
	srv  *http.Server
	addr string
	open func() int64

	shortCount atomic.Int64 // requests that the Lot has served
	waiting    chan context.Context
	proceed    chan struct{}

	mu   sync.Mutex // guards seen
	seen []string   // the requests, as the handler saw them
}

func newScriptServer(tb testing.TB, headerTimeout, idle time.Duration, short ...string) *scriptServer {
	tb.Helper()
	need.Linux(tb, "to watch connections with epoll")
	lot, err := park.New(park.Options{Idle: idle})
	if err != nil {
		tb.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	s := &scriptServer{tb: tb, lot: lot, addr: l.Addr().String(), waiting: make(chan context.Context, 100), proceed: make(chan struct{})}
	s.srv = &http.Server{
		Handler: s, ReadHeaderTimeout: headerTimeout, IdleTimeout: idle, MaxHeaderBytes: 1 << 10,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}
	l, s.open = conn.NewBudget(1000).Limit(l, "")
	var running sync.WaitGroup
	for _, from := range []net.Listener{lot.KeepAlive(s.srv, l, short...), lot.Listener(s.srv)} {
		running.Go(func() { _ = s.srv.Serve(from) })
	}
	tb.Cleanup(func() {
		if err := errors.Join(lot.Close(), s.srv.Close()); err != nil {
			tb.Errorf("stop: %v", err)
		}
		running.Wait()
	})
	return s
}

func newShortServer(tb testing.TB) *scriptServer {
	tb.Helper()
	return newScriptServer(tb, wait.Limit, time.Hour, "GET /short", "POST /short")
}

// ServeHTTP performs the steps in the query, such as "status=404&write=10&flush".
func (s *scriptServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Context().Value(http.LocalAddrContextKey) == nil { // only net/http sets it
		s.shortCount.Add(1)
	}
	s.record(r.Method, r.RequestURI, r.Proto, r.Host, r.Header, r.ContentLength, r.Close, strings.HasPrefix(r.RemoteAddr, "127.0.0.1:"))
	for step := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, value, _ := strings.Cut(step, "=")
		s.perform(w, r, name, value)
	}
}

func (s *scriptServer) perform(w http.ResponseWriter, r *http.Request, name, value string) {
	n, _ := strconv.ParseUint(value, 10, 25)
	switch name {
	case "status":
		w.WriteHeader(min(max(int(n), 200), 999))
	case "Content-Length":
		w.Header().Set(name, strconv.FormatUint(n, 10))
	case "Content-Type", "Content-Encoding", "Connection", "X-Any":
		w.Header().Set(name, value)
	case "write":
		_, err := w.Write([]byte(strings.Repeat("<p>x", int(n))[:n]))
		s.record(errors.Is(err, http.ErrContentLength), errors.Is(err, http.ErrBodyNotAllowed))
	case "read":
		s.record(io.ReadAll(r.Body))
	case "flush":
		_ = http.NewResponseController(w).Flush()
	case "panic":
		panic("test")
	case "wait":
		s.waiting <- r.Context()
		select {
		case <-s.proceed:
		case <-r.Context().Done():
		}
	}
}

func (s *scriptServer) record(values ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = append(s.seen, fmt.Sprintln(values...))
}

func (s *scriptServer) dial() *rawClient {
	s.tb.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.tb.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(wait.Limit))
	return &rawClient{c.(*net.TCPConn), bufio.NewReader(c)}
}

type rawClient struct {
	*net.TCPConn
	r *bufio.Reader
}

func (c *rawClient) send(data string) *rawClient {
	_, _ = io.WriteString(c, data) // the next read shows a closed connection
	return c
}

func (c *rawClient) get(query string) *rawClient {
	return c.send("GET /short?" + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
}

// next describes the next response, or returns "closed".
func (c *rawClient) next() string {
	r, err := http.ReadResponse(c.r, nil)
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return "timeout"
	} else if err != nil {
		return "closed"
	}
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	hasDate := r.Header.Get("Date") != ""
	r.Header.Del("Date")
	endsWithClose := r.ContentLength < 0 && r.TransferEncoding == nil // data that the client sends late turns the close into a reset
	if err != nil && !endsWithClose {
		return fmt.Sprintln(r.Proto, r.Status, r.Header, "truncated")
	}
	return fmt.Sprintln(r.Proto, r.Status, r.Header, hasDate, r.TransferEncoding, r.Close, string(body))
}

func (c *rawClient) expect(tb testing.TB, prefix string) {
	tb.Helper()
	if got := c.next(); !strings.HasPrefix(got, prefix) {
		tb.Fatalf("got %.100q, want %q", got, prefix)
	}
}

const okResponse = "HTTP/1.1 200 OK"

// converse sends each request in its parts, and returns the responses and what the handler saw. The final request
// shows whether the connection has stayed open.
func (s *scriptServer) converse(requests [][]string) (transcript []string) {
	c := s.dial()
	defer func() { _ = c.Close() }()
	for i, parts := range requests {
		for _, part := range parts {
			c.send(part)
		}
		if i == len(requests)-1 {
			_ = c.CloseWrite()
		}
		transcript = append(transcript, c.next())
	}
	for last := ""; last != "closed" && last != "timeout"; transcript = append(transcript, last) {
		last = c.next()
	}
	wait.Equal(s.tb, "open connections", 0, s.open)
	s.mu.Lock()
	defer s.mu.Unlock()
	transcript, s.seen = append(transcript, s.seen...), nil
	return transcript
}

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

// randomRequest returns a request that gets a response, or makes the server close the connection.
func randomRequest(r *rand.Rand) string {
	rarely := func(choices ...string) string {
		if r.IntN(8) > 0 {
			return choices[0]
		}
		return pick(r, choices[1:]...)
	}
	steps := make([]string, r.IntN(5))
	for i := range steps {
		steps[i] = pick(r, "write=0", "write=5", "write=5", "write=2043", "write=2048", "write=2049", "write=40000", "Content-Length=5", "Content-Length=40000",
			"status=204", "status=304", "status=403", "status=599", "Content-Type=a/b", "Content-Encoding=gzip", "Connection=close", "Connection=keep-alive",
			"X-Any=1", "read", "flush")
	}
	if slices.Contains(steps, "read") { // a handler must read the body before it responds
		steps = append([]string{"read"}, slices.DeleteFunc(steps, func(step string) bool { return step == "read" })...)
	}
	body := pick(r, "", "", "a=b", strings.Repeat("b", 3000), rarely("c", strings.Repeat("c", 5000)))
	if len(body) > 4000 { // closing a connection with unread data could drop any part of a long response
		steps = []string{"read"}
	}
	return pick(r, "GET", "POST") + " " + rarely("/short", "/other", "/short/", "/sh%6frt", "/short%zz", "http://y/short") +
		"?" + rarely(strings.Join(steps, "&"), "panic", strings.Repeat("a&", 100)) + " " +
		rarely(pick(r, "HTTP/1.1", "HTTP/1.1", "HTTP/1.0"), "HTTP/1.2", "HTTP/2.0", "HTTP") + "\r\n" +
		rarely("Host: x\r\n", "", "Host:\r\n", "Host: a b\r\n", "Host: x\r\nHost: y\r\n") +
		rarely(pick(r, "", "", "Connection: keep-alive\r\n", "Connection: close\r\n"), "Connection: keep-alive, close\r\n") +
		rarely("", "A: 1\r\nA: 2\r\n", "A b: 1\r\n", "A: \x01\r\n", "A: 1\r\n b\r\n", "Expect: nothing\r\n", "Upgrade: h2c\r\n", "Content-Length: 99999\r\n",
			"Transfer-Encoding: gzip\r\n", "A: "+strings.Repeat("a", 20000)+"\r\n") +
		"Content-Length: " + strconv.Itoa(len(body)) + "\r\n\r\n" + body
}

// Both paths give the same responses, show the same requests to the handler, and close the same connections.
func TestShortRequestsMatchNetHTTP(t *testing.T) {
	short, plain := newShortServer(t), newScriptServer(t, wait.Limit, time.Hour)
	seeds := need.Size[uint64](400, 5000)
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 0))
		var requests [][]string
		for range 1 + r.IntN(3) {
			request := randomRequest(r)
			at := r.IntN(strings.Index(request, "\r\n\r\n")) // a handler that ignores the body could respond before the rest is sent
			switch r.IntN(8) {
			case 0:
				requests = append(requests, []string{request[:at], request[at:]})
			case 1:
				requests = append(requests, []string{request + postRequest}, nil)
			default:
				requests = append(requests, []string{request})
			}
		}
		requests = append(requests, []string{getRequest})
		if diff := cmp.Diff(plain.converse(requests), short.converse(requests)); diff != "" {
			t.Fatalf("seed %d, requests %.300q (-net/http +short):\n%.2000s", seed, requests, diff)
		}
	}
	if n := short.shortCount.Load(); n < int64(seeds/5) || plain.shortCount.Load() != 0 {
		t.Errorf("the Lot served %d requests in %d conversations", n, seeds)
	}
}

func FuzzShortRequest(f *testing.F) {
	for seed := range uint64(30) {
		f.Add(randomRequest(rand.New(rand.NewPCG(seed, 1))))
	}
	short, plain := newShortServer(f), newScriptServer(f, wait.Limit, time.Hour)
	f.Fuzz(func(t *testing.T, request string) {
		readsLate := strings.Contains(request, "&read")
		if readsLate || len(request) > 4000 || strings.Contains(request, "wait") || strings.Contains(request, "panic") {
			return // the result would be unspecified, or depend on timing
		}
		short.tb, plain.tb = t, t
		requests := [][]string{{request}}
		if diff := cmp.Diff(plain.converse(requests), short.converse(requests)); diff != "" {
			t.Fatalf("(-net/http +short):\n%.2000s", diff)
		}
	})
}

func TestShortRequestDelaysNoOther(t *testing.T) {
	s := newShortServer(t)
	other := s.dial()
	var blocked []*rawClient
	for range 3 {
		blocked = append(blocked, s.dial().get("wait"), s.dial().get("write=30000000"))
		<-s.waiting
		other.get("write=5").expect(t, okResponse)
		s.dial().get("panic").expect(t, "closed")
		s.dial().send(getRequest).expect(t, okResponse)
	}
	close(s.proceed)
	for _, c := range blocked {
		c.expect(t, okResponse)
		c.get("write=5").expect(t, okResponse)
	}
	if n := s.shortCount.Load(); n != 18 {
		t.Errorf("the Lot served %d requests, want 18", n)
	}
}

func TestDisconnectCancelsShortRequest(t *testing.T) {
	s := newShortServer(t)
	c := s.dial().get("wait")
	ctx := <-s.waiting
	_ = c.Close()
	wait.True(t, "the request is canceled", func() bool { return ctx.Err() != nil })
	wait.Equal(t, "open connections", 0, s.open)
}

func TestShortRequestTimeouts(t *testing.T) {
	const soon = 200 * time.Millisecond
	s := newScriptServer(t, soon, time.Hour, "GET /short")
	silent, partial := s.dial(), s.dial().send("GET /short HT")
	silent.expect(t, "closed")
	partial.expect(t, "HTTP/1.1 400 Bad Request")

	s = newScriptServer(t, wait.Limit*2, soon, "GET /short")
	slow := s.dial().get("wait")
	<-s.waiting
	idle := s.dial().get("write=5")
	idle.expect(t, okResponse)
	idle.expect(t, "closed")
	close(s.proceed)
	slow.expect(t, okResponse)
	slow.expect(t, "closed")
}

func TestStopCompletesShortRequests(t *testing.T) {
	s := newShortServer(t)
	unused, running := s.dial(), s.dial().get("wait")
	<-s.waiting
	if err := s.lot.Close(); err != nil {
		t.Fatal(err)
	}
	unused.get("write=5").expect(t, okResponse)
	close(s.proceed)
	if !s.lot.Shutdown(t.Context()) {
		t.Error("the request was aborted")
	}
	running.expect(t, okResponse)
	running.expect(t, "closed")
}

func TestStopAbortsLateShortRequests(t *testing.T) {
	s := newShortServer(t)
	running := s.dial().get("wait")
	request := <-s.waiting
	if err := s.lot.Close(); err != nil {
		t.Fatal(err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if s.lot.Shutdown(ended) || request.Err() == nil {
		t.Error("the request was not aborted")
	}
	running.expect(t, "closed")
}

// A proxy's connection is always busy, and carries other requests too.
func TestBusyConnectionReturnsForShortRequests(t *testing.T) {
	s := newShortServer(t)
	c := s.dial()
	for range 5 {
		c.send(getRequest).expect(t, okResponse)
	}
	for range 40 {
		c.get("write=5").expect(t, okResponse)
	}
	if n := s.shortCount.Load(); n < 20 {
		t.Errorf("the Lot served %d of 40 requests", n)
	}
}
