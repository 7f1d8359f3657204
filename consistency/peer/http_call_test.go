package peer

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

// countConns returns the numbers of open call connections and streams that n has accepted.
func countConns(n *Node) (calls, streams int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if _, ok := c.(*streamConn); ok {
			streams++
		}
	}
	return len(n.conns) - streams, streams
}

// A burst beyond the receiver's limit waits, uses one connection, and does not block other calls.
func TestForwardedRequestsShareAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw, hold := peertest.NewNetwork(), make(chan struct{})
		var started atomic.Int64
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		b := newNode(t, nw, "b:1", secretCredentials(t, secret), func(n *Node) {
			registerTestHandlers(n)
			n.HandleHTTP(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { started.Add(1); <-hold }))
		})
		const requests = maxInFlightRequests + 100
		var wg sync.WaitGroup
		for range requests {
			wg.Go(func() {
				if err := forwardPut(t, a, "b:1", time.Second, strings.NewReader("x")); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if calls, streams := countConns(b); calls != 1 || streams != 0 || started.Load() != maxForwardCalls {
			t.Errorf("%d requests are running on %d connections and %d streams", started.Load(), calls, streams)
		}
		if _, err := a.Call(t.Context(), "b:1", "raw", nil); err != nil {
			t.Error(err)
		}
		close(hold)
		wg.Wait()
		if started.Load() != requests {
			t.Errorf("served %d of %d requests", started.Load(), requests)
		}
	})
}

// The sender sends large requests separately.
func TestForwardFallsBackToTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		for _, tt := range []struct {
			stream bool
			size   int
		}{{false, 1}, {true, largeBodyBytes - 1}, {true, largeBodyBytes}} {
			var received atomic.Int64
			b := newNode(t, nw, "b:1", secretCredentials(t, secret), func(n *Node) {
				n.HandleHTTP(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					size, _ := io.Copy(io.Discard, r.Body)
					received.Add(size)
				}))
			})
			for range 2 {
				if err := forwardPut(t, a, "b:1", time.Second, strings.NewReader(strings.Repeat("x", tt.size))); err != nil {
					t.Errorf("%+v: %v", tt, err)
				}
			}
			if _, streams := countConns(b); streams > 0 != tt.stream || received.Load() != int64(2*tt.size) {
				t.Errorf("%+v: received %d bytes, with %d streams", tt, received.Load(), streams)
			}
			_ = b.Close()
			synctest.Wait()
		}
	})
}

func TestFailingHandlerFailsOnlyItsRequest(t *testing.T) {
	for want, h := range map[Code]http.HandlerFunc{
		Internal: func(http.ResponseWriter, *http.Request) { panic("test") },
		TooLarge: func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 5<<20)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			nw := peertest.NewNetwork()
			a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
			newNode(t, nw, "b:1", secretCredentials(t, secret), func(n *Node) { n.HandleHTTP(h) })
			if err := forwardPut(t, a, "b:1", time.Second, nil); err == nil || CodeOf(err) != want {
				t.Errorf("got %v, want code %d", err, want)
			}
		})
	}
}

func TestTruncatedHTTPMessagesAreRejected(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/a?b=c", http.NoBody)
	r.Header.Set("A", "b")
	request, err := encodeHTTPRequest(r, &Forwarded{Caller: []byte("wendy")})
	if err != nil {
		t.Fatal(err)
	}
	for n := range len(request) + 1 {
		if err := decodeHTTPRequest(request[:n], new(http.Request), new(Forwarded)); (err == nil) != (n == len(request)) {
			t.Errorf("%d of %d request bytes: %v", n, len(request), err)
		}
	}
	response := encodeHTTPResponse("x-1", http.StatusOK, r.Header, []byte("ok"))
	for n := range len(response) + 1 {
		if _, _, err := decodeHTTPResponse(response[:n]); (err == nil) != (n == len(response)) { //nolint:bodyclose // in memory
			t.Errorf("%d of %d response bytes: %v", n, len(response), err)
		}
	}
}
