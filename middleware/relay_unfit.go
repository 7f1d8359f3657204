package middleware

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service"
)

const (
	// substituteAcceptTimeout limits the wait for one node to accept a request that any node can serve.
	substituteAcceptTimeout = time.Second
	// maxHold is how long after its arrival a request may wait for the cluster. The shortest SDK timeout is
	// 3 seconds.
	maxHold = 2500 * time.Millisecond
	// holdInterval is how often a held request is reconsidered.
	holdInterval = 20 * time.Millisecond
)

// HoldLeft returns how much longer the response can wait for other nodes before an SDK may give up. For a
// relayed request, the time counts from its arrival at the first node.
//
//nolint:contextcheck,nolintlint // exempts the callers, because q carries its context
func (q *Request) HoldLeft() time.Duration {
	return maxHold - time.Since(cmp.Or(receiptOf(q.Context()).arrived, q.Arrived))
}

// WhileUnfit returns the middleware that relays requests to a fitter node while this node cannot serve
// them, or is behind. It must run before the body is read. If no node accepts a request, this node handles
// it. Once closing is closed, the relayed requests of routes with Interrupted end. If rl is nil, the
// middleware does nothing.
func (rl *Relay) WhileUnfit(closing <-chan struct{}, limits *BodyLimits) Middleware {
	return func(r *Route, next Handler) Handler {
		if rl == nil || r.OneNode {
			return next
		}
		return func(q *Request) (any, error) {
			if q.FromPeer || !rl.readiness.NeedsSubstitute() {
				return next(q)
			}
			return rl.relayOrHandle(q, next, closing, limits)
		}
	}
}

// relayOrHandle serves a request that has arrived while this node needs a substitute.
func (rl *Relay) relayOrHandle(q *Request, next Handler, closing <-chan struct{}, limits *BodyLimits) (any, error) {
	if rl.waitsForOwnCopy(q) {
		return rl.handleLocally(q, next)
	}
	if rl.backlog.WasPaused() && conn.HungUp(q.Context()) { // The receiver could not tell; see Distro.Outdated.
		return nil, errHungUp
	}
	if body := q.HTTP().Body; body != nil && body != http.NoBody {
		setBodyDeadline(q, limits)
	}
	out, err := rl.relayOrHold(q, limits.Guard, closing)
	if errors.Is(err, errNotRelayed) {
		return rl.handleLocally(q, next)
	}
	return out, err
}

// handleLocally handles a request that no fitter node serves.
func (rl *Relay) handleLocally(q *Request, next Handler) (any, error) {
	if reasonOf(q.Context()) != forHolder { // no node has a newer copy of the state that this node holds
		rl.readiness.CountIfStale(readiness.HTTP)
	}
	return next(q)
}

// waitsForOwnCopy gives a node that is behind a moment to catch up, and reports whether this node must
// then handle q.
func (rl *Relay) waitsForOwnCopy(q *Request) bool {
	if reasonOf(q.Context()) != "" { // A request is relayed only once.
		rl.awaitBacklog(q, backlog.Limit)
		return true
	}
	return rl.readiness.Fitness() == readiness.Behind && rl.awaitBacklog(q, backlog.Patience)
}

// awaitBacklog is [backlog.Backlog.Await] within the time that q has left.
func (rl *Relay) awaitBacklog(q *Request, maxAge time.Duration) bool {
	ctx, cancel := context.WithTimeout(q.Context(), q.HoldLeft())
	defer cancel()
	return rl.backlog.Await(ctx, maxAge)
}

