package udp_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/controller/udp"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// memConn is an in-memory PacketConn for fake time. It records writes, and the test injects reads.
type memConn struct {
	in       chan datagram
	closed   chan struct{}
	writeErr error

	mu  sync.Mutex
	out []datagram
}

type datagram struct {
	b    []byte
	addr netip.AddrPort
	at   time.Time
}

func newMemConn() *memConn { return &memConn{in: make(chan datagram), closed: make(chan struct{})} }

func (c *memConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	select {
	case d := <-c.in:
		return copy(b, d.b), d.addr, nil
	case <-c.closed:
		return 0, netip.AddrPort{}, net.ErrClosed
	}
}

func (c *memConn) WriteToUDPAddrPort(b []byte, addr netip.AddrPort) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writeErr != nil {
		return 0, c.writeErr
	}
	c.out = append(c.out, datagram{bytes.Clone(b), addr, time.Now()})
	return len(b), nil
}

func (c *memConn) Close() error { close(c.closed); return nil }

func (c *memConn) sent() []datagram {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := c.out
	c.out = nil
	return out
}

func (c *memConn) ack(addr netip.AddrPort, seq int64) {
	c.in <- datagram{b: fmt.Appendf(nil, `{"type": "push-ack", "lastRefTime":"%d", "data":""}`, seq), addr: addr}
	synctest.Wait()
}

// loopbackRule returns an egress rule that allows only loopback addresses.
func loopbackRule(tb testing.TB) egress.Rule {
	tb.Helper()
	rule, err := egress.New([]string{egress.Loopback}, nil)
	if err != nil {
		tb.Fatal(err)
	}
	return rule
}

// withServer runs fn under fake time with a running server.
func withServer(t *testing.T, fn func(s *udp.Server, w *memConn, stats *push.Stats)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		stats := &push.Stats{}
		s := udp.New(stats, loopbackRule(t), slog.New(slog.DiscardHandler))
		w := newMemConn()
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- s.Serve(ctx, w) }()
		synctest.Wait()
		fn(s, w, stats)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func message(key any, seq int64, body string) push.Message {
	return push.Message{Key: key, Content: &push.Content{Body: []byte(body), Seq: seq}}
}

const id = "127.0.0.1:55020#true"

func TestAcknowledged(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		addr := netip.MustParseAddrPort("127.0.0.1:55020")
		if err := s.Peer(id).Send(message("a", 42, `{"name":"G@@a"}`)); err != nil {
			t.Fatal(err)
		}
		out := w.sent()
		if len(out) != 1 || out[0].addr != addr || string(out[0].b) != `{"type":"dom","data":"{\"name\":\"G@@a\"}","lastRefTime":42}` {
			t.Fatalf("sent %v", out)
		}
		faketime.Pass(30 * time.Millisecond)
		w.ack(netip.MustParseAddrPort("127.0.0.1:55021"), 42) // from another subscriber
		w.ack(addr, 41)                                       // wrong sequence number
		if c := stats.Read(false); c.Acked != 0 {
			t.Fatalf("a foreign acknowledgement counted: %+v", c)
		}
		w.ack(netip.MustParseAddrPort("[::ffff:127.0.0.1]:55020"), 42) // as a dual-stack socket reports it
		w.ack(addr, 42)                                                // a duplicate is not counted
		if c := stats.Read(false); c.Acked != 1 || c.Cost != 30*time.Millisecond || c.MaxCost != c.Cost {
			t.Errorf("counted %+v", c)
		}
		faketime.Pass(time.Minute)
		if out := w.sent(); len(out) != 0 {
			t.Errorf("sent again after the acknowledgement: %v", out)
		}
	})
}

func TestResentOnceThenDropped(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		start := time.Now()
		if err := s.Peer(id).Send(message("a", 1, "one")); err != nil {
			t.Fatal(err)
		}
		faketime.Pass(20*time.Second - time.Nanosecond)
		if c := stats.Read(false); c.Failed != 0 {
			t.Error("given up before 20 s")
		}
		time.Sleep(2 * time.Nanosecond)
		synctest.Wait()
		if c := stats.Read(false); c.Failed != 1 {
			t.Errorf("counted %+v, want one failed", c)
		}
		faketime.Pass(time.Hour)
		out := w.sent()
		if len(out) != 2 || out[1].at.Sub(start) != 10*time.Second || !bytes.Equal(out[0].b, out[1].b) {
			t.Errorf("sent %v, want the same bytes at 0 and 10 s", out)
		}
	})
}

func TestRetryAcknowledged(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		if err := s.Peer(id).Send(message("a", 1, "one")); err != nil {
			t.Fatal(err)
		}
		faketime.Pass(12 * time.Second)
		w.ack(netip.MustParseAddrPort("127.0.0.1:55020"), 1)
		faketime.Pass(time.Minute)
		if c := stats.Read(false); c.Acked != 1 || c.Failed != 0 || c.Cost != 12*time.Second {
			t.Errorf("counted %+v", c)
		}
	})
}

