package conn

import (
	"context"
	"crypto/tls"
	"net"
	"syscall"
)

type contextKey struct{}

// WithConn stores c in the context for HungUp and RequestOwner. Use it as http.Server.ConnContext.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// HungUp reports whether ctx is canceled or the request's client has closed its connection. It
// queries the kernel, which learns of a close before net/http does. If the socket cannot be
// queried, the client is assumed to be connected.
func HungUp(ctx context.Context) bool {
	if ctx.Err() != nil {
		return true
	}
	c, _ := ctx.Value(contextKey{}).(net.Conn)
	for c != nil {
		if s, ok := c.(syscall.Conn); ok {
			raw, err := s.SyscallConn()
			return err == nil && isPeerClosed(raw)
		}
		inner, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return false
		}
		c = inner.NetConn()
	}
	return false
}

var _ interface{ NetConn() net.Conn } = (*tls.Conn)(nil)