// relayOrHold offers q to the other nodes, and repeats that while this node is about to serve q
// itself. It returns errNotRelayed if this node must handle q.
func (rl *Relay) relayOrHold(q *Request, g *Guard, closing <-chan struct{}) (any, error) {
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
		own := rl.readiness.Fitness()
		node, err := rl.offer(ctx, q, g, own)
		_, isClientError := errors.AsType[clientBodyError](err)
		switch {
		case err == nil:
			return Answered{}, nil
		case errors.Is(err, errNotRelayed):
		case isClientError:
			return nil, service.Wrap(service.BadParam, err, "failed to read the request body")
		case ctx.Err() != nil && q.Route.Interrupted != nil:
			return q.Route.Interrupted(q)
		case isAttributable(q.Route):
			return nil, rl.unconfirmed(q, node, err)
		default:
			rl.logFailure(q, node, err)
			return nil, service.Wrap(service.Unavailable, err, "this node is not ready, and node "+node+" did not respond; try again")
		}
		if !rl.hold(ctx, q, own) {
			return nil, errNotRelayed
		}
	}
}

// hold waits for this node after no other node has accepted q, and reports whether to offer q again.
func (rl *Relay) hold(ctx context.Context, q *Request, own readiness.Fitness) bool {
	switch {
	case q.HoldLeft() <= 0 || ctx.Err() != nil:
		return false
	case own == readiness.Behind:
		return !rl.awaitBacklog(q, backlog.Limit) //nolint:contextcheck // q carries its context
	case !rl.isAboutToServe(q.Route.Module):
		return false
	}
	select {
	case <-ctx.Done():
	case <-time.After(holdInterval):
	}
	return rl.readiness.NeedsSubstitute()
}

// offer sends q to a healthy node, or else to the fittest node that is fitter than own, and returns that
// node. It returns errNotRelayed if there is none.
func (rl *Relay) offer(ctx context.Context, q *Request, g *Guard, own readiness.Fitness) (node string, err error) {
	e := newEnvelope(q, g, forEmptyNode) //nolint:contextcheck // q carries its context
	if rl.readiness.HasLog() {
		e.reason = forUnreadyNode
	}
	offerTo := func(node string, needs readiness.Fitness) error {
		timeout := min(substituteAcceptTimeout, q.HoldLeft())
		if timeout <= 0 {
			return errNotRelayed
		}
		e.needs = needs
		err := rl.send(q.Gin.Writer, q.HTTP().WithContext(ctx), e, node, timeout)
		if errors.Is(err, errNotRelayed) && ctx.Err() == nil {
			declined, _ := errors.AsType[declinedError](err)
			rl.linkTo(node).declined.Store(&decline{time.Now(), declined.fitness})
		}
		return err
	}
	nodes, fitness := rl.responsivePeers(), map[string]readiness.Fitness{}
	for _, node := range nodes {
		if _, ok := rl.linkTo(node).justDeclined(); !ok {
			if err := offerTo(node, readiness.Healthy); !errors.Is(err, errNotRelayed) {
				return node, err
			}
		}
		fitness[node], _ = rl.linkTo(node).justDeclined()
	}
	slices.SortStableFunc(nodes, func(a, b string) int { return cmp.Compare(fitness[b], fitness[a]) })
	for _, node := range nodes {
		if fitness[node] <= own {
			break
		}
		if err := offerTo(node, own+1); !errors.Is(err, errNotRelayed) {
			return node, err
		}
	}
	return "", errNotRelayed
}

// responsivePeers returns the addresses of the peers that respond to pings, in random order.
func (rl *Relay) responsivePeers() (nodes []string) {
	peers := rl.members.View().Peers()
	for i := range peers {
		if peers[i].State != cluster.Suspicious {
			nodes = append(nodes, peers[i].Addr)
		}
	}
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// TryAgain is the value of Route.Interrupted for a route whose clients repeat a failed request.
func TryAgain(*Request) (any, error) {
	return nil, service.Errorf(service.Unavailable, "this node is shutting down; try again")
}

// isAboutToServe reports whether this node rejects the requests of m now, but is making progress in its
// startup. Like Config, Core needs the whole startup.
func (rl *Relay) isAboutToServe(m Module) bool {
	if m == Naming {
		return rl.readiness.IsAboutToServeDiscovery()
	}
	return rl.readiness.IsAboutToServeConfigs()
}
