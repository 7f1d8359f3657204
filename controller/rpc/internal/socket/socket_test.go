//go:build unix

package socket_test

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/pharos-registry/pharos/controller/rpc/internal/socket"
	"github.com/pharos-registry/pharos/middleware/conn"
)

// countingPool counts outstanding buffers, and calls onPut when one is returned.
type countingPool struct {
	outstanding int
	onPut       func()
}

func (p *countingPool) Get(n int) *[]byte { p.outstanding++; return new(make([]byte, n)) }
func (p *countingPool) Put(*[]byte)       { p.outstanding--; p.onPut() }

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
	p := &countingPool{onPut: func() { _, _ = client.Write([]byte("a")) }}
	if b, n, err := c.ReadOnReady(1, p); err != nil || string((*b)[:n]) != "a" || p.outstanding != 1 {
		t.Fatalf("read %d bytes with %d buffers: %v", n, p.outstanding, err)
	}
	p = &countingPool{onPut: func() { _ = client.Close() }}
	for err == nil {
		p.outstanding = 0
		_, _, err = c.ReadOnReady(1, p)
	}
	if !errors.Is(err, io.EOF) || p.outstanding != 0 {
		t.Errorf("the end is %v, with %d buffers", err, p.outstanding)
	}
	if err := c.Close(); err != nil || open() != 0 {
		t.Errorf("%d connections count after Close: %v", open(), err)
	}
}
