package nodes

import (
	"context"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service/operations/admin"
)

// Cluster is the state of all nodes and the divergence among them.
type Cluster struct {
	Mode       string         `json:"mode"`
	Self       string         `json:"self"`
	Nodes      []State        `json:"nodes"`
	Raft       *Log           `json:"raft"`
	Divergence []Difference   `json:"divergence" nullable:"true"`
	Answered   map[string]int `json:"answered"` // node counts: "of" is the total, and "ok" is the number that responded
}

// Log is the state of the Raft log, aggregated over all nodes.
type Log struct {
	Leader    string `json:"leader"`
	Term      uint64 `json:"term"`
	Voters    int    `json:"voters"`
	Up        int    `json:"up"`
	Tolerates int    `json:"tolerates"` // fault tolerance: how many more nodes may fail before writes stop
}

// Difference is a disagreement between nodes.
type Difference struct {
	Kind    string `json:"kind"`
	Address string `json:"address"`
	Detail  string `json:"detail"`
}

// Cluster queries the state of all nodes.
func (s *Service) Cluster(ctx context.Context) Cluster {
	nodes, responded := s.All(ctx)
	v := Cluster{
		Mode: s.o.Mode, Self: s.o.Ops.Address(), Nodes: nodes, Raft: LogOf(nodes), Divergence: []Difference{},
		Answered: map[string]int{"of": len(nodes), "ok": responded},
	}
	if v.Raft != nil {
		for i := range nodes {
			nodes[i].Leader = nodes[i].Address == v.Raft.Leader
		}
	}
	v.Divergence = append(v.Divergence, stateDifferences(nodes)...)
	v.Divergence = append(v.Divergence, s.keyDifferences()...)
	return v
}

// maxKeyDifferences limits the number of diverged keys that are listed.
const maxKeyDifferences = 100

// keyDifferences returns up to maxKeyDifferences keys that the consistency check found to differ
// between this node and a peer.
func (s *Service) keyDifferences() (out []Difference) {
	if s.o.Agreement == nil {
		return nil
	}
	for _, d := range s.o.Agreement.Report().Differences {
		if len(out) == maxKeyDifferences {
			break
		}
		detail := d.Key + " differs between that node and this node"
		switch {
		case d.Mine == 0:
			detail = d.Key + " exists on that node but is missing on this node"
		case d.Theirs == 0:
			detail = d.Key + " exists on this node but is missing on that node"
		}
		out = append(out, Difference{d.Kind, d.Addr, detail + ", since " + d.Since.UTC().Format(time.RFC3339)})
	}
	return out
}

// LogOf aggregates the Raft state of nodes, taking the leader from the highest term. It returns nil
// if no node reports Raft state.
func LogOf(nodes []State) *Log {
	var v *Log
	for i := range nodes {
		r := nodes[i].Raft
		if r == nil {
			continue
		}
		if v == nil {
			v = &Log{}
		}
		if r.Term > v.Term || (r.Term == v.Term && v.Leader == "") {
			v.Term, v.Leader = r.Term, r.Leader
		}
		v.Voters = max(v.Voters, r.Voters)
		if nodes[i].State == admin.Up {
			v.Up++
		}
	}
	if v != nil {
		v.Tolerates = max(0, v.Up-v.Voters/2-1)
	}
	return v
}

// Thresholds above which a lagging node is reported.
const (
	maxRaftLag     = 1000 // unapplied Raft log entries
	maxDistroQueue = 1000 // Distro records queued for one peer
)

func stateDifferences(nodes []State) []Difference {
	var out []Difference
	var last uint64
	for i := range nodes {
		if nodes[i].Raft != nil {
			last = max(last, nodes[i].Raft.Last)
		}
	}
	for i := range nodes {
		n := &nodes[i]
		if n.Raft != nil {
			out = append(out, raftDifferences(n, last)...)
		}
		if n.Distro != nil {
			out = append(out, distroDifferences(n)...)
		}
		if n.Version != nodes[0].Version && n.Version != "" && nodes[0].Version != "" {
			out = append(out, Difference{"version", n.Address, "runs version " + n.Version + ", but " + nodes[0].Address + " runs " + nodes[0].Version})
		}
	}
	return out
}

func raftDifferences(n *State, last uint64) (out []Difference) {
	if r := n.Raft; r.Applied < last && last-r.Applied > maxRaftLag {
		out = append(out, Difference{"raft", n.Address, strconv.FormatUint(last-r.Applied, 10) + " Raft log entries have not been applied yet"})
	}
	if n.Raft.Failure != "" {
		out = append(out, Difference{"raft", n.Address, n.Raft.Failure})
	}
	return out
}

func distroDifferences(n *State) (out []Difference) {
	if !n.Distro.Ready {
		out = append(out, Difference{"distro", n.Address, "still loading ephemeral instances from the other nodes"})
	}
	for _, p := range n.Distro.Peers {
		if p.Queue > maxDistroQueue {
			out = append(out, Difference{"distro", n.Address, strconv.Itoa(p.Queue) + " instance changes are waiting to be sent to " + p.Address})
		}
	}
	return out
}
