package raftlog

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// forward sends an entry to the leader and returns its index and results. The receiver never
// forwards it again.
func (n *Node) forward(ctx context.Context, entry []byte) (uint64, []Answer, error) {
	id, addr := n.currentLeader()
	if addr == "" {
		return 0, nil, ErrNoLeader
	}
	n.counters.forwarded.Add(1)
	ctx, cancel := n.cancelOnLeaderChange(ctx, id)
	defer cancel()
	b, err := n.opt.Peer.Call(ctx, addr, rpcPropose, entry)
	if err != nil {
		switch {
		case peer.CodeOf(err) == codeOldMember:
			return 0, nil, fmt.Errorf("%w: %w", ErrOldMember, err)
		case peer.CodeOf(err) == codeNotLeader, peer.NotSent(err):
			return 0, nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		return 0, nil, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return decodeResults(b)
}

// cancelOnLeaderChange returns a context that is canceled when a node other than id becomes the
// leader, so that a call to an unresponsive leader does not hang. It compares IDs because the same
// leader's address can change.
func (n *Node) cancelOnLeaderChange(ctx context.Context, id raft.ServerID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() { // The goroutine exits when the caller cancels ctx.
		for {
			changed := n.leaderChanged()
			if now, _ := n.currentLeader(); now != "" && now != id {
				cancel()
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, cancel
}

// handlePropose commits an entry that a follower has forwarded.
func (n *Node) handlePropose(ctx context.Context, entry []byte) ([]byte, error) {
	items, err := decodeEntry(entry)
	if err != nil {
		return nil, peer.Errorf(peer.BadRequest, "%v", err)
	}
	if !n.isLeader() || n.opt.Disk.Overdue() > 0 { // The follower then waits for a successor.
		return nil, peer.Errorf(codeNotLeader, "not the leader")
	}
	if err := n.checkSupported(items); err != nil {
		return nil, peer.Errorf(codeOldMember, "%v", err)
	}
	type result struct {
		index   uint64
		results []Answer
		err     error
	}
	done := make(chan result, 1)
	go func() { // The goroutine exits when Raft responds or shuts down.
		i, a, err := n.appendAsLeader(entry)
		done <- result{i, a, err}
	}()
	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	switch {
	case errors.Is(r.err, ErrNoLeader):
		return nil, peer.Errorf(codeNotLeader, "%v", r.err)
	case r.err != nil:
		return nil, peer.Errorf(codeOutcomeUnknown, "%v", r.err)
	}
	return encodeResults(r.index, r.results), nil
}

// isLeader reports whether Raft is running and considers this node the leader.
func (n *Node) isLeader() bool {
	select {
	case <-n.stopped:
		return false
	default:
	}
	select {
	case <-n.started:
		return n.raft.State() == raft.Leader
	default:
		return false
	}
}

// currentLeader returns the leader's ID and peer address, or empty strings if there is no leader.
// It prefers the membership's address to the one in the Raft configuration, which may be stale.
func (n *Node) currentLeader() (id raft.ServerID, addr string) {
	at, id := n.raft.LeaderWithID()
	if at == "" || id == "" {
		return "", ""
	}
	if m, ok := n.opt.Members.View().ByID(string(id)); ok {
		return id, m.PeerAddr()
	}
	return id, string(at)
}

// leaderChanged returns a channel that is closed at the next change of the leader or of this node's
// Raft state.
func (n *Node) leaderChanged() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leaderCh
}
