package middleware

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service"
)

const (
	// substituteAcceptTimeout limits the wait for one node to accept a request that any node can serve.
	substituteAcceptTimeout = time.Second
	// maxHold is how long after its arrival a request may wait for a node that serves it. The shortest
	// SDK timeout is 3 seconds.
	maxHold = 2500 * time.Millisecond
	// holdInterval is how often a held request is reconsidered.
	holdInterval = 20 * time.Millisecond
)

// Readiness tells a Relay whether this node can serve clients. Its methods must be cheap.
type Readiness interface {
	// NeedsSubstitute reports whether another node should serve this node's clients.
	NeedsSubstitute() bool
	// IsAboutToServe reports whether this node rejects the requests of a module now, but is making
	// progress in its startup.
	IsAboutToServe(Module) bool
	// HasLog reports whether this node started with the Raft log of an earlier run.
	HasLog() bool
	// CanSubstitute reports whether this node may serve the clients of another node. The arguments are
	// that node's ID, its address, and its result of HasLog.
	CanSubstitute(id, addr string, hasLog bool) bool
}

// WhileUnready returns the middleware that relays requests to another node while this node cannot
// serve them. It must run before the body is read. If no node accepts a request, this node handles it.
// Once closing is closed, the relayed requests of routes with Interrupted end. If rl is nil, the
// middleware does nothing.
func (rl *Relay) WhileUnready(closing <-chan struct{}) Middleware {
	return func(r *Route, next Handler) Handler {
		if rl == nil || r.OneNode {
			return next
		}
		return func(q *Request) (any, error) {
			if q.FromPeer || !rl.readiness.NeedsSubstitute() || reasonOf(q.Context()) != "" {
				return next(q)
			}
			out, err := rl.relayOrHold(q, closing)
			if errors.Is(err, errNotRelayed) {
				return next(q)
			}
			return out, err
		}
	}
}

// relayOrHold offers q to the other nodes, and repeats that while this node is about to serve q
// itself. It returns errNotRelayed if this node must handle q.
func (rl *Relay) relayOrHold(q *Request, closing <-chan struct{}) (any, error) {
	ctx, interrupt := context.WithCancel(q.Context())
	defer interrupt()
	if q.Route.Interrupted != nil {
		go func() { // exits when relayOrHold returns
			select {
			case <-closing:
				interrupt()
			case <-ctx.Done():
			}
		}()
	}
	for {
		node, err := rl.offer(ctx, q)
		switch {
		case err == nil:
			return Answered{}, nil
		case errors.Is(err, errNotRelayed):
		case ctx.Err() != nil && q.Route.Interrupted != nil:
			return q.Route.Interrupted(q)
		case isAttributable(q.Route):
			return nil, rl.unconfirmed(q, node, err)
		default:
			rl.logFailure(q, node, err)
			return nil, service.Wrap(service.Unavailable, err, "this node is not ready, and node "+node+" did not respond; try again")
		}
		if !rl.readiness.IsAboutToServe(q.Route.Module) || time.Since(q.Arrived) >= maxHold || ctx.Err() != nil {
			return nil, errNotRelayed
		}
		select {
		case <-ctx.Done():
		case <-time.After(holdInterval):
		}
		if !rl.readiness.NeedsSubstitute() {
			return nil, errNotRelayed
		}
	}
}

// offer sends q to the first node that accepts it, and returns that node. It returns errNotRelayed if
// there is none.
func (rl *Relay) offer(ctx context.Context, q *Request) (node string, err error) {
	e := envelope{clientConnOf(q.HTTP()), forEmptyNode}
	if rl.readiness.HasLog() {
		e.reason = forUnreadyNode
	}
	peers := rl.members.View().Peers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] }) //nolint:gosec // only spreads the load
	for i := range peers {
		m := &peers[i]
		timeout := min(substituteAcceptTimeout, maxHold-time.Since(q.Arrived))
		if m.State == cluster.Suspicious || timeout <= 0 || rl.linkTo(m.Addr).hasJustDeclined() {
			continue
		}
		err := rl.send(q.Gin.Writer, q.HTTP().WithContext(ctx), e, m.Addr, timeout)
		if !errors.Is(err, errNotRelayed) {
			return m.Addr, err
		}
		if ctx.Err() == nil {
			rl.linkTo(m.Addr).noteDeclined()
		}
	}
	return "", errNotRelayed
}

// TryAgain is the value of Route.Interrupted for a route whose clients repeat a failed request.
func TryAgain(*Request) (any, error) {
	return nil, service.Errorf(service.Unavailable, "this node is shutting down; try again")
}
