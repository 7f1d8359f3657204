package raftlog

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

const (
	// electionWindow is how long an election counts toward the backoff.
	electionWindow = 5 * time.Minute
	// electionsPerStep is how many elections double the timeouts. Draining three nodes causes fewer.
	electionsPerStep = 5
	maxBackoffSteps  = 2
)

// electionHistory records recent elections.
type electionHistory struct {
	term  uint64
	times []time.Time // oldest first
}

// observe records an election if the term has changed. It returns how many times to double the timeouts,
// and a channel that signals when that number may decrease.
func (h *electionHistory) observe(term uint64) (steps int, expired <-chan time.Time) {
	if term != h.term {
		h.term = term
		h.times = append(h.times, time.Now())
	}
	recent := h.times[max(0, len(h.times)-electionsPerStep*maxBackoffSteps):] // This limits steps to maxBackoffSteps.
	h.times = slices.DeleteFunc(recent, func(t time.Time) bool { return time.Since(t) >= electionWindow })
	steps = len(h.times) / electionsPerStep
	if steps > 0 {
		expired = time.After(electionWindow - time.Since(h.times[0]))
	}
	return steps, expired
}

// adaptTimeouts lengthens the timeouts after repeated elections, which mean that the nodes are slow
// rather than down. The leader keeps its heartbeat timeout, which sets the pace of its heartbeats.
//
// It also shortens the heartbeat timeout while the membership reports the leader as down. Raft alone
// needs one to three timeouts to notice, and an election requires that a quorum has noticed. The
// short timeout equals the leader lease, which is the library's minimum. Lowering the timeout also
// makes the library check the leader immediately.
func (n *Node) adaptTimeouts(ctx context.Context) {
	base := n.opt.raftConfig()
	history := electionHistory{term: n.raft.CurrentTerm()}
	for {
		viewChanged, leaderChanged := n.opt.Members.View().Changed(), n.leaderChanged()
		steps, expired := history.observe(n.raft.CurrentTerm())
		heartbeat, election := base.HeartbeatTimeout<<steps, base.ElectionTimeout<<steps
		switch {
		case n.isLeaderDown():
			heartbeat, election = base.LeaderLeaseTimeout, base.ElectionTimeout
			history.times = nil // Reset the backoff, because the leader is down rather than slow.
		case n.isLeader():
			heartbeat = base.HeartbeatTimeout
		}
		if err := n.updateConfig(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout, c.ElectionTimeout = heartbeat, election }); err != nil {
			n.opt.Logger.Error("failed to set Raft timeouts", "error", err)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-viewChanged:
		case <-leaderChanged:
		case <-expired:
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
