package raftlog

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// forward sends an entry to the leader, which does not forward it again.
func (n *Node) forward(ctx context.Context, entry []byte) (uint64, []Answer, error) {
	id, addr := n.leaderNow()
	if addr == "" {
		return 0, nil, ErrNoLeader
	}
	n.count.forwarded.Add(1)
	ctx, cancel := n.whileLeads(ctx, id)
	defer cancel()
	b, err := n.opt.Peer.Call(ctx, addr, callPropose, entry)
	if err != nil {
		switch {
		case peer.CodeOf(err) == codeOldMember:
			return 0, nil, fmt.Errorf("%w: %w", ErrOldMember, err)
		case peer.CodeOf(err) == codeNotLeader, peer.NotSent(err):
			return 0, nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		return 0, nil, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return decodeAnswers(b)
}

// whileLeads returns a context that ends once the leader is not the node id any more: a
// silent leader is not waited for. It compares ids, not addresses, as this node may
// meanwhile find out that the same leader has moved.
func (n *Node) whileLeads(ctx context.Context, id raft.ServerID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() { // ends with the context, as its caller does
		for {
			changed := n.leaderChanged()
			if now, _ := n.leaderNow(); now != "" && now != id {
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

// served commits an entry that a follower forwards.
func (n *Node) served(ctx context.Context, entry []byte) ([]byte, error) {
	items, err := decodeEntry(entry)
	if err != nil {
		return nil, peer.Errorf(peer.BadRequest, "%v", err)
	}
	if !n.leads() {
		return nil, peer.Errorf(codeNotLeader, "not the leader")
	}
	if err := n.admit(items); err != nil {
		return nil, peer.Errorf(codeOldMember, "%v", err)
	}
	type result struct {
		index   uint64
		answers []Answer
		err     error
	}
	done := make(chan result, 1)
	go func() { // ends when Raft answers, at the latest when it stops
		i, a, err := n.append(entry)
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
		return nil, peer.Errorf(codeUnknown, "%v", r.err)
	}
	return encodeAnswers(r.index, r.answers), nil
}

// leads reports whether this node runs and takes itself for the leader.
func (n *Node) leads() bool {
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

// leaderNow returns the leader and its present peer address according to membership, both
// empty if there is none.
func (n *Node) leaderNow() (id raft.ServerID, addr string) {
	at, id := n.raft.LeaderWithID()
	if at == "" || id == "" {
		return "", ""
	}
	if m, ok := n.opt.Members.View().ByID(string(id)); ok {
		return id, m.PeerAddr()
	}
	return id, string(at)
}

func (n *Node) leaderChanged() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leader
}
