package raftlog

import (
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

// Stats describes this node's view of the Raft group.
type Stats struct {
	ID       string
	State    string // Leader, Follower, Candidate or Shutdown; empty before Raft starts
	Term     uint64
	LeaderID string
	Leader   string // the leader's peer address; empty without a leader
	Servers  []Server

	First, Last, Commit uint64 // first, last and committed log indexes
	Handled             uint64 // Raft's applied index, which includes its internal entries
	Applied             uint64 // index of the last command in this node's state
	Snapshot            uint64 // last index in the latest snapshot
	LastContact         time.Duration
	Failure             error // why this node cannot apply commands, or nil

	Proposed, Entries, Forwarded, Failed uint64 // cumulative since startup
	Queued                               int    // commands waiting to be packed
}

// Role returns State, but "Learner" for a follower without a vote, and "" for a node that is not in the
// Raft configuration. Raft calls both of them followers.
func (s *Stats) Role() string {
	i := slices.IndexFunc(s.Servers, func(x Server) bool { return x.ID == s.ID })
	switch {
	case s.State != raft.Follower.String():
		return s.State
	case i < 0:
		return ""
	case !s.Servers[i].Voter:
		return "Learner"
	}
	return s.State
}

// Server is a member of the Raft configuration.
type Server struct {
	ID, Addr string
	Voter    bool
}

// Stats returns the current statistics. Once Raft has started, LastContact is 0 on the leader, and
// -1 on a node that no leader has contacted.
func (n *Node) Stats() Stats {
	out := Stats{
		ID: n.ID(), Applied: n.Applied(), Failure: n.Failure(), Queued: len(n.queue),
		Proposed: n.counters.proposed.Load(), Entries: n.counters.entries.Load(),
		Forwarded: n.counters.forwarded.Load(), Failed: n.counters.failed.Load(),
	}
	select {
	case <-n.started:
	default:
		return out
	}
	addr, id := n.raft.LeaderWithID()
	out.State, out.Term = n.raft.State().String(), n.raft.CurrentTerm()
	out.Leader, out.LeaderID = string(addr), string(id)
	out.Last, out.Commit = n.raft.LastIndex(), n.raft.CommitIndex()
	out.Handled = n.raft.AppliedIndex()
	s := n.raft.Stats()
	out.Snapshot, _ = strconv.ParseUint(s["last_snapshot_index"], 10, 64)
	out.LastContact = -1
	if t := n.raft.LastContact(); n.raft.State() == raft.Leader {
		out.LastContact = 0
	} else if !t.IsZero() {
		out.LastContact = time.Since(t)
	}
	if f := n.raft.GetConfiguration(); f.Error() == nil {
		for _, x := range f.Configuration().Servers {
			out.Servers = append(out.Servers, Server{ID: string(x.ID), Addr: string(x.Address), Voter: x.Suffrage == raft.Voter})
		}
	}
	out.First = n.firstIndex.Load()
	return out
}

// Leader returns the leader's peer address, the current term, and a channel that is closed when
// either may have changed. The address is empty if no leader is known.
func (n *Node) Leader() (addr string, term uint64, changed <-chan struct{}) {
	changed = n.leaderChanged() // Get the channel first, so that no change is missed.
	select {
	case <-n.started:
		at, _ := n.raft.LeaderWithID()
		return string(at), n.raft.CurrentTerm(), changed
	default:
		return "", 0, changed
	}
}

// Leads reports whether this node considers itself the leader. Jobs that run on a single node check
// it, and must tolerate a brief overlap of two leaders.
func (n *Node) Leads() bool { return n.isLeader() }

// HasLeader reports whether a leader is currently known.
func (n *Node) HasLeader() bool {
	select {
	case <-n.started:
		addr, _ := n.raft.LeaderWithID()
		return addr != ""
	default:
		return false
	}
}
