package raftlog

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// Diagnosis is the reason why a node has no leader.
type Diagnosis int

const (
	// Inconclusive means that a leader exists or may still be elected.
	Inconclusive Diagnosis = iota
	// Foreign means that the other members have formed a different cluster.
	Foreign
	// Orphaned means that this node waits for its first entry, but no member has a log to send.
	Orphaned
	// QuorumLost means that too many voters have returned with new disks for an election ever to
	// succeed. The members could bootstrap a new cluster once the survivors have discarded their logs.
	QuorumLost
	// NewestSurvivor is QuorumLost on the one survivor that has the newest state.
	NewestSurvivor
)

// Arbiter is the authority outside Raft that decides which cluster is the current one.
type Arbiter interface {
	// Epoch returns the epoch of this node's cluster, which distinguishes the cluster from a rebuilt successor.
	// It returns "" if the cluster cannot be rebuilt. It must not block.
	Epoch() string
	// IsFenced reports whether the cluster with that epoch is known to have ended.
	IsFenced(ctx context.Context, epoch string) bool
}

func (n *Node) epoch() string {
	if n.opt.Arbiter == nil {
		return ""
	}
	return n.opt.Arbiter.Epoch()
}

// isFenced reports whether the cluster with that epoch must gain no nodes. It could otherwise keep its
// quorum forever, by adding each node that has just left it.
func (n *Node) isFenced(ctx context.Context, epoch string) bool {
	ctx, cancel := context.WithTimeout(ctx, bootstrapCallTimeout)
	defer cancel()
	return epoch != "" && n.opt.Arbiter.IsFenced(ctx, epoch)
}

// logStatus describes the log of a node that has Raft state. It is zero until Raft has started.
type logStatus struct {
	Started   bool          `json:"started"`
	ClusterID string        `json:"cluster"`
	HasLeader bool          `json:"hasLeader"`
	Epoch     string        `json:"epoch"`
	Last      uint64        `json:"last"`
	LastTerm  uint64        `json:"lastTerm"`
	Applied   uint64        `json:"applied"`
	Servers   []raft.Server `json:"servers"`
}

func (n *Node) logStatus(ctx context.Context) *logStatus {
	select {
	case <-n.started:
	default:
		return &logStatus{}
	}
	ctx, cancel := context.WithTimeout(ctx, bootstrapCallTimeout/2) // The caller must still learn that this node has state.
	defer cancel()
	// Read the index before the cluster ID, because the state gets its ID before the log gets an index.
	last := n.raft.LastIndex()
	f := n.raft.GetConfiguration()
	id, err := n.clusterID(ctx)
	if err != nil || f.Error() != nil {
		return &logStatus{}
	}
	return &logStatus{
		Started: true, ClusterID: id, HasLeader: n.HasLeader(), Epoch: n.epoch(),
		Last: last, LastTerm: n.lastTerm(), Applied: n.Applied(), Servers: f.Configuration().Servers,
	}
}

// lastTerm returns the term of the last entry, which may be in a snapshot.
func (n *Node) lastTerm() uint64 {
	stats := n.raft.Stats()
	inLog, _ := strconv.ParseUint(stats["last_log_term"], 10, 64)
	inSnapshot, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return max(inLog, inSnapshot)
}

// compareLogs orders two logs as an election does.
func compareLogs(a, b *logStatus) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.Last, b.Last))
}

