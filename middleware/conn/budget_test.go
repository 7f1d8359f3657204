package conn_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// testPort is a listener with a budget, and its accepted connections.
type port struct {
	t    *testing.T
	l    net.Listener
	open func() int64
	got  chan net.Conn
}

func listenWith(t *testing.T, b *conn.Budget, refusal string) *port {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &port{t: t, got: make(chan net.Conn)}
	p.l, p.open = b.Limit(l, refusal)
	go func() {
		defer close(p.got)
		for {
			c, err := p.l.Accept()
			if err != nil {
				return
			}
			p.got <- c
		}
	}()
	t.Cleanup(func() {
		_ = p.l.Close()
		for c := range p.got {
			_ = c.Close()
		}
	})
	return p
}

func (p *port) dial() net.Conn {
	p.t.Helper()
	c, err := net.Dial("tcp", p.l.Addr().String())
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = c.Close() })
	return c
}

// mustAccept opens n connections that must be accepted, and returns their server ends.
func (p *port) takes(n int) []net.Conn {
	p.t.Helper()
	var out []net.Conn
	for range n {
		p.dial()
		c := <-p.got
		p.t.Cleanup(func() { _ = c.Close() })
		out = append(out, c)
	}
	return out
}

// mustReject opens a connection that must be rejected, and returns the rejection message.
func (p *port) refuses() string {
	p.t.Helper()
	b, err := io.ReadAll(p.dial()) // ReadAll returns when the server closes the connection.
	if err != nil && !strings.Contains(err.Error(), "reset") {
		p.t.Fatal(err)
	}
	return string(b)
}

// Two listeners share one budget, and neither can use the other's reserve.
func TestBudgetIsShared(t *testing.T) {
	t.Parallel()
	b := conn.NewBudget(20) // Each listener has a reserve of 2.
	web, calls := listenWith(t, b, conn.TooMany), listenWith(t, b, "")
	many := calls.takes(18)
	if said := calls.refuses(); said != "" {
		t.Errorf("a client of gRPC receives %q", said)
	}
	web.takes(2)
	if said := web.refuses(); !strings.HasPrefix(said, "HTTP/1.1 429 ") || !strings.HasSuffix(said, "later") {
		t.Errorf("a client of HTTP receives %q", said)
	}
	if web.open() != 2 || calls.open() != 18 {
		t.Errorf("%d and %d connections are open, want 2 and 18", web.open(), calls.open())
	}
	for _, c := range many[:5] { // A slot that one listener frees is available to both.
		_ = c.Close()
		_ = c.Close()
	}
	web.takes(5)
	web.refuses()
	calls.refuses()
	if web.open() != 7 || calls.open() != 13 {
		t.Errorf("%d and %d connections are open, want 7 and 13", web.open(), calls.open())
	}
}
