package controller

import (
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/middleware"
)

// minPeerWait is how long even a slow write can wait for the other nodes. It suffices for a responsive
// node, and fits between the end of [middleware.Request.HoldLeft] and the shortest SDK timeout.
const minPeerWait = 250 * time.Millisecond

// WriteBarrier waits until the other nodes have applied this node's writes.
type WriteBarrier interface {
	// Mark identifies the writes so far.
	Mark() uint64
	// Wait waits briefly, and at most for limit, for the writes since mark.
	Wait(ctx context.Context, mark uint64, limit time.Duration)
}

// awaitPeers returns the middleware that delays the response to a write until the other nodes serve
// it. A request that fails waits too, because it may have written a part. The middleware must run inside
// Forward, so that only the node that writes waits.
func (a *API) awaitPeers() middleware.Middleware {
	return func(r *middleware.Route, next middleware.Handler) middleware.Handler {
		barrier := a.o.Barrier
		if barrier == nil || !mayWrite(r) {
			return next
		}
		return func(q *middleware.Request) (any, error) {
			if r.Heartbeat != nil && r.Heartbeat(q) {
				return next(q)
			}
			mark := barrier.Mark()
			out, err := next(q)
			barrier.Wait(q.Context(), mark, peerWaitLimit(q))
			return out, err
		}
	}
}

// mayWrite reports whether a route can change replicated data. Public routes declare no action, but
// some of them create the first administrator or end a session.
func mayWrite(r *middleware.Route) bool {
	switch {
	case r.DryRun:
		return false
	case r.Access.Class == middleware.Public:
		return r.Method != http.MethodGet || r.Audited
	default:
		return r.Access.Action == middleware.Write ||
			slices.ContainsFunc(r.Variants, func(v middleware.Variant) bool { return v.Access.Action == middleware.Write })
	}
}

// peerWaitLimit returns how long the response to q can wait for an unresponsive node. It leaves time for
// the response to reach its sender, but always allows some wait, because the next read would be stale.
func peerWaitLimit(q *middleware.Request) time.Duration {
	left := time.Duration(math.MaxInt64)
	if q.Route.Access.Class == middleware.Client {
		left = max(q.HoldLeft(), minPeerWait)
	}
	if deadline, ok := q.Context().Deadline(); ok {
		left = min(left, time.Until(deadline)/2)
	}
	return left
}
