package recovery

import (
	"context"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// rpcQuorum is the peer RPC that returns a QuorumStatus.
const rpcQuorum = "node.quorum"

// QuorumStatus is what a node knows about the quorum of its cluster.
type QuorumStatus struct {
	HasLeader bool `json:"hasLeader"`
	Voters    int  `json:"voters"`
	IsNew     bool `json:"isNew,omitempty"` // the node started with an empty disk, and has not caught up with a leader
}

func (r *Recovery) handleQuorum(context.Context, struct{}) (QuorumStatus, error) {
	return QuorumStatus{HasLeader: r.raft.HasLeader(), Voters: r.VoterCount(), IsNew: !r.o.Startup.HasLog() && !r.o.Startup.HasCaughtUp()}, nil
}

// AskQuorum requests the status of the peers.
func (r *Recovery) AskQuorum(ctx context.Context) []cluster.Answer[QuorumStatus] {
	return cluster.Ask[struct{}, QuorumStatus](ctx, r.o.Members, r.o.Peer, rpcQuorum, struct{}{})
}

// VoterCount returns the number of voters in this node's Raft log, or 0 without a log.
func (r *Recovery) VoterCount() (count int) {
	for _, s := range r.raft.Stats().Servers {
		if s.Voter {
			count++
		}
	}
	return count
}
