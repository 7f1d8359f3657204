package conn

import (
	"context"
	"net"
)

// Owner classifies the operating system user who owns the client's socket of a connection.
type Owner string

// The owners of a client's socket.
const (
	// UnknownOwner means that this machine has no such socket, or that the lookup failed.
	UnknownOwner Owner = ""
	// TrustedOwner is the server's user or root. On systems other than Linux, it is every user.
	TrustedOwner Owner = "trusted"
	// OtherOwner is any other user.
	OtherOwner Owner = "other"
)

// OwnerOf returns the owner of the client's socket of c, which may be nil. If a [Budget] accepted c, only
// the first call queries the kernel. The result says nothing about the client's address.
func OwnerOf(c net.Conn) Owner {
	if c == nil {
		return UnknownOwner
	}
	counted := unwrapCounted(c)
	if counted == nil {
		return lookUpOwner(c)
	}
	if cached := counted.owner.Load(); cached != nil {
		return *cached
	}
	owner := lookUpOwner(counted.socket)
	counted.owner.Store(&owner)
	return owner
}

type ownerKey struct{}

// WithOwner sets the result of [RequestOwner], for a request whose client is connected to another node.
func WithOwner(ctx context.Context, o Owner) context.Context {
	return context.WithValue(ctx, ownerKey{}, o)
}

// RequestOwner is [OwnerOf] for the connection of the HTTP request with ctx; see [WithConn].
func RequestOwner(ctx context.Context) Owner {
	if o, ok := ctx.Value(ownerKey{}).(Owner); ok {
		return o
	}
	c, _ := ctx.Value(contextKey{}).(net.Conn)
	return OwnerOf(c)
}
