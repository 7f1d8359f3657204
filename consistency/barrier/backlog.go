package barrier

import (
	"context"
	"encoding/binary"
	"sync/atomic"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// This file connects the ways in which a node falls behind to its backlog. The follower of an external
// database connects itself.

// Accounts holds the users and permissions in memory.
type Accounts interface {
	// Refresh waits until they include the changes that have been reported so far.
	Refresh(context.Context) error
}

// ServeLog lets the peers wait until this node has applied their Raft entries. Applying an entry updates all
// in-memory state except the accounts, which are otherwise reloaded in the background.
func (m *Member) ServeLog(accounts Accounts) {
	var announced atomic.Uint64 // the highest index that a peer has written
	log := m.o.Backlog.Add(func(ctx context.Context) error { return m.awaitLog(ctx, announced.Load(), accounts) })
	m.o.Peer.Handle(rpcAwaitLog, func(ctx context.Context, body []byte) ([]byte, error) {
		if len(body) != 8 {
			return nil, peer.Errorf(peer.BadRequest, "invalid log index")
		}
		if m.o.IsOutsider() { // the index is from a log that this node does not follow
			return nil, nil // the write must not wait for this node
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
func (m *Member) awaitLog(ctx context.Context, index uint64, accounts Accounts) error {
	limited, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	err := m.o.Raft.AwaitApplied(limited, index)
	if err != nil && ctx.Err() == nil {
		err = m.o.Raft.Read(ctx)
	}
	if err == nil && !m.o.External {
		err = accounts.Refresh(ctx)
	}
	return err
}

// WatchAbsences makes this node behind after a pause or a partition, in which the peers did not announce
// their writes to it.
func (m *Member) WatchAbsences(clock *lease.Clock, instances *distro.Syncer, accounts Accounts) {
	catchUp := func(ctx context.Context) error { return m.catchUpAfterAbsence(ctx, instances, accounts) }
	m.o.Backlog.WatchPauses(clock, catchUp)
	partition := m.o.Backlog.Add(catchUp)
	m.o.Members.OnChange(func(before, after *cluster.View) {
		if !m.o.IsStarting() && !before.SeesQuorum(cluster.Up) && after.SeesQuorum(cluster.Up) {
			partition.Record()
		}
	})
}

// catchUpAfterAbsence fetches the changes that the peers made while they did not wait for this node.
func (m *Member) catchUpAfterAbsence(ctx context.Context, instances *distro.Syncer, accounts Accounts) error {
	if m.o.IsStarting() { // the startup ends with the same steps
		return nil
	}
	m.Announce(ctx)
	instances.Current(ctx)
	if err := m.o.Raft.Read(ctx); err != nil {
		return err
	}
	if m.follower != nil {
		return m.follower.CatchUp(ctx)
	}
	return accounts.Refresh(ctx)
}
