package readiness

import (
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

// This file has the questions that decide whether a cluster node passes requests to another node. They must
// be cheap.

// Fitness says how well a node can serve clients. A node relays requests only to a fitter node. Nodes
// exchange these values.
type Fitness int

// The levels of fitness, from worst to best.
const (
	Unready  Fitness = iota // the node rejects requests
	Overdue                 // it has long been unable to apply a change, or cannot reach a quorum
	Behind                  // it is about to apply a change
	Impaired                // it has all changes that it knows of, but its disk or its database fails
	Healthy
)

// NeedsSubstitute reports whether a fitter node should serve this node's clients.
func (t *Tracker) NeedsSubstitute() bool {
	return t.Check(relays) != nil && t.Check(neverRelays) == nil
}

// Fitness returns this node's fitness.
func (t *Tracker) Fitness() Fitness {
	switch {
	case t.Check(NoDiscovery|NoConfigs|NotReady) != nil:
		return Unready
	case t.c.Backlog.IsOverdue() || t.evacuating.Load() || !t.c.Members.View().SeesQuorum(cluster.Starting, cluster.Up):
		return Overdue
	case t.c.Backlog.IsBehind():
		return Behind
	case t.checkStorage() != nil:
		return Impaired
	default:
		return Healthy
	}
}

// IsAboutToServeDiscovery reports whether this node rejects discovery requests now, but is making progress
// in its startup.
func (t *Tracker) IsAboutToServeDiscovery() bool { return t.endsSoon(t.Check(NoDiscovery)) }

// IsAboutToServeConfigs is like IsAboutToServeDiscovery, but for configs, which need the whole startup.
func (t *Tracker) IsAboutToServeConfigs() bool { return t.endsSoon(t.CheckConfigs()) }

// endsSoon reports whether reason is a startup that makes progress. A node that has found no quorum may wait
// for hours.
func (t *Tracker) endsSoon(reason error) bool {
	_, isStarting := errors.AsType[StartingError](reason)
	return isStarting && (!t.startedLeaderless.Load() || t.c.Raft.HasLeader())
}

// CanSubstitute reports whether this node may serve the clients of another node. The arguments are that
// node's ID, its address, and its result of HasLog. The other node may not know yet that it was removed, or
// that its log is from another cluster. In both cases, it is missing from this cluster's Raft group.
func (t *Tracker) CanSubstitute(id, addr string, hasLog bool) bool {
	if t.portsClosing.Load() || t.c.Members.View().Left(id, addr) {
		return false
	}
	return !hasLog || slices.ContainsFunc(t.c.Raft.Stats().Servers, func(s raftlog.Server) bool { return s.ID == id })
}
