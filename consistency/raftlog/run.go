package raftlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// shutdownStepTimeout limits the leadership transfer at shutdown, and the wait for pending
// requests.
const shutdownStepTimeout = 3 * time.Second

func (n *Node) registerHandlers() {
	n.opt.Peer.Handle(rpcPropose, n.handlePropose)
	n.opt.Peer.Handle(rpcRead, n.handleReadIndex)
	peer.Handle(n.opt.Peer, rpcProgress, n.handleProgress)
	peer.Handle(n.opt.Peer, rpcBootstrap, n.handleBootstrap)
	peer.Handle(n.opt.Peer, rpcBind, n.handleBind)
	peer.Handle(n.opt.Peer, rpcDisk, n.handleDisk)
	peer.Handle(n.opt.Peer, rpcAdmin, n.handleAdmin)
}

// Run runs the Raft server until ctx is canceled or an entry cannot be applied. The peer node must
// already be running, and must stay open until Run returns.
func (n *Node) Run(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- n.run(ctx) }()
	<-n.stopped
	for { // Wait for the shutdown, unless it can never finish.
		select {
		case err := <-done:
			return err
		case <-time.After(2 * shutdownStepTimeout):
		}
		if s := n.currentStore(); s != nil && s.bolt.broken.Load() != nil { // Raft is stuck on a lock of bbolt.
			return n.stopReason()
		}
	}
}

func (n *Node) run(ctx context.Context) (err error) {
	defer n.stop()
	if err := n.loadAppliedIndexes(); err != nil {
		return err
	}
	s, err := openStore(n.opt)
	if err != nil {
		return err
	}
	n.setStore(s)
	defer func() {
		n.setStore(nil)
		err = errors.Join(err, s.close())
	}()
	n.logs = s.logs
	n.transport = n.newTransport()
	defer func() { err = errors.Join(err, n.closeTransport()) }()
	empty, err := s.isEmpty()
	if err != nil {
		return err
	}
	n.startedEmpty = empty
	if empty {
		if err := n.bootstrapOrJoin(ctx, s); err != nil {
			return ignoreIfCanceled(ctx, err)
		}
	}
	if err := n.startRaft(s, empty); err != nil {
		return err
	}
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error { n.runProposer(gctx); return nil })
	g.Go(func() error { n.watchLeader(gctx); return nil })
	g.Go(func() error { n.watchDisk(gctx); return nil })
	g.Go(func() error { n.adaptTimeouts(gctx); return nil })
	g.Go(func() error { n.runCommitNotifier(gctx); return nil })
	g.Go(func() error { n.reconcile(gctx); return nil })
	g.Go(func() error { n.runCompaction(gctx); return nil })
	g.Go(func() error {
		select {
		case <-gctx.Done():
			return nil
		case <-n.stopped:
			if p := n.failure.Load(); p != nil {
				return *p
			}
			return nil
		}
	})
	err = g.Wait()
	n.transferBeforeShutdown()
	n.stop() // Stop before Raft shuts down, because its FSM goroutine may be waiting for this.
	n.drainRequests()
	return errors.Join(err, n.raft.Shutdown().Error())
}

// ignoreIfCanceled returns nil if ctx is canceled, and err otherwise.
func ignoreIfCanceled(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return nil
}

func (n *Node) setStore(s *store) {
	n.mu.Lock()
	n.store = s
	n.mu.Unlock()
}

// currentStore returns the store, or nil if it is closed. Reads fail once it has been closed.
func (n *Node) currentStore() *store {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.store
}

// startRaft starts Raft from the stored log and snapshots. fresh means that this run created them.
func (n *Node) startRaft(s *store, fresh bool) error {
	if err := n.loadAppliedIndexes(); err != nil { // A bootstrap may have changed the state.
		return err
	}
	c := n.opt.raftConfig()
	var err error
	if c.NoSnapshotRestoreOnStart, err = n.isStateCurrent(s, fresh); err != nil {
		return err
	}
	s.bolt.node.Store(n)
	timed := n.newTimedStore(s.logs, s.bolt)
	if n.raft, err = raft.NewRaft(c, fsm{n}, timed, timed, s.snaps, n.transport); err != nil {
		return fmt.Errorf("failed to start Raft: %w", err)
	}
	close(n.started)
	return nil
}

// watchLeader wakes the callers of leaderChanged whenever the leader or this node's Raft state
// changes.
func (n *Node) watchLeader(ctx context.Context) {
	seen := make(chan raft.Observation, 16)
	o := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		default:
			return false
		}
	})
	n.raft.RegisterObserver(o)
	defer n.raft.DeregisterObserver(o)
	for {
		select {
		case <-ctx.Done():
			return
		case x := <-seen:
			n.mu.Lock()
			close(n.leaderCh)
			n.leaderCh = make(chan struct{})
			n.mu.Unlock()
			if l, ok := x.Data.(raft.LeaderObservation); ok {
				n.opt.Logger.Info("Raft leader changed", "id", string(l.LeaderID), "addr", string(l.LeaderAddr), "term", n.raft.CurrentTerm())
			}
		}
	}
}

// transferBeforeShutdown transfers leadership, so that the other nodes need not wait for an
// election timeout. It does nothing if this node is not the leader, has failed to apply an entry,
// or sees fewer than two live members.
func (n *Node) transferBeforeShutdown() {
	if n.failure.Load() != nil || n.raft.State() != raft.Leader || len(n.opt.Members.View().Alive()) < 2 {
		return
	}
	f := n.raft.LeadershipTransfer()
	done := make(chan error, 1)
	go func() { done <- f.Error() }() // The goroutine exits at the latest when Raft shuts down.
	select {
	case err := <-done:
		if err != nil {
			n.opt.Logger.Info("failed to transfer Raft leadership", "error", err)
		}
	case <-time.After(shutdownStepTimeout):
	}
}
