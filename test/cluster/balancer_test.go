//go:build linux

package cluster

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

// The load balancer is a routing decision, not a proxy. It sends new requests and connections only
// to nodes that pass the readiness probe, and leaves established connections open.

const probeInterval = 500 * time.Millisecond

// probeReadiness keeps the load balancer's view of a node's current process up to date, until that
// process has stopped.
func (l *harness) probeReadiness(ctx context.Context, n *node, pid int32) {
	for last := ""; ctx.Err() == nil && n.pid.Load() == pid; pause(ctx, probeInterval) {
		r := n.callPatiently(ctx, http.MethodGet, "/v1/console/health/readiness", nil)
		if r.ok() {
			n.readyPID.Store(pid)
		} else {
			n.readyPID.CompareAndSwap(pid, 0)
		}
		if r.body != last {
			last = r.body
			l.logf("readiness of node %d: %s", n.number, r)
		}
	}
}

// hasStarted reports whether the node's process pid has been ready, so that it no longer relays its
// clients' requests.
func (n *node) hasStarted(ctx context.Context, pid int32) bool {
	if pid == 0 {
		return false
	}
	if n.startedPID.Load() != pid && n.call(ctx, http.MethodGet, "/v1/console/health/readiness", nil).ok() {
		n.startedPID.Store(pid)
	}
	return n.startedPID.Load() == pid
}

// isBackend reports whether clients can reach a node. Without a load balancer, they always can.
func (l *harness) isBackend(n *node) bool {
	pid := n.pid.Load()
	return !l.balanced || (pid != 0 && n.readyPID.Load() == pid)
}

// backends returns the running nodes that clients can reach.
func (l *harness) backends() []*node {
	return slices.DeleteFunc(l.running(), func(n *node) bool { return !l.isBackend(n) })
}

// awaitBackend waits until clients can reach a node. It returns false if ctx is done first.
func (l *harness) awaitBackend(ctx context.Context, n *node) bool {
	for ctx.Err() == nil && !l.isBackend(n) {
		pause(ctx, probeInterval/5)
	}
	return ctx.Err() == nil
}

// roundRobin is an http.RoundTripper that sends each request to the next node that clients can reach.
type roundRobin struct {
	l    *harness
	turn atomic.Uint32
}

func (r *roundRobin) RoundTrip(req *http.Request) (*http.Response, error) {
	ready := r.l.backends()
	if len(ready) == 0 {
		return nil, errors.New("no node is ready")
	}
	n := ready[r.turn.Add(1)%uint32(len(ready))]
	req = req.Clone(req.Context())
	req.URL.Host, req.Host = n.Addr(), ""
	return n.client.Transport.RoundTrip(req)
}
