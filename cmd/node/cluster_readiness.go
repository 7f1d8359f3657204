package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/operations/drain"
)

// This file has the observations behind the readiness table, and the functions that read the table.

// fullDiskBytes is the free space below which the next durable write may fail.
const fullDiskBytes = 1 << 20

var (
	errNoLeader   = errors.New("this node has no Raft leader")
	errNoDatabase = errors.New("this node cannot reach the external database")
)

// checkStarted returns the step of Node.becomeReady that is in progress, or nil.
func (p *clusterPart) checkStarted() error {
	if reason := p.starting.Load(); reason != nil {
		return *reason
	}
	return nil
}

// hasStoredData reports whether this node has the intentions, tokens and persistent instances that
// discovery depends on, even if they are stale.
func (p *clusterPart) hasStoredData() bool {
	switch {
	case p.resumed || p.caughtUp.Load():
		return true
	case !p.startedLeaderless.Load() || p.raft.HasLeader(): // the leader's snapshot may be far behind its log
		return false
	default: // this node started without a leader, and still has none
		if p.converts || p.recovery.borrowed.Load() || p.raft.Applied() > 0 {
			return true
		}
		// The node has a database from an earlier run and a Raft log, but has applied no entry. Its cluster
		// has never had a durable write, so no data is missing.
		return p.dbExisted && p.raft.Stats().Last > 0
	}
}

// mayLackPolicies reports whether this node could write a config without knowing that the change
// requires approval. With embedded storage, such a write needs the leader.
func (p *clusterPart) mayLackPolicies() bool {
	return p.mainDB != p.embeddedDB && !p.caughtUp.Load() && !p.leaderless.knowsPolicies()
}

// isNeededEarly reports whether this node must pass its probe before its startup is complete.
func (p *clusterPart) isNeededEarly() bool {
	return p.isAwaitingPods() || p.leaderless.rebuilding.isSet() || p.recovery.standby.isActive()
}

// afterStartup returns a function that is like check, but returns nil during the startup.
func afterStartup(p *clusterPart, check func() error) func() error {
	return func() error {
		if p.starting.Load() != nil {
			return nil
		}
		return check()
	}
}

// checkStale returns the reason why this node may be missing writes that other nodes have
// acknowledged, or nil.
func (p *clusterPart) checkStale() error {
	if p.raft == nil {
		return nil
	}
	return cmp.Or(p.checkStorage(), p.checkLeader(), errorIf(p.backlog.IsOverdue(), errBehind))
}

// checkStorage returns the reason why this node cannot store or load changes, or nil.
func (p *clusterPart) checkStorage() error {
	if _, err := p.raft.Stall(); err != nil {
		return err
	}
	if err := p.raft.Failure(); err != nil {
		return err
	}
	if err := p.raft.AppendError(); err != nil {
		return fmt.Errorf("this node cannot append to its Raft log: %w", err)
	}
	return errorIf(p.external != nil && p.external.IsUnreachable(), errNoDatabase)
}

func (p *clusterPart) checkLeader() error { return errorIf(!p.raft.HasLeader(), errNoLeader) }

// isUnwritable reports whether this node's disk rejects writes, or is about to. A node with a full
// disk sees no error until one of its files has to grow.
func (p *clusterPart) isUnwritable() bool {
	if p.caughtUp.Load() && cmp.Or(p.raft.Failure(), p.raft.AppendError()) != nil {
		return true
	}
	full, _ := stall.Fetch(&p.diskStats, statTimeout, func() bool {
		free, known := doctor.FreeBytes(p.env.settings.Data.Dir)
		return known && free < fullDiskBytes
	})
	return full
}

// checkModule returns an error if this node does not serve the clients of module m. For Core,
// it returns an error if this node serves nobody.
func (p *clusterPart) checkModule(m middleware.Module) error {
	switch {
	case m == middleware.Core:
		return p.check(noManagement)
	case m == middleware.Naming:
		return p.check(noDiscovery)
	case p.mainDB == p.embeddedDB:
		return p.check(noEmbeddedConfigs)
	default:
		return p.check(noExternalConfigs)
	}
}

