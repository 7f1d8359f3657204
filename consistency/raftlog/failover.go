package raftlog

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// speedUpFailover shortens the heartbeat timeout while the membership reports the leader as down.
// Raft alone needs one to three timeouts to notice, and an election requires that a quorum has
// noticed. The short timeout equals the leader lease, which is the library's minimum. Lowering the
// timeout also makes the library check the leader immediately.
func (n *Node) speedUpFailover(ctx context.Context) {
	normal := n.opt.raftConfig().HeartbeatTimeout
	short := n.opt.raftConfig().LeaderLeaseTimeout
	for {
		changed, leader := n.opt.Members.View().Changed(), n.leaderChanged()
		want := normal
		if n.isLeaderDown() {
			want = short
		}
		if err := n.updateConfig(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout = want }); err != nil {
			n.opt.Logger.Error("failed to set Raft timeouts", "error", err)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-leader:
		}
	}
}

// isLeaderDown reports whether this node follows a leader that the membership reports as down.
func (n *Node) isLeaderDown() bool {
	_, id := n.raft.LeaderWithID()
	m, ok := n.opt.Members.View().ByID(string(id))
	return ok && m.State == cluster.Down && string(id) != n.ID()
}

// suspectLeader makes the membership ping all members, unless this node is the leader or Raft is
// not running. It is called when an inbound Raft connection closes, which can mean that the leader
// has died.
func (n *Node) suspectLeader() {
	select {
	case <-n.stopped:
	case <-n.started:
		if n.raft.State() != raft.Leader {
			n.opt.Members.Doubt()
		}
	default:
	}
}
