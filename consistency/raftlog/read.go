package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// Read is a read barrier: it returns once this node has applied every write that any node
// acknowledged before the call, so that a subsequent read of the state is linearizable. It costs
// one round of heartbeats, plus a round trip to the leader on a follower.
func (n *Node) Read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, n.opt.ProposeTimeout)
	defer cancel()
	leaderCtx, cancel := context.WithTimeout(ctx, n.opt.LeaderTimeout)
	defer cancel()
	if err := n.waitStarted(leaderCtx); err != nil {
		return err
	}
	for {
		changed := n.leaderChanged()
		index, err := n.readIndex(ctx, leaderCtx)
		if err == nil {
			return n.waitApplied(ctx, index)
		}
		select { // Reads are safe to retry after any error.
		case <-changed:
		case <-time.After(100 * time.Millisecond):
		case <-n.stopped:
			return n.stopReason()
		case <-leaderCtx.Done():
			if errors.Is(err, ErrNoLeader) {
				return err
			}
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
	}
}

// AwaitApplied blocks until this node has applied the command at index, which is a result of
// [Node.Applied] on any node.
func (n *Node) AwaitApplied(ctx context.Context, index uint64) error {
	return n.waitApplied(ctx, index)
}

// readIndex gets the read index from this node within ctx, or from the leader within leaderCtx.
func (n *Node) readIndex(ctx, leaderCtx context.Context) (uint64, error) {
	if n.raft.State() == raft.Leader {
		return awaitRaft(ctx, n, n.leaderReadIndex)
	}
	_, addr := n.currentLeader()
	if addr == "" {
		return 0, ErrNoLeader
	}
	b, err := n.opt.Peer.Call(leaderCtx, addr, rpcRead, nil)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, errMalformedEntry
	}
	return binary.BigEndian.Uint64(b), nil
}

// handleReadIndex returns the read index to a follower.
func (n *Node) handleReadIndex(ctx context.Context, _ []byte) ([]byte, error) {
	if !n.isLeader() {
		return nil, peer.Errorf(codeNotLeader, "not the leader")
	}
	index, err := awaitRaft(ctx, n, n.leaderReadIndex)
	if err != nil {
		return nil, peer.Errorf(codeNotLeader, "%v", err)
	}
	return binary.BigEndian.AppendUint64(nil, index), nil
}

// leaderReadIndex returns the index of the last committed command, after confirming leadership with
// a quorum. It fails on a partitioned leader.
func (n *Node) leaderReadIndex() (uint64, error) {
	// A new leader does not know the commit index until it has committed an entry in its own term.
	term := n.raft.CurrentTerm()
	if n.barrierTerm.Load() != term {
		if err := n.submit(func() raft.Future { return n.raft.Barrier(enqueueTimeout) }); err != nil {
			return 0, err
		}
		if n.raft.CurrentTerm() == term {
			n.barrierTerm.Store(term)
		}
	}
	commit := n.raft.CommitIndex()
	if err := n.submit(n.raft.VerifyLeader); err != nil {
		return 0, err
	}
	return n.lastCommandIndex(commit), nil
}

// lastCommandIndex returns the index of the last command at or before index, but at least the
// applied index. Raft's internal entries never reach an Applier, so waiting for one could block
// forever.
func (n *Node) lastCommandIndex(index uint64) uint64 {
	applied := n.Applied()
	for ; index > applied; index-- {
		var l raft.Log
		err := n.logs.GetLog(index, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			return applied // The entry was compacted, so it has been applied.
		}
		if err == nil && l.Type == raft.LogCommand {
			return index
		}
	}
	return applied
}