// explainer returns a function that is like check, but adds the causes that an operator needs. The
// readiness probe may be the only source for them, because a login can require a quorum.
func (p *clusterPart) explainer(effects effect) func() error {
	return func() error {
		err := p.check(effects)
		switch {
		case errors.Is(err, errCatchingUp), errors.Is(err, errLoading):
			return p.withRejoinAdvice(p.withUnreachablePeers(err))
		case errors.Is(err, drain.ErrEvacuating):
			if cause := p.check(mayMoveClients); cause != nil {
				return p.withUnreachablePeers(fmt.Errorf("%w: %w", err, cause))
			}
		}
		return err
	}
}

func (p *clusterPart) withUnreachablePeers(err error) error {
	var unreachable, rejected []string
	v := p.members.View()
	for i := range v.Members {
		if m := &v.Members[i]; m.Unauthenticated {
			rejected = append(rejected, m.PeerAddr())
		} else if m.Addr != v.Self && (m.Fails > 0 || m.State == cluster.Down) {
			unreachable = append(unreachable, m.PeerAddr())
		}
	}
	if len(rejected) > 0 {
		err = fmt.Errorf("%w; authentication failed with peers: %s (all nodes need the same cluster secret, server identity or CA; to change the secret, set pharos.cluster.old-secret to its previous value)",
			err, strings.Join(rejected, ", "))
	}
	if len(unreachable) == 0 {
		return err
	}
	return fmt.Errorf("%w; unreachable peers: %s (check that they are running, and that this peer port is open)", err, strings.Join(unreachable, ", "))
}

// updateMemberState sets this node's member state, which determines whether it owns Distro records. The
// state is Up if the node serves discovery, and has either completed its startup or started without a
// leader. Otherwise it is Starting. updateMemberState must not run concurrently with leave.
func (p *clusterPart) updateMemberState() {
	self, _ := p.members.View().Member(p.members.Self()) // read first, because Node.becomeReady also sets the state
	want := cluster.Starting
	if (p.starting.Load() == nil || p.startedLeaderless.Load()) && p.check(noDiscovery) == nil {
		want = cluster.Up
	}
	if self.State != want && !p.members.View().Removed {
		p.members.SetState(want)
	}
}

// awaitVoter waits until this node counts toward the quorum, because an operator may remove another
// node as soon as this node reports ready. The wait is limited, because a nonvoter
// can still serve clients. A learner does not wait for a vote.
func (p *clusterPart) awaitVoter(ctx context.Context) {
	limit := voterTimeout
	if _, isDNS := p.env.inputs.memberSource.(cluster.DNS); isDNS {
		limit = podVoterTimeout
	}
	wait, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := p.raft.AwaitVote(wait); err != nil && ctx.Err() == nil {
		p.env.log.Warn("node is not a Raft voter yet", "error", err)
	}
}

// catchUp waits until this node has applied every write committed before the call, and reports
// whether it succeeded. since is the time of the first attempt.
func (p *clusterPart) catchUp(ctx context.Context, since time.Time) bool {
	const usualWait = 30 * time.Second // nodes that start together wait for each other
	err := p.raft.Read(ctx)
	if err != nil && ctx.Err() == nil {
		level := warnIf(time.Since(since) > usualWait || p.recovery.foreign.Load() || p.rejoining.Load())
		cause := cmp.Or(errorIf(p.recovery.foreign.Load(), errForeignData), p.withRejoinAdvice(p.withUnreachablePeers(err)))
		p.env.log.Log(ctx, level, "waiting for a reachable Raft leader", "error", cause)
	}
	return err == nil
}

// warnIf returns the log level of an event that is a warning only if it needs action.
func warnIf(needsAction bool) slog.Level {
	if needsAction {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}
