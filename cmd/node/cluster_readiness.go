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
func (p *clusterPart) checkStale() error {
	if p.raft == nil {
		return nil
	}
	if _, err := p.raft.Stall(); err != nil {
		return err
	}
	if leader, _, _ := p.raft.Leader(); leader == "" {
		return errNoLeader
	}
	if err := p.raft.AppendError(); err != nil {
		return fmt.Errorf("this node cannot append to its Raft log: %w", err)
	}
	if p.mainDB != p.embeddedDB && !slices.ContainsFunc(p.mainDB.Health(context.Background()), func(s persistence.SourceState) bool { return s.Master && s.Down == nil }) {
		return errNoDatabase
	}
	return nil
}

// checkReady returns the reason why this node cannot serve clients, or nil if it can.
func (p *clusterPart) checkReady() error {
	if p.raft == nil {
		return nil
	}
	if p.members.View().Removed {
		return errRemoved
	}
	if p.reloadFailing.Load() {
		return errReloading
	}
	if reason := p.notReady.Load(); reason != nil {
		return p.withRejoinAdvice(*reason)
	}
	return p.raft.Failure()
}

// checkServing returns the reason why this node should not receive clients, or nil. The node is
// either not ready, or is moving its clients to healthier nodes.
func (p *clusterPart) checkServing() error {
	err := p.checkReady()
	if err == nil && p.evacuating.Load() {
		if cause := p.checkStale(); cause != nil {
			return fmt.Errorf("%w: %w", drain.ErrEvacuating, cause)
		}
		return drain.ErrEvacuating
	}
	return err
}

// checkConfigsReady returns an error if this node cannot serve configs. A node that is not ready
// still serves them in two cases. If it found no leader at startup, it serves the configs of an
// external database, which do not depend on Raft. If it temporarily cannot apply writes, it serves
// the configs that it has, unless it is moving its clients away.
func (p *clusterPart) checkConfigsReady() error {
	err := p.checkServing()
	if p.mainDB != p.embeddedDB && p.startedLeaderless.Load() && (errors.Is(err, errCatchingUp) || errors.Is(err, errLoading)) {
		return nil
	}
	if errors.Is(err, raftlog.ErrAgain) && !p.evacuating.Load() { // the disk is full, possibly on every node
		return nil
	}
	return err
}

// checkPoliciesLoaded rejects writes to an external database until this node has caught up with the
// Raft log. Approval policies are stored in the log, and a policy may have been added while this
// node was down.
func (p *clusterPart) checkPoliciesLoaded() error {
	if p.raft == nil || p.mainDB == p.embeddedDB || p.caughtUp.Load() {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"this node has not reached a quorum since startup, so it cannot determine which changes require approval; nothing was written; start the other nodes")
}

// awaitVoter waits until this node counts toward the quorum, because an operator may remove another
// node as soon as this node reports ready. The wait is limited to voterTimeout, because a nonvoter
// can still serve clients. A learner does not wait for a vote.
func (p *clusterPart) awaitVoter(ctx context.Context) {
	wait, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	if err := p.raft.AwaitVote(wait); err != nil && ctx.Err() == nil {
		p.env.log.Warn("node is not a Raft voter yet", "error", err)
	}
}

// catchUp waits until this node has applied every write committed before the call, and reports
// whether it succeeded.
func (p *clusterPart) catchUp(ctx context.Context) bool {
	err := p.raft.Read(ctx)
	if err != nil && ctx.Err() == nil {
		p.env.log.Warn("waiting for a reachable Raft leader", "error", p.withRejoinAdvice(err))
	}
	return err == nil
}
