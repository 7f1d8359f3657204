package peer

import (
	"context"
	"crypto/tls"
	"net"
	"testing"

	"github.com/pharos-registry/pharos/test/wait"
)

// A follower that forwards a write just after its leader was killed must know that the
// write was not made, however late the reader of the connection gets a processor.
func TestNothingIsSentToAPeerThatHasGone(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	nc, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	other, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if hungUp(nc) {
		t.Error("an open connection counts as closed")
	}
	_ = other.Close()
	if n, _ := nc.Read(make([]byte, 1)); n != 0 { // returns once the system knows
		t.Fatal("the peer has sent something")
	}

	c := newConn(&secureConn{Conn: tls.Client(nc, shared(t, secret).client)}, 1<<20) // its reader never runs
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	if _, sent, err := c.call(ctx, "write", "", nil); sent || !NotSent(err) {
		t.Errorf("sent is %v, with %v", sent, err)
	}
}
