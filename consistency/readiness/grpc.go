package readiness

import (
	"cmp"
	"context"

	"github.com/pharos-registry/pharos/consistency/backlog"
)

// This file has the rules for gRPC clients. Their requests cannot be relayed, so a node sends such a client
// to another node instead.

// CheckGRPCConfigs returns an error if this node does not serve configs over gRPC. Unlike HTTP requests, these
// requests cannot be relayed during an evacuation.
func (t *Tracker) CheckGRPCConfigs() error {
	return cmp.Or(t.CheckConfigs(), errorIf(t.evacuating.Load(), ErrEvacuating))
}

// GRPCBacklog is the backlog of a cluster node, as its gRPC server uses it.
type GRPCBacklog struct{ tracker *Tracker }

// GRPCBacklog returns the backlog for the gRPC server.
func (t *Tracker) GRPCBacklog() GRPCBacklog { return GRPCBacklog{t} }

// IsBehind reports whether this node knows of changes that it has not applied.
func (b GRPCBacklog) IsBehind() bool { return b.tracker.c.Backlog.IsBehind() }

// Await waits briefly for the changes. It returns false if they are still missing, and another node is healthier.
func (b GRPCBacklog) Await(ctx context.Context) bool {
	if b.tracker.c.Backlog.Await(ctx, backlog.Limit) {
		return true
	}
	if b.tracker.hasHealthierPeer.Load() {
		return false
	}
	b.tracker.CountIfStale(GRPC)
	return true
}

// NeedsSubstitute reports whether Await would return false immediately.
func (b GRPCBacklog) NeedsSubstitute() bool {
	return b.tracker.c.Backlog.IsOverdue() && b.tracker.hasHealthierPeer.Load()
}
