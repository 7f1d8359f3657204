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

// slowListener imitates a busy server, whose connections wait in the kernel's queue.
type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	time.Sleep(time.Millisecond)
	return l.Listener.Accept()
}

func TestQueuedRequestsAreAnswered(t *testing.T) {
	socket, err := peer.TCP{}.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var open atomic.Int64
	port := &Port{Listener: slowListener{socket}, Socket: socket, Open: open.Load, Server: &http.Server{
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
	for range 20 {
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
	Quiesce([]*Port{port}, func() {}, func() bool { return false })
	if _, err := dial(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a new connection got %v, want a refusal", err)
	}
	if !Shutdown(t.Context(), []*Port{port}) {
		t.Error("Shutdown aborted requests")
	}
	wg.Wait()
}
