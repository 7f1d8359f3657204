package node

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/pharos-registry/pharos/cmd/node/internal/writebarrier"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/shared"
)

const (
	// rpcAwaitLog returns once the peer serves the Raft log up to the index in the request.
	rpcAwaitLog = "node.await-log"
	// rpcNotice returns once the peer sees the caller as reachable, so that the peer's writes wait for the caller.
	rpcNotice = "node.notice"

	// enterTimeout limits each step in which a starting node enters the barrier.
	enterTimeout = 2 * time.Second
	// currentLag is a limit for a read barrier: a node that takes less time is keeping up with the Raft log.
	currentLag = writebarrier.Limit / 5
)

// peerWrites connects the ways in which a write reaches the other nodes to the write barrier. Its
// fields are nil where they do not apply, such as on a standalone server.
type peerWrites struct {
	barrier  *writebarrier.Barrier
	log      *writebarrier.Source // the Raft log
	external *writebarrier.Source // the external database
}

// open creates the barrier of a cluster member, with the Raft log as its first source.
func (w *peerWrites) open(p *clusterPart) {
	w.barrier = writebarrier.New(p.members.View)
	p.env.closers = append(p.env.closers, w.barrier.Close)
	peer.Handle(p.peer, rpcNotice, func(ctx context.Context, _ struct{}) (struct{}, error) {
		return struct{}{}, handleNotice(ctx, p.members)
	})
	w.log = w.barrier.Add(writebarrier.Replication{
		Position: p.raft.Applied,
		Confirm: func(ctx context.Context, addr string, index uint64) error {
			_, err := p.peer.Call(ctx, addr, rpcAwaitLog, binary.BigEndian.AppendUint64(nil, index))
			return err
		},
	})
}

// announce waits until the responsive peers include this starting node in their writes. They would
// otherwise notice it only at their next ping, which may be after it is ready.
func announce(ctx context.Context, p *clusterPart) {
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	cluster.Ask[struct{}, struct{}](ctx, p.members, p.peer, rpcNotice, struct{}{})
}

// handleNotice implements rpcNotice. It triggers a round of pings, and waits until the caller's state is
// Starting or Up.
func handleNotice(ctx context.Context, members *cluster.Membership) error {
	caller, _ := peer.From(ctx)
	ctx, cancel := context.WithTimeout(ctx, enterTimeout)
	defer cancel()
	members.Doubt()
	_, err := members.Wait(ctx, func(v *cluster.View) bool {
		m, ok := v.ByID(caller.ID)
		return ok && m.State <= cluster.Up
	})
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
func (w *peerWrites) addExternal(f *shared.Follower) {
	if w.barrier != nil {
		w.external = w.barrier.Add(writebarrier.Replication{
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

// serveAwaitLog registers the handler of rpcAwaitLog. Applying an entry updates all in-memory state
// except the accounts, which are otherwise reloaded in the background.
func serveAwaitLog(p *clusterPart, accounts *auth.Service) {
	if p.peer == nil {
		return
	}
	p.peer.Handle(rpcAwaitLog, func(ctx context.Context, index []byte) ([]byte, error) {
		if len(index) != 8 {
			return nil, peer.Errorf(peer.BadRequest, "invalid log index")
		}
		if !p.caughtUp.Load() { // a node that is still loading the log must not delay writes
			return nil, nil
		}
		err := p.raft.AwaitApplied(ctx, binary.BigEndian.Uint64(index))
		if err == nil && p.mainDB == p.embeddedDB {
			err = accounts.Refresh(ctx)
		}
		return nil, err
	})
}
