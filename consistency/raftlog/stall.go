package raftlog

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// The Raft library sends heartbeats without touching the disk, so a leader whose disk hangs stays
// the leader. Its main loop hangs too, so it cannot be asked to transfer leadership.

const (
	rpcDisk = "raft.disk"

	// maxStalledConns limits the inbound connections during a stall. The leader opens a new one
	// after each timeout, while the handler of the previous one still waits for the disk.
	maxStalledConns = 32
)

var (
	errBehind   = errors.New("this node has not caught up since its disk stalled")
	errResigned = errors.New("this node has given up leadership")
)

// stallState describes a stall from its detection until the node has caught up.
type stallState struct {
	err    error
	faster []string // the addresses of the members whose disks are healthy
}

// Stall returns an error if this node's disk is stalled, or if the node has not caught up since.
// It then also returns the addresses of the members whose disks are healthy.
func (n *Node) Stall() (faster []string, err error) {
	if s := n.stalled.Load(); s != nil {
		return s.faster, s.err
	}
	return nil, nil
}

// handleDisk reports whether this node's disk is healthy. It has to probe the disk, because a follower
// receives no entries to write while the leader is stalled.
func (n *Node) handleDisk(context.Context, struct{}) (bool, error) {
	return n.opt.Disk.IsFast() && n.Failure() == nil, nil
}

// watchDisk maintains n.stalled, and hands over leadership during a stall.
func (n *Node) watchDisk(ctx context.Context) {
	for ; ctx.Err() == nil; sleep.UntilTick(ctx, stall.Interval) {
		err := n.opt.Disk.Err()
		if err == nil {
			if n.stalled.Load() == nil || n.isCurrent(ctx) {
				n.stalled.Store(nil)
				continue
			}
			err = errBehind
		}
		faster := n.findFasterMembers(ctx)
		n.stalled.Store(&stallState{err, faster})
		if term := n.raft.CurrentTerm(); n.isLeader() && n.opt.Disk.Overdue() > 0 && !n.hasResigned(term) {
			n.handOver(ctx, term, faster)
		}
	}
}

// isCurrent reports whether this node has caught up with the leader.
func (n *Node) isCurrent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	return n.Read(ctx) == nil
}

// findFasterMembers returns the addresses of the members whose disks are healthy.
func (n *Node) findFasterMembers(ctx context.Context) (faster []string) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	for _, a := range cluster.Ask[struct{}, bool](ctx, n.opt.Members, n.opt.Peer, rpcDisk, struct{}{}) {
		if a.Value {
			faster = append(faster, a.Address)
		}
	}
	return faster
}

// hasResigned reports whether this node gave up leadership in term. It then sends no heartbeats or
// entries, because followers that hear from a leader reject every ordinary candidate.
func (n *Node) hasResigned(term uint64) bool { return term <= n.resignedTerm.Load() }

// handOver resigns, and tells the most current of the faster voters to start an election without
// waiting for a timeout. It does nothing if those voters are not a quorum, because an election
// would then only leave the cluster without a leader.
func (n *Node) handOver(ctx context.Context, term uint64, faster []string) {
	var successor raft.Server
	var last uint64
	voters, healthy := 0, 0
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		m, _ := n.opt.Members.View().ByID(string(s.ID))
		if !slices.Contains(faster, m.Addr) {
			continue
		}
		p, err := n.fetchProgress(ctx, raft.ServerAddress(m.PeerAddr()))
		if err != nil {
			continue
		}
		if p.Last > n.raft.LastIndex() { // There is a new leader, which has not reached this node.
			return
		}
		healthy++
		if p.Last >= last {
			successor, last = s, p.Last
		}
	}
	if healthy <= voters/2 {
		return
	}
	n.resignedTerm.Store(term)
	n.opt.Logger.Warn("giving up Raft leadership because the disk is stalled", "successor", string(successor.Address))
	if err := n.transport.TimeoutNow(successor.ID, successor.Address, &raft.TimeoutNowRequest{RPCHeader: n.rpcHeader()}, new(raft.TimeoutNowResponse)); err != nil {
		n.opt.Logger.Warn("failed to transfer Raft leadership; waiting for an election", "error", err)
	}
}

func (n *Node) rpcHeader() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.ID()), Addr: []byte(n.selfPeerAddr())}
}

// isBacklogged reports whether to reject a new inbound connection.
func (n *Node) isBacklogged() bool {
	n.inbound.mu.Lock()
	defer n.inbound.mu.Unlock()
	return len(n.inbound.conns) >= maxStalledConns && n.opt.Disk.Overdue() > 0
}

// awaitRaft returns the result of call, which waits for Raft's main loop and cannot be canceled.
// During a stall it fails immediately, so that abandoned calls do not accumulate.
func awaitRaft[T any](ctx context.Context, n *Node, call func() (T, error)) (none T, _ error) {
	if n.opt.Disk.Overdue() > 0 {
		return none, stall.ErrStalled
	}
	var result T
	done := make(chan error, 1)
	go func() { // The goroutine exits when Raft responds or shuts down.
		var err error
		result, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
