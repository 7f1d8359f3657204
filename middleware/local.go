package middleware

import (
	"errors"
	"net/http"

	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/middleware/machine"
)

var (
	errOtherOwner = errors.New("the connection belongs to another user of the server's machine, such as a proxy's; " +
		"only the server's user and root are trusted, so connect directly as one of them, for example with sudo")
	errUnknownOwner = errors.New("the server cannot tell which user of its machine opened the connection, " +
		"for example because of address translation or a sandbox")
)

// locality caches whether a request comes from this machine.
type locality uint8

const (
	_ locality = iota // not checked yet
	localCaller
	otherCaller
)

// Local reports whether the server's user or root sent the request over the loopback interface, to a
// loopback host, and neither from another origin nor through a proxy. Such a caller may obtain credentials
// until an administrator exists, so this test is stricter than the test of the Local mode.
func (q *Request) Local() bool { return machine.IsLoopbackRequest(q.HTTP()) && q.CheckOwner() == nil }

// CheckOwner returns an error if the request would be [Request.Local], but for the user who sent it.
func (q *Request) CheckOwner() error {
	if !machine.IsLoopbackRequest(q.HTTP()) {
		return nil
	}
	return checkOwner(conn.RequestOwner(q.Context()))
}

// isLocal reports whether the Local mode serves the caller of q until an administrator exists.
func (g *Guard) isLocal(q *Request) bool {
	if g.opts.Dev {
		return true
	}
	if q.local == 0 {
		q.local = otherCaller
		if g.checkLocal(q.HTTP()) == nil {
			q.local = localCaller
		}
	}
	return q.local == localCaller
}

// checkLocal returns nil if r comes from this machine, and otherwise the reason.
func (g *Guard) checkLocal(r *http.Request) error {
	if err := g.machine.CheckRequest(r); err != nil {
		return err
	}
	return checkOwner(conn.RequestOwner(r.Context()))
}

// isLocalCall is the counterpart of isLocal for a request that has no HTTP route.
func (g *Guard) isLocalCall(c *Call) bool { return g.opts.Dev || g.checkLocalCall(c) == nil }

// checkLocalCall is the counterpart of checkLocal for a request that has no HTTP route.
func (g *Guard) checkLocalCall(c *Call) error {
	if err := g.machine.CheckCall(c.Remote, c.Proxied, c.Reported[:]...); err != nil {
		return err
	}
	return checkOwner(conn.OwnerOf(c.Conn))
}

// checkOwner returns an error unless o is trusted. A proxy that adds no header, such as a TCP proxy,
// can be recognized only by its user.
func checkOwner(o conn.Owner) error {
	if o == conn.TrustedOwner {
		return nil
	}
	if o == conn.OtherOwner {
		return errOtherOwner
	}
	return errUnknownOwner
}

// ownerToRelay returns the owner of the client's socket, which the node that receives q cannot look up.
// It skips the lookup if the result cannot matter. g may be nil if q needs no authorization.
func (g *Guard) ownerToRelay(q *Request) conn.Owner {
	if g == nil || g.opts.Auth.HasAdmin() || !g.machine.HasAddress(q.HTTP().RemoteAddr) {
		return conn.UnknownOwner
	}
	return conn.RequestOwner(q.Context())
}
