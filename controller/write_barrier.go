package controller

import (
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/middleware"
)

// returnMargin is the part of a forwarded request's timeout that is reserved for the response.
const returnMargin = 250 * time.Millisecond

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
			barrier.Wait(q.Context(), mark, timeLeft(q))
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

// timeLeft returns how long the response to q can be delayed before its sender may give up.
func timeLeft(q *middleware.Request) time.Duration {
	left := time.Duration(math.MaxInt64)
	if q.Route.Access.Class == middleware.Client {
		left = q.HoldLeft()
	}
	if deadline, ok := q.Context().Deadline(); ok {
		left = min(left, time.Until(deadline)-returnMargin)
	}
	return left
}
