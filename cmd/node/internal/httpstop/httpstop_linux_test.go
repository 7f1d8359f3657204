package httpstop

import (
	"context"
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

func TestEveryRequestIsAnsweredOrRefused(t *testing.T) {
	socket, err := peer.TCP{}.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var open, served atomic.Int64
	loaded := make(chan struct{})
	port := &Port{Listener: slowListener{socket}, Socket: socket, Open: open.Load, Server: &http.Server{
		ReadHeaderTimeout: time.Minute,
		Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			if served.Add(1) == 50 {
				close(loaded)
			}
		}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			open.Add(map[http.ConnState]int64{http.StateNew: 1, http.StateClosed: -1}[state])
		},
	}}
	var wg sync.WaitGroup
	wg.Go(func() { _ = port.Server.Serve(port.Listener) })
	for range 8 {
		wg.Go(func() {
			var err error
			for err == nil {
				err = post(t.Context(), socket.Addr().String())
			}
			if !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("a request was lost: %v", err)
			}
		})
	}
	<-loaded
	Quiesce([]*Port{port}, func() {}, func() bool { return false })
	if !Shutdown(t.Context(), []*Port{port}) {
		t.Error("Shutdown aborted requests")
	}
	wg.Wait()
}

// post sends one request on a new connection, as nginx does by default.
func post(ctx context.Context, addr string) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if _, err := io.WriteString(c, "POST / HTTP/1.0\r\nContent-Length: 0\r\n\r\n"); err != nil {
		return err
	}
	response, err := io.ReadAll(c)
	if err == nil && !strings.HasPrefix(string(response), "HTTP/1.0 200") {
		err = io.ErrUnexpectedEOF
	}
	return err
}
