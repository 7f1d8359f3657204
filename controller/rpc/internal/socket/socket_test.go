//go:build unix

package socket_test

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/controller/rpc/internal/socket"
	"github.com/pharos-registry/pharos/middleware/conn"
)

// countingBuffer counts outstanding buffers, and calls onRelease when one is returned.
type countingBuffer struct {
	data        [16]byte
	outstanding int
	onRelease   func()
}

func (b *countingBuffer) Acquire() []byte { b.outstanding++; return b.data[:] }
func (b *countingBuffer) Release()        { b.outstanding--; b.onRelease() }

func TestWaitHoldsNoBuffer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	l, open := conn.NewBudget(10).Limit(l, "")
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c := socket.Of(accepted)

	// The client acts only after the reader has returned its buffer.
	b := &countingBuffer{onRelease: sync.OnceFunc(func() { _, _ = client.Write([]byte("a")) })}
	if n, err := c.ReadWhenReady(b); err != nil || string(b.data[:n]) != "a" || b.outstanding != 1 {
		t.Fatalf("read %d bytes with %d buffers: %v", n, b.outstanding, err)
	}
	b = &countingBuffer{onRelease: func() { _ = client.Close() }}
	if _, err := c.ReadWhenReady(b); !errors.Is(err, io.EOF) || b.outstanding != 0 {
		t.Errorf("got %v with %d buffers, want EOF with none", err, b.outstanding)
	}
	if err := accepted.Close(); err != nil || open() != 0 {
		t.Errorf("%d connections are counted after Close: %v", open(), err)
	}
}
