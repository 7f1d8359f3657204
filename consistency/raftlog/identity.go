package raftlog

import (
	"bytes"
	"context"

	"github.com/hashicorp/raft"
)

// Identity stores the cluster's ID in the replicated state.
type Identity interface {
	// ClusterID returns the ID, or "" if the state has none yet.
	ClusterID(context.Context) (string, error)
	// BeginCluster gives the local state a new ID. That state becomes the cluster's first snapshot.
	BeginCluster() error
}

func (n *Node) clusterID(ctx context.Context) (string, error) {
	if n.opt.Identity == nil {
		return "", nil
	}
	return n.opt.Identity.ClusterID(ctx)
}

// foundingFSM is the state machine during a bootstrap or a recovery. Both begin a history that no
// other node shares, so their snapshot gets a new cluster ID.
type foundingFSM struct{ fsm }

// Snapshot implements raft.FSM.
func (f foundingFSM) Snapshot() (raft.FSMSnapshot, error) {
	if identity := f.n.opt.Identity; identity != nil {
		if err := identity.BeginCluster(); err != nil {
			return nil, err
		}
	}
	return f.fsm.Snapshot()
}

// sharesHistory reports whether the node at addr is empty or has data of this cluster. It returns
// false if the node does not respond.
//
// A node from another cluster would skip the indexes that it has already applied, or lose its data
// to a snapshot. Such a node exists if two of three nodes lose their data and bootstrap a new
// cluster while the third is down.
func (n *Node) sharesHistory(ctx context.Context, id string, addr raft.ServerAddress) bool {
	own, err := n.clusterID(ctx)
	if err != nil {
		return false // The next reconciliation retries.
	}
	p, err := n.fetchProgress(ctx, addr)
	if err != nil {
		return false
	}
	foreign := n.isForeign(p, own)
	if foreign && !n.loggedForeign[id] {
		n.loggedForeign[id] = true
		n.opt.Logger.Error("node cannot join because it has data from a different cluster", "id", id, "addr", string(addr), "applied", p.Applied,
			"hint", "stop that node and move its data directory aside; to keep its data instead, do so on all other nodes")
	}
	return !foreign
}

// isForeign reports whether a node with progress p has data from a cluster other than own.
func (n *Node) isForeign(p progress, own string) bool {
	switch {
	case p.Last == 0 && p.Applied == 0:
		return false
	case p.ClusterID != "" && own != "":
		return p.ClusterID != own
	case p.Applied > n.raft.LastIndex():
		return true
	}
	// One side has data from before cluster IDs, so only the entries can be compared.
	if local, err := n.entryChecksum(p.Applied); err == nil && len(p.Sum) > 0 {
		return !bytes.Equal(local, p.Sum)
	}
	return p.ClusterID != own
}
