package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

// pausableTransport simulates a paused process, whose reads, writes and closes are all delayed
// until the pause is over.
type pausableTransport struct {
	Transport

	mu    sync.Mutex // guards the following field
	until time.Time
}

func (t *pausableTransport) pause(d time.Duration) {
	t.mu.Lock()
	t.until = time.Now().Add(d)
	t.mu.Unlock()
}

// remaining returns the time until the pause is over.
func (t *pausableTransport) remaining() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Until(t.until)
}

func (t *pausableTransport) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := t.Transport.Dial(ctx, addr)
	return pausableConn{c, t}, err
}

func (t *pausableTransport) Listen(ctx context.Context, addr string) (net.Listener, error) {
	l, err := t.Transport.Listen(ctx, addr)
	return pausableListener{l, t}, err
}

type pausableListener struct {
	net.Listener
	s *pausableTransport
}

func (l pausableListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return pausableConn{c, l.s}, err
}

type pausableConn struct {
	net.Conn
	s *pausableTransport
}

func (c pausableConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(c.s.remaining())
	return n, err
}

func (c pausableConn) Write(p []byte) (int, error) {
	time.Sleep(c.s.remaining())
	return c.Conn.Write(p)
}

func (c pausableConn) Close() error {
	remaining := c.s.remaining()
	if remaining <= 0 {
		return c.Conn.Close()
	}
	go func() { // The caller of Close may hold a lock.
		time.Sleep(remaining + 100*time.Millisecond) // Let the data in flight arrive first.
		_ = c.Conn.Close()
	}()
	return nil
}

// countForwarded returns a node setup that counts the forwarded requests that are served, and those
// that are late once their body has been read.
func countForwarded(served, late *atomic.Int64) func(*Node) {
	return func(n *Node) {
		n.HandleHTTP(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, err := io.ReadAll(r.Body); err != nil {
				return
			}
			if f, _ := ForwardedFrom(r.Context()); f.Late() {
				late.Add(1)
				return
			}
			served.Add(1)
			w.WriteHeader(http.StatusNoContent)
		}))
	}
}

func forwardPut(t *testing.T, n *Node, addr string, limit time.Duration, body io.Reader) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	req, err := http.NewRequestWithContext(WithForwarded(ctx, Forwarded{}), http.MethodPut, "http://"+addr+"/", body)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := n.HTTP().RoundTrip(req)
	if err == nil {
		_ = resp.Body.Close()
		for _, h := range []string{headerClock, headerLate} {
			if resp.Header.Get(h) != "" {
				t.Errorf("the caller sees %s", h)
			}
		}
	}
	return err
}

// A forwarded request is not served after its deadline, whether the sender or the receiver was
// paused.
func TestLateIsNotServed(t *testing.T) {
	for _, who := range []string{"sender", "receiver"} {
		t.Run(who, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nw := peertest.NewNetwork()
				over := map[string]*pausableTransport{"sender": {Transport: nw.Host("a:1")}, "receiver": {Transport: nw.Host("b:1")}}
				a := newNodeOver(t, over["sender"], "a:1", secretCredentials(t, secret), nil)
				time.Sleep(time.Minute) // Make the two clocks differ.
				var served, late atomic.Int64
				newNodeOver(t, over["receiver"], "b:1", secretCredentials(t, secret), countForwarded(&served, &late))
				if err := forwardPut(t, a, "b:1", 2*time.Second, strings.NewReader("x")); err != nil || served.Load() != 1 {
					t.Fatal(err, served.Load())
				}
				over[who].pause(8 * time.Second)
				if err := forwardPut(t, a, "b:1", 2*time.Second, strings.NewReader("x")); err == nil {
					t.Error("it was answered")
				}
				time.Sleep(10 * time.Second)
				if served.Load() != 1 {
					t.Error("it was served")
				}
				if err := forwardPut(t, a, "b:1", 2*time.Second, strings.NewReader("x")); err != nil || served.Load() != 2 {
					t.Errorf("afterwards: %v, served %d", err, served.Load())
				}
			})
		})
	}
}

// Late becomes true if the deadline passes while the handler is running.
func TestDeadlinePassesDuringHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		late := make(chan bool, 3)
		newNode(t, nw, "b:1", secretCredentials(t, secret), func(n *Node) {
			n.HandleHTTP(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				f, _ := ForwardedFrom(r.Context())
				for range 3 {
					late <- f.Late()
					time.Sleep(time.Second)
				}
			}))
		})
		if err := forwardPut(t, a, "b:1", 1500*time.Millisecond, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		for i, want := range []bool{false, false, true} {
			if got := <-late; got != want {
				t.Errorf("after %d s: late %v, not %v", i, got, want)
			}
		}
		time.Sleep(time.Second) // Wait for the handler's last sleep.
	})
}

// Forwarding succeeds despite slow responses, and after a restart has replaced the peer's clock.
func TestForwardAfterPeerRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		var served, late atomic.Int64
		for range 2 {
			time.Sleep(time.Minute)
			b := newNode(t, nw, "b:1", secretCredentials(t, secret), countForwarded(&served, &late))
			nw.Delay("b:1", "a:1", 400*time.Millisecond)
			nw.Delay("a:1", "b:1", 100*time.Millisecond)
			for range 5 {
				if err := forwardPut(t, a, "b:1", 5*time.Second, strings.NewReader("x")); err != nil {
					t.Error(err)
				}
				time.Sleep(readingTTL)
			}
			nw.Delay("b:1", "a:1", 0)
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if served.Load() != 10 || late.Load() != 0 {
			t.Errorf("served %d, late %d", served.Load(), late.Load())
		}
	})
}

func TestClockIsExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClock()
		time.Sleep(2500 * time.Millisecond)
		for _, tt := range []struct {
			limit string
			want  bool
		}{
			{c.timestamp(), false},
			{c.processID + "-2499", true},
			{c.processID + "-2501", false},
			{c.processID + "--1", true},
			{newClock().timestamp(), true},
			{"-9999", true},
			{"", true},
			{c.processID, true},
			{c.processID + "-9223372036854775807", true},
			{c.processID + "-1e9", true},
		} {
			if got := c.isExpired(tt.limit); got != tt.want {
				t.Errorf("%q at %s: %v", tt.limit, c.timestamp(), got)
			}
		}
	})
}
