package raftlog

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// A leader checks that a node has no foreign data before it adds the node (see sharesHistory). That is not
// enough: two clusters can both add a node that is still empty, and the node would mix their logs. A node
// therefore sends its cluster ID before it uses a Raft connection, and an empty node binds itself to the
// first cluster whose ID it receives.

const (
	rpcBind = "raft.bind"
	// bindingTTL is how long an empty node without a leader stays bound to a cluster.
	bindingTTL = 10 * time.Second
)

// binding is the cluster whose connections an empty node accepts.
type binding struct {
	mu        sync.Mutex // guards the following fields
	clusterID string
	renewed   time.Time
}

// bind returns nil if the node at addr accepts Raft messages of this node's cluster.
func (n *Node) bind(addr string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), min(timeout, progressTimeout*2))
	defer cancel()
	id, err := n.clusterID(ctx)
	if id == "" || err != nil {
		return err
	}
	_, err = peer.Call[string, bool](ctx, n.opt.Peer, addr, rpcBind, id)
	return err
}

// handleBind fails unless this node accepts Raft messages from the given cluster. A node with a log accepts
// its own cluster, or any cluster if its data has no cluster ID. An empty node accepts the cluster that it is
// bound to.
func (n *Node) handleBind(ctx context.Context, clusterID string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	if n.waitStarted(ctx) != nil {
		return false, peer.Errorf(peer.Busy, "Raft is not running")
	}
	if n.raft.LastIndex() > 0 {
		own, err := n.clusterID(ctx)
		if err != nil {
			return false, err
		}
		if own == "" || own == clusterID {
			return true, nil
		}
	} else if accepted, moved := n.binding.request(clusterID, n.HasLeader()); accepted {
		if moved {
			n.inbound.disconnect() // Close the previous cluster's connections.
		}
		return true, nil
	}
	return false, peer.Errorf(peer.BadRequest, "this node belongs to a different cluster")
}

// request binds the node to a cluster if possible. moved reports that it was bound to another one.
func (b *binding) request(clusterID string, hasLeader bool) (accepted, moved bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	moved = b.clusterID != "" && b.clusterID != clusterID
	if moved && (hasLeader || time.Since(b.renewed) < bindingTTL) {
		return false, false
	}
	b.clusterID, b.renewed = clusterID, time.Now()
	return true, moved
}