func TestSupersededPushIsNotResent(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		p := s.Peer(id)
		for i, key := range []string{"a", "b", "a"} {
			if err := p.Send(message(key, int64(i+1), fmt.Sprintf("news %d", i+1))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		w.sent()
		faketime.Pass(time.Minute)
		out := w.sent()
		if len(out) != 2 || decodePacket(t, out[0].b).Data != "news 2" || decodePacket(t, out[1].b).Data != "news 3" {
			t.Errorf("sent again: %v, want the second and the third alone", out)
		}
		if c := stats.Read(false); c.Failed != 3 {
			t.Errorf("counted %+v, want 3 failed", c)
		}
	})
}

func TestCompressedFrom1024(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, _ *push.Stats) {
		frame := len(`{"type":"dom","data":"","lastRefTime":7}`)
		for n, zipped := range map[int]bool{1023 - frame: false, 1024 - frame: true, 100_000: true} {
			body := string(bytes.Repeat([]byte{'x'}, n))
			if err := s.Peer(id).Send(message(n, 7, body)); err != nil {
				t.Fatal(err)
			}
			p := decodePacket(t, w.sent()[0].b)
			if p.zipped != zipped || p.Data != body || p.Type != "dom" || p.LastRefTime != 7 {
				t.Errorf("%d bytes: zipped %v, %d bytes of data", n, p.zipped, len(p.Data))
			}
		}
	})
}

func TestTooLargeIsCountedNotSent(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		noise := make([]byte, 100_000) // too large for a datagram even when compressed
		for i := range noise {
			noise[i] = ' ' + byte(rand.IntN(90))
		}
		if err := s.Peer(id).Send(message("a", 1, string(noise))); err != nil {
			t.Error("a message that never fits must not be tried again:", err)
		}
		if c := stats.Read(false); c.Failed != 1 || len(w.sent()) != 0 {
			t.Errorf("counted %+v", c)
		}
	})
}

func TestSendErrors(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		w.writeErr = &net.OpError{Op: "write", Err: &net.AddrError{Err: "non-IPv4 address"}}
		if err := s.Peer(id).Send(message("a", 1, "x")); err != nil || stats.Read(false).Failed != 1 {
			t.Errorf("an address out of reach: %v, %+v", err, stats.Read(true))
		}
		w.writeErr = net.ErrWriteToConnected // any error other than AddrError
		if err := s.Peer(id).Send(message("a", 2, "x")); err == nil {
			t.Error("a refused datagram is not reported")
		}
		w.writeErr = nil
		faketime.Pass(time.Minute)
		if out := w.sent(); len(out) != 0 {
			t.Errorf("what did not go out is waited for: %v", out)
		}
	})
	s := udp.New(&push.Stats{}, loopbackRule(t), slog.New(slog.DiscardHandler))
	if err := s.Peer(id).Send(message("a", 1, "x")); err == nil {
		t.Error("sent without a socket")
	}
}

// A subscriber whose address the egress rule forbids must receive nothing.
func TestDeniedAddress(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		for i, id := range []string{"10.0.0.1:55020#true", "169.254.169.254:80#true", "255.255.255.255:9#true", "::ffff:10.0.0.1:9#true"} {
			if err := s.Peer(id).Send(message("a", int64(i+1), "x")); err != nil {
				t.Errorf("%s: %v", id, err)
			}
		}
		faketime.Pass(time.Minute)
		if out, c := w.sent(), stats.Read(false); len(out) != 0 || c.Failed != 4 {
			t.Errorf("sent %v, counted %+v", out, c)
		}
	})
}

func TestBoundedPerSubscriber(t *testing.T) {
	withServer(t, func(s *udp.Server, w *memConn, stats *push.Stats) {
		const n = 1000
		for i := range n {
			if err := s.Peer(id).Send(message(i, int64(i+1), "x")); err != nil {
				t.Fatal(err)
			}
		}
		w.sent()
		dropped := stats.Read(false).Failed
		if dropped == 0 {
			t.Error("nothing bounds what waits for one subscriber")
		}
		faketime.Pass(time.Minute)
		if again := len(w.sent()); int64(again)+dropped != n {
			t.Errorf("%d dropped, %d sent again of %d", dropped, again, n)
		}
		if c := stats.Read(false); c.Failed != n {
			t.Errorf("%d failed, want each once: %d", c.Failed, n)
		}
	})
}

func TestPeerIDs(t *testing.T) {
	s := udp.New(&push.Stats{}, loopbackRule(t), slog.New(slog.DiscardHandler))
	for _, good := range []string{"10.0.0.1:1#true", "::1:8080#true", "[::1]:8080#true", "10.0.0.1:65535#false"} {
		if s.Peer(good) == nil {
			t.Errorf("%s is no peer", good)
		}
	}
	for _, bad := range []string{"", "#true", "1763715600_127.0.0.1_53412", "10.0.0.1#true", "10.0.0.1:0#true", "10.0.0.1:65536#true", "host:80#true", "10.0.0.1:80"} {
		if s.Peer(bad) != nil {
			t.Errorf("%s is a peer", bad)
		}
	}
}
