package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/cmd/node/internal/httpstop"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/base/store"
)

// Run serves until ctx is canceled, and then waits for in-flight requests. If a background loop
// fails, Run shuts down and returns its error, or [ErrRepair].
func (n *Node) Run(ctx context.Context) error {
	port, err := n.listenHTTP(ctx)
	if err != nil {
		return err
	}
	grpcListener, err := n.listenRPC(ctx)
	if err != nil {
		return errors.Join(err, port.Listener.Close())
	}
	if err = n.dns.listen(ctx); err == nil {
		err = openPeerPort(ctx, n.cluster)
	}
	if err != nil {
		return errors.Join(err, port.Listener.Close(), grpcListener.Close())
	}
	parts, stopParts := context.WithCancel(context.WithoutCancel(ctx))
	defer stopParts()
	g, gctx := errgroup.WithContext(parts)
	stack := &loopStack{failed: make(chan error, 1)}
	n.startCluster(gctx, g, stack)
	for _, loop := range n.env.loops {
		g.Go(func() error { return loop(store.InBackground(gctx)) })
	}
	stop := &shutdown{node: n, ports: []*httpstop.Port{port}, stopParts: stopParts}
	n.startHTTPServer(g, port, n.api, n.api.ShortRequests()...)
	g.Go(func() error { return n.rpc.server.Serve(gctx, grpcListener) })
	console := n.listenConsole(ctx)
	if console != nil {
		stop.ports = append(stop.ports, console)
		n.startHTTPServer(g, console, n.consolePortHandler(n.api))
	}
	n.logStarted(console != nil)
	if n.cluster.raft == nil && n.env.dev == nil {
		n.auth.logSetupCode()
	}
	n.printBanner()
	stop.run(ctx, gctx)
	err = g.Wait()
	return n.env.scheduleRepair(ctx, errors.Join(err, n.cluster.stop(stack)))
}

// openPeerPort opens the peer port and loads the member list. It does nothing on a standalone server.
func openPeerPort(ctx context.Context, p *clusterPart) error {
	if p.peer == nil {
		return nil
	}
	p.stopDelay.MarkListening()
	if _, err := p.peer.Listen(ctx); err != nil {
		return fmt.Errorf("%w; %s", err, listenErrorHint(err))
	}
	return p.members.Load(ctx)
}

// loopStack runs the loops that must start before the first request and outlive the last. It stops
// them one at a time, in reverse order.
type loopStack struct {
	failed chan error
	stops  []func()
}

func (s *loopStack) start(ctx context.Context, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() { // exits when stop cancels ctx
		defer close(done)
		if err := run(ctx); err != nil {
			select {
			case s.failed <- err:
			default: // another loop failed first
			}
		}
	}()
	s.stops = append(s.stops, func() { cancel(); <-done })
}

func (s *loopStack) stop() {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
}

// startCluster starts the peer transport, the membership, Raft and the cluster loops on stack. It
// also adds two goroutines to g: one makes the node ready, and one announces its state and its
// departure. It does nothing on a standalone server.
func (n *Node) startCluster(ctx context.Context, g *errgroup.Group, stack *loopStack) {
	if n.cluster.peer == nil {
		return
	}
	stack.start(ctx, n.cluster.peer.Run)
	stack.start(ctx, n.cluster.members.Run)
	stack.start(ctx, n.cluster.raft.Run)
	for _, run := range n.env.clusterLoops {
		stack.start(store.InBackground(ctx), run)
	}
	g.Go(func() error {
		defer n.cluster.leave(ctx)
		for {
			select {
			case err := <-stack.failed:
				return err
			case <-ctx.Done():
				return nil
			case <-sleep.Tick(time.Second):
				n.cluster.readiness.UpdateMemberState()
			}
		}
	})
	g.Go(func() error { return n.becomeReady(ctx) })
}

// leave hands over this node's ephemeral instances and UDP subscriptions, and announces its departure.
// In-flight requests still complete.
func (p *clusterPart) leave(ctx context.Context) {
	p.readiness.MarkStopping()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	for _, fn := range p.env.handoverHooks {
		fn(ctx)
	}
	p.members.Leave(ctx)
}

// stop stops the cluster loops, then Raft, the membership and the peer transport. Call it after the
// last request has completed.
func (p *clusterPart) stop(stack *loopStack) error {
	if p.raft != nil {
		p.stopReloads()
	}
	stack.stop()
	select {
	case err := <-stack.failed:
		return err
	default:
		return nil
	}
}

// becomeReady runs the startup of a cluster node, with the steps of the other parts. After the node has
// caught up, it applies any pending password reset, and bootstraps the first administrator.
func (n *Node) becomeReady(ctx context.Context) error {
	c := n.cluster
	ready, err := c.readiness.BecomeReady(ctx, readiness.Steps{
		Barrier: c.writes, WarmUp: n.env.warmUpHooks, Finish: c.stopDelay.MarkReady,
		Prepare: func(ctx context.Context) error {
			if err := n.auth.service.Reload(ctx); err != nil {
				n.env.log.Warn("failed to load users and permissions", "error", err)
			}
			n.auth.applyPendingReset(ctx)
			return n.auth.bootstrapClusterAdmin(ctx)
		},
	})
	if ready {
		n.env.log.Info("this node is ready", "id", c.id, "addr", c.members.Self(), "members", len(c.members.View().Members))
		n.auth.logSetupCode()
	}
	return err
}
