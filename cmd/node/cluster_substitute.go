package node

import (
	"context"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/middleware"
)

// relayReadiness implements middleware.Readiness with the readiness table.
type relayReadiness struct{ cluster *clusterPart }

// NeedsSubstitute implements middleware.Readiness.
func (r relayReadiness) NeedsSubstitute() bool {
	return r.cluster.check(relays) != nil && r.cluster.check(neverRelays) == nil
}

// Fitness implements middleware.Readiness.
func (r relayReadiness) Fitness() middleware.Fitness {
	switch p := r.cluster; {
	case p.check(noDiscovery|noConfigs|notReady) != nil:
		return middleware.Unready
	case p.backlog.IsOverdue() || p.evacuating.Load() || !p.members.View().SeesQuorum(cluster.Starting, cluster.Up):
		return middleware.Overdue
	case p.backlog.IsBehind():
		return middleware.Behind
	case p.checkStorage() != nil:
		return middleware.Impaired
	default:
		return middleware.Healthy
	}
}

// IsAboutToServe implements middleware.Readiness. A node that has found no quorum may wait for hours.
func (r relayReadiness) IsAboutToServe(m middleware.Module) bool {
	p := r.cluster
	if m == middleware.Core {
		m = middleware.Config // needs the whole startup
	}
	_, isStarting := errors.AsType[middleware.StartingError](p.checkModule(m))
	return isStarting && (!p.startedLeaderless.Load() || p.raft.HasLeader())
}

// HasLog implements middleware.Readiness.
func (r relayReadiness) HasLog() bool { return r.cluster.resumed }

// CanSubstitute implements middleware.Readiness. The other node may not know yet that it was removed, or
// that its log is from another cluster. In both cases, it is missing from this cluster's Raft group.
func (r relayReadiness) CanSubstitute(id, addr string, hasLog bool) bool {
	p := r.cluster
	if p.portsClosing.Load() || p.members.View().Left(id, addr) {
		return false
	}
	return !hasLog || slices.ContainsFunc(p.raft.Stats().Servers, func(s raftlog.Server) bool { return s.ID == id })
}

// CountIfStale implements middleware.Readiness.
func (r relayReadiness) CountIfStale() { r.cluster.stale.countIfStale(protocolHTTP) }

var errBehind = errors.New("this node has not applied the latest changes yet")

// grpcBacklog implements rpc.Backlog.
type grpcBacklog struct{ cluster *clusterPart }

// IsBehind implements rpc.Backlog.
func (b grpcBacklog) IsBehind() bool { return b.cluster.backlog.IsBehind() }

// Await implements rpc.Backlog.
func (b grpcBacklog) Await(ctx context.Context) bool {
	if b.cluster.backlog.Await(ctx, backlog.Limit) {
		return true
	}
	if b.cluster.hasHealthierPeer.Load() {
		return false
	}
	b.cluster.stale.countIfStale(protocolGRPC)
	return true
}

// NeedsSubstitute implements rpc.Backlog.
func (b grpcBacklog) NeedsSubstitute() bool {
	return b.cluster.backlog.IsOverdue() && b.cluster.hasHealthierPeer.Load()
}
