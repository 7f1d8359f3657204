package node

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/service/config/dbsync"
)

const (
	// rpcAwaitLog returns once the peer serves the Raft log up to the index in the request, or knows that it is behind.
	rpcAwaitLog = "node.await-log"
	// rpcNotice returns once the peer has announced its writes so far to the caller, and its next writes wait for the caller.
	rpcNotice = "node.notice"

	// enterTimeout limits each step in which a starting node enters the barrier.
	enterTimeout = 2 * time.Second
	// currentLag is a limit for a read barrier: a node that takes less time is keeping up with the Raft log.
	currentLag = barrier.Limit / 5
)

// peerWrites connects the ways in which a write reaches the other nodes to the write barrier. Its
// fields are nil where they do not apply, such as on a standalone server.
type peerWrites struct {
	barrier  *barrier.Barrier
	log      *barrier.Source // the Raft log
	external *barrier.Source // the external database
	follower *dbsync.Follower
}

// open creates the barrier of a cluster member, with the Raft log as its first source.
func (w *peerWrites) open(p *clusterPart) {
	w.barrier = barrier.New(p.members.View)
	p.env.closers = append(p.env.closers, w.barrier.Close)
	peer.Handle(p.peer, rpcNotice, func(ctx context.Context, _ struct{}) (struct{}, error) {
		return struct{}{}, w.handleNotice(ctx, p.members)
	})
	w.log = w.barrier.Add(barrier.Replication{
		Position: p.raft.Applied,
		Eager:    true,
		Confirm: func(ctx context.Context, addr string, index uint64) error {
			_, err := p.peer.Call(ctx, addr, rpcAwaitLog, binary.BigEndian.AppendUint64(nil, index))
			return err
		},
	})
}

// announce waits until the responsive peers include this node in their writes. After a start or a pause,
// they would otherwise notice it only at their next ping.
func announce(ctx context.Context, p *clusterPart) {
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	cluster.Ask[struct{}, struct{}](ctx, p.members, p.peer, rpcNotice, struct{}{})
}

// handleNotice implements rpcNotice. It triggers a round of pings, and first waits until the caller's state
// is Starting or Up.
func (w *peerWrites) handleNotice(ctx context.Context, members *cluster.Membership) error {
	caller, _ := peer.From(ctx)
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	members.Doubt()
	v, err := members.Wait(ctx, func(v *cluster.View) bool {
		m, ok := v.ByID(caller.ID)
		return ok && m.State <= cluster.Up
	})
	if err != nil {
		return err
	}
	m, _ := v.ByID(caller.ID)
	if err = w.barrier.AwaitInclusion(ctx, m.Addr); err == nil && w.follower != nil {
		err = w.follower.AwaitPeer(ctx, m.PeerAddr())
	}
	return err
}

// keepUp waits for the Raft entries that were committed during this node's startup, when writes did not
// yet wait for this node. It repeats the read barrier until one takes less than currentLag. It can give up
// after an error or after enterTimeout, because the node has already caught up once.
func keepUp(ctx context.Context, p *clusterPart) {
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	for {
		began := time.Now()
		if p.raft.Read(ctx) != nil || time.Since(began) < currentLag {
			return
		}
	}
}

// addExternal makes the barrier wait until the peers have read this node's writes from the external
// database.
func (w *peerWrites) addExternal(f *dbsync.Follower) {
	if w.barrier != nil {
		w.follower = f
		w.external = w.barrier.Add(barrier.Replication{
			Confirm: func(ctx context.Context, addr string, _ uint64) error { return f.AwaitPeer(ctx, addr) },
		})
	}
}

// forHTTP returns the barrier for the HTTP API, or nil on a standalone server.
func (w *peerWrites) forHTTP() controller.WriteBarrier {
	if w.barrier == nil {
		return nil
	}
	return w.barrier
}