// Diagnose queries all members to determine why this node has no leader. It never assumes that an
// unreachable voter has lost its data. A survivor is a member that still has this cluster's log.
func (n *Node) Diagnose(ctx context.Context) Diagnosis {
	if n.HasLeader() {
		return Inconclusive
	}
	own := n.logStatus(ctx)
	if !own.Started {
		return Inconclusive
	}
	responses, _ := n.pollMembers(ctx, bootstrapRequest{})
	inOtherCluster := func(a bootstrapResponse) bool { // one that has a leader, and in which this node has no vote
		l := a.Log
		return l != nil && l.HasLeader && l.ClusterID != "" && l.ClusterID != own.ClusterID && !isVoter(l.Servers, n.ID())
	}
	if own.Last > 0 && slices.ContainsFunc(responses, inOtherCluster) {
		return Foreign
	}
	survivors, ok := survivorsOf(responses, own.ClusterID)
	switch {
	case !ok || !n.canBootstrap(responses):
		return Inconclusive
	case len(survivors) == 0 && own.Last == 0 && !n.opt.Joining && !n.opt.Learner:
		return Orphaned
	case len(survivors) == 0 || own.Last == 0:
		return Inconclusive
	}
	newest := slices.MaxFunc(survivors, func(a, b bootstrapResponse) int {
		return cmp.Or(cmp.Compare(a.Log.Applied, b.Log.Applied), compareLogs(a.Log, b.Log), cmp.Compare(a.ID, b.ID))
	})
	switch {
	case n.hasUnreachableVoter(newest.Log.Servers, responses),
		slices.ContainsFunc(survivors, func(a bootstrapResponse) bool { return isElectable(a, responses) }):
		return Inconclusive
	case newest.ID == n.ID():
		return NewestSurvivor
	}
	return QuorumLost
}

// survivorsOf returns the responders that have log entries. ok is false if any responder has a leader, or has
// data or Raft state that is not known to belong to the given cluster and to allow a rebuild.
func survivorsOf(responses []bootstrapResponse, clusterID string) (survivors []bootstrapResponse, ok bool) {
	for _, a := range responses {
		switch l := a.Log; {
		case !a.HasState && !a.OwnData: // The responder is empty.
		case l == nil || !l.Started || l.HasLeader:
			return nil, false
		case l.Last == 0: // The responder is still waiting for its first entry.
		case l.Epoch == "" || l.ClusterID != clusterID:
			return nil, false
		default:
			survivors = append(survivors, a)
		}
	}
	return survivors, true
}

// canBootstrap reports whether the responders could form a cluster if none of them had a log.
func (n *Node) canBootstrap(responses []bootstrapResponse) bool {
	grantors := slices.DeleteFunc(slices.Clone(responses), func(a bootstrapResponse) bool { return a.Joining })
	return len(grantors) > n.memberCount()/2 && slices.ContainsFunc(grantors, func(a bootstrapResponse) bool { return !a.Follows })
}

// hasUnreachableVoter reports whether any voter in servers is missing from responses, and has no successor
// there either.
func (n *Node) hasUnreachableVoter(servers []raft.Server, responses []bootstrapResponse) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool {
		isSuccessor := n.matchSuccessor(s, servers)
		return s.Suffrage == raft.Voter &&
			!slices.ContainsFunc(responses, func(a bootstrapResponse) bool { return a.ID == string(s.ID) || isSuccessor(a) })
	})
}

// isElectable reports whether the responders could elect a survivor. A quorum of responding voters is
// not enough: a voter that has missed the candidate's promotion denies it the vote.
func isElectable(candidate bootstrapResponse, responses []bootstrapResponse) bool {
	servers := candidate.Log.Servers
	margin := 0 // the voters that would vote for the candidate, minus the other voters
	for _, s := range servers {
		grantsVote := func(a bootstrapResponse) bool {
			if a.ID != string(s.ID) {
				return false
			}
			l := a.Log
			isEmpty := l == nil || l.Last == 0
			return isEmpty || (isVoter(l.Servers, candidate.ID) && compareLogs(l, candidate.Log) <= 0)
		}
		switch {
		case s.Suffrage != raft.Voter: // A non-voter counts for neither side.
		case slices.ContainsFunc(responses, grantsVote):
			margin++
		default:
			margin--
		}
	}
	return margin > 0 && isVoter(servers, candidate.ID)
}

// matchSuccessor returns a function that reports whether a responder has taken the place of server s. It
// compares addresses if s has no distinct name, or if a source other than DNS lists the address of s.
// Otherwise it compares node names (see [cluster.NameOf]), because an address can pass to an unrelated pod.
func (n *Node) matchSuccessor(s raft.Server, all []raft.Server) func(bootstrapResponse) bool {
	name := distinctName(n.opt.Members.View(), s, all)
	if addr, err := peer.MemberOf(string(s.Address)); name == "" || (err == nil && !n.usesDNS() && n.opt.Members.Lists(addr)) {
		return func(a bootstrapResponse) bool { return a.Addr == string(s.Address) }
	}
	return func(a bootstrapResponse) bool { return cluster.NameOf(a.ID) == name }
}
