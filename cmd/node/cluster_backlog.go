package node

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/auth"
)

// This file connects the ways in which a node falls behind to its backlog. The follower of an external
// database connects itself.

var errBehind = errors.New("this node has not applied the latest changes yet")

// serveAwaitLog registers the handler of rpcAwaitLog. Applying an entry updates all in-memory state
// except the accounts, which are otherwise reloaded in the background.
func serveAwaitLog(p *clusterPart, accounts *auth.Service) {
	if p.peer == nil {
		return
	}
	var announced atomic.Uint64 // the highest index that a peer has written
	log := p.backlog.Add(func(ctx context.Context) error { return awaitLog(ctx, p, announced.Load(), accounts) })
	p.peer.Handle(rpcAwaitLog, func(ctx context.Context, body []byte) ([]byte, error) {
		if len(body) != 8 {
			return nil, peer.Errorf(peer.BadRequest, "invalid log index")
		}
		if p.check(neverRelays) != nil { // the index is from a log that this node does not follow
			return nil, nil //nolint:nilerr // the write must not wait for this node
		}
		index := binary.BigEndian.Uint64(body)
		for last := announced.Load(); last < index && !announced.CompareAndSwap(last, index); {
			last = announced.Load()
		}
		log.Confirm(ctx)
		return nil, nil
	})
}

// awaitLog waits until this node serves its Raft log up to index. A read barrier replaces a long wait,
// because the index may be from a node that has the log of another cluster.
func awaitLog(ctx context.Context, p *clusterPart, index uint64, accounts *auth.Service) error {
	limited, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	err := p.raft.AwaitApplied(limited, index)
	if err != nil && ctx.Err() == nil {
		err = p.raft.Read(ctx)
	}
	if err == nil && p.mainDB == p.embeddedDB {
		err = accounts.Refresh(ctx)
	}
	return err
}

// watchAbsences makes this node behind after a pause or a partition, in which the peers did not announce
// their writes to it.
func watchAbsences(p *clusterPart, instances *distro.Syncer, accounts *auth.Service) {
	catchUp := func(ctx context.Context) error { return catchUpAfterAbsence(ctx, p, instances, accounts) }
	p.backlog.WatchPauses(&p.env.leases, catchUp)
	partition := p.backlog.Add(catchUp)
	p.members.OnChange(func(before, after *cluster.View) {
		if p.starting.Load() == nil && !seesQuorum(before, cluster.Up) && seesQuorum(after, cluster.Up) {
			partition.Record()
		}
	})
}

// seesQuorum reports whether this node and the peers in the given states are a quorum of the members.
func seesQuorum(v *cluster.View, states ...cluster.State) bool {
	count := 0
	for i := range v.Members {
		if m := &v.Members[i]; m.Addr == v.Self || slices.Contains(states, m.State) {
			count++
		}
	}
	return 2*count > len(v.Members)
}

// catchUpAfterAbsence fetches the changes that the peers made while they did not wait for this node.
func catchUpAfterAbsence(ctx context.Context, p *clusterPart, instances *distro.Syncer, accounts *auth.Service) error {
	if p.starting.Load() != nil { // the startup ends with the same steps
		return nil
	}
	announce(ctx, p)
	instances.Current(ctx)
	if err := p.raft.Read(ctx); err != nil {
		return err
	}
	if p.writes.follower != nil {
		return p.writes.follower.CatchUp(ctx)
	}
	return accounts.Refresh(ctx)
}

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
