package conn_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// testPort is a listener with a budget, and its accepted connections.
type testPort struct {
	t        *testing.T
	l        net.Listener
	open     func() int64
	accepted chan net.Conn
}

func listenWith(t *testing.T, b *conn.Budget, rejection string) *testPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &testPort{t: t, accepted: make(chan net.Conn)}
	p.l, p.open = b.Limit(l, rejection)
	go func() {
		defer close(p.accepted)
		for {
			c, err := p.l.Accept()
			if err != nil {
				return
			}
			p.accepted <- c
		}
	}()
	t.Cleanup(func() {
		_ = p.l.Close()
		for c := range p.accepted {
			_ = c.Close()
		}
	})
	return p
}

func (p *testPort) dial() net.Conn {
	p.t.Helper()
	c, err := net.Dial("tcp", p.l.Addr().String())
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = c.Close() })
	return c
}

// mustAccept opens n connections that must be accepted, and returns their server ends.
func (p *testPort) mustAccept(n int) []net.Conn {
	p.t.Helper()
	var out []net.Conn
	for range n {
		p.dial()
		c := <-p.accepted
		p.t.Cleanup(func() { _ = c.Close() })
		out = append(out, c)
	}
	return out
}

// mustReject opens a connection that must be rejected, and returns the rejection message.
func (p *testPort) mustReject() string {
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
	many := calls.mustAccept(18)
	if message := calls.mustReject(); message != "" {
		t.Errorf("a client of gRPC receives %q", message)
	}
	web.mustAccept(2)
	if message := web.mustReject(); !strings.HasPrefix(message, "HTTP/1.1 429 ") || !strings.HasSuffix(message, "later") {
		t.Errorf("a client of HTTP receives %q", message)
	}
	if web.open() != 2 || calls.open() != 18 {
		t.Errorf("%d and %d connections are open, want 2 and 18", web.open(), calls.open())
	}
	for _, c := range many[:5] { // A slot that one listener frees is available to both.
		_ = c.Close()
		_ = c.Close()
	}
	web.mustAccept(5)
	web.mustReject()
	calls.mustReject()
	if web.open() != 7 || calls.open() != 13 {
		t.Errorf("%d and %d connections are open, want 7 and 13", web.open(), calls.open())
	}
}
