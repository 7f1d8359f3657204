package middleware

import "github.com/pharos-registry/pharos/middleware/machine"

// locality caches whether a request comes from this machine.
type locality uint8

const (
	_ locality = iota // not checked yet
	localCaller
	otherCaller
)

// Local reports whether the request came over the loopback interface, was addressed to a loopback
// host, is not cross-origin, and did not pass through a proxy. Such a caller may obtain credentials
// until an administrator exists, so this test is stricter than the test of the Local mode.
func (q *Request) Local() bool { return machine.IsLoopbackRequest(q.HTTP()) }

// isLocal reports whether the Local mode serves the caller of q until an administrator exists.
func (g *Guard) isLocal(q *Request) bool {
	if g.opts.Dev {
		return true
	}
	if q.local == 0 {
		q.local = otherCaller
		if g.machine.CheckRequest(q.HTTP()) == nil {
			q.local = localCaller
		}
	}
	return q.local == localCaller
}

// isLocalCall is the counterpart of isLocal for a request that has no HTTP route.
func (g *Guard) isLocalCall(c *Call) bool {
	return g.opts.Dev || (!c.Proxied && g.machine.HasAddress(c.Remote))
}
