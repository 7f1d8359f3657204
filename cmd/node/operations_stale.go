package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/drain"
)

var (
	errNoLeader   = errors.New("this node has no Raft leader")
	errNoDatabase = errors.New("this node cannot reach the external database")
)

// checkStale returns the reason why this node may be missing writes that other nodes have
// acknowledged, or nil.
func (n *clusterPart) stale() error {
	if n.raft == nil {
		return nil
	}
	if leader, _, _ := n.raft.Leader(); leader == "" {
		return errNoLeader
	}
	if err := n.raft.AppendError(); err != nil {
		return fmt.Errorf("this node cannot append to its Raft log: %w", err)
	}
	if n.rows != n.db && !slices.ContainsFunc(n.rows.Health(context.Background()), func(s persistence.SourceState) bool { return s.Master && s.Down == nil }) {
		return errNoDatabase
	}
	return nil
}

// checkReady returns the reason why this node cannot serve clients, or nil if it can.
func (n *clusterPart) ready() error {
	if n.raft == nil {
		return nil
	}
	if n.members.View().Removed {
		return errRemoved
	}
	if n.reloading.Load() {
		return errReloading
	}
	if why := n.notReady.Load(); why != nil {
		return *why
	}
	return n.raft.Failure()
}

// checkServing is like checkReady, but also fails while this node is moving its clients to
// healthier nodes.
func (n *clusterPart) serving() error {
	err := n.ready()
	if err == nil && n.evacuating.Load() {
		return drain.ErrEvacuating
	}
	return err
}

// checkConfigsReady returns an error if this node cannot serve configs yet. Configs in an external
// database do not depend on Raft, so a node that found no leader at startup serves them anyway.
func (n *clusterPart) configsReady() error {
	err := n.serving()
	if n.rows != n.db && n.cutOff.Load() && (errors.Is(err, errCatchingUp) || errors.Is(err, errLoading)) {
		return nil
	}
	if errors.Is(err, raftlog.ErrAgain) && !n.evacuating.Load() { // the disk is full, possibly on every node
		return nil
	}
	return err
}

// checkPoliciesLoaded rejects writes to an external database until this node has caught up with the
// Raft log. Approval policies are stored in the log, and a policy may have been added while this
// node was down.
func (n *clusterPart) knowsPolicies() error {
	if n.raft == nil || n.rows == n.db || n.synced.Load() {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"this node has not reached a quorum since startup, so it cannot determine which changes require approval; nothing was written; start the other nodes")
}

// awaitVoter waits until this node counts toward the quorum, because an operator may remove another
// node as soon as this node reports ready. The wait is limited, because a nonvoter can still serve
// clients.
func (n *clusterPart) awaitVote(ctx context.Context) {
	wait, cancel := context.WithTimeout(ctx, voteTime)
	defer cancel()
	if err := n.raft.AwaitVote(wait); err != nil && ctx.Err() == nil {
		n.env.log.Warn("node is not a Raft voter yet", "error", err)
	}
}

// catchUp waits until this node has applied every write committed before the call, and reports
// whether it succeeded.
func (n *clusterPart) caughtUp(ctx context.Context) bool {
	err := n.raft.Read(ctx)
	if err != nil && ctx.Err() == nil {
		n.env.log.Warn("waiting for a reachable Raft leader", "error", err)
	}
	return err == nil
}
