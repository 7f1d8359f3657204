package raftlog

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// A new server joins as a non-voter and is promoted once it has caught up. A voter with an empty
// log would increase the quorum size without being able to acknowledge writes, so one more failure
// would block all writes until it had caught up.
const (
	// maxPromoteLag is how many entries a server may lag and still be promoted. Under load, some
	// entries are always in flight.
	maxPromoteLag     = 256
	progressTimeout   = time.Second
	voterPollInterval = 100 * time.Millisecond
)

// progress reports a node's last and applied log indexes. Sum is the checksum of the entry at
// Applied, or empty if that entry cannot be read, for example after compaction.
type progress struct {
	Last    uint64 `json:"last"`
	Applied uint64 `json:"applied"`
	Sum     []byte `json:"sum,omitempty"`

	ClusterID string `json:"cluster"` // empty if the data has no cluster ID
}

// handleProgress reports this node's progress to the leader. It waits for Raft to start, because the
// log is unknown until then, and the leader admits any node that reports an empty log.
func (n *Node) handleProgress(ctx context.Context, _ struct{}) (progress, error) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	if n.waitStarted(ctx) != nil {
		return progress{}, peer.Errorf(peer.Busy, "Raft is not running")
	}
	p := progress{Last: n.raft.LastIndex(), Applied: n.Applied()}
	p.Sum, _ = n.entryChecksum(p.Applied)
	id, err := n.clusterID(ctx)
	p.ClusterID = id
	return p, err
}

// entryChecksum returns the SHA-256 hash of the data and term of the entry at index.
func (n *Node) entryChecksum(index uint64) ([]byte, error) {
	if n.currentStore() == nil { // Raft may be shutting down
		return nil, ErrStopped
	}
	var l raft.Log
	if err := n.logs.GetLog(index, &l); err != nil {
		return nil, err
	}
	full, err := n.logs.loadData(&l)
	if err != nil {
		return nil, err
	}
	h := sha256.Sum256(binary.BigEndian.AppendUint64(slices.Clip(full.Data), full.Term))
	return h[:], nil
}

// fetchProgress requests the progress of the node at addr.
func (n *Node) fetchProgress(ctx context.Context, addr raft.ServerAddress) (progress, error) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	return peer.Call[struct{}, progress](ctx, n.opt.Peer, string(addr), rpcProgress, struct{}{})
}

// hasCaughtUp reports whether the node at addr has a nonempty log that is within maxPromoteLag
// entries of the commit index.
func (n *Node) hasCaughtUp(ctx context.Context, addr raft.ServerAddress) bool {
	commit := n.raft.CommitIndex()
	p, err := n.fetchProgress(ctx, addr)
	return err == nil && p.Last > 0 && p.Last+maxPromoteLag >= commit
}

// AwaitVote blocks until this node is a voter or ctx is canceled. For a learner, it waits only
// until Raft has started. A node that reported readiness any earlier could lead an operator to
// remove its predecessor too soon.
func (n *Node) AwaitVote(ctx context.Context) error {
	if err := n.waitStarted(ctx); err != nil || n.opt.Learner {
		return err
	}
	tick := time.NewTicker(voterPollInterval)
	defer tick.Stop()
	for {
		f := n.raft.GetConfiguration()
		if err := f.Error(); err != nil {
			return err
		}
		for _, s := range f.Configuration().Servers {
			if string(s.ID) == n.ID() && s.Suffrage == raft.Voter {
				return n.retireUnnamedPredecessor(ctx, f.Configuration().Servers)
			}
		}
		select {
		case <-tick.C:
		case <-n.stopped:
			return n.stopReason()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
