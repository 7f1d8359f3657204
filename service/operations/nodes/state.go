// Package nodes reports the state of the nodes of the cluster, and moves clients between them.
package nodes

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/service/operations/agreement"
)

// Names of the peer RPCs.
const (
	rpcState    = "state"
	rpcLoad     = "load"
	rpcMove     = "move"
	rpcRelocate = "relocate" // redirects a single client
)

// Options configures a Service.
type Options struct {
	Ops       *admin.Service
	Peers     *peers.Nodes
	Config    *config.Service    // nil if the module is disabled
	Naming    *naming.Service    // nil if the module is disabled
	Clients   Clients            // nil if gRPC is not served
	Agreement *agreement.Auditor // nil if standalone
	Self      func() State       // returns the local Raft and Distro state; nil if standalone
	Members   func() []State     // returns the local view of all nodes; nil if standalone

	Mode        string // "standalone" or "cluster"
	Version     string // Pharos version
	Started     time.Time
	Connections func() int // counts open HTTP connections; may be nil
	Polls       func() int // counts pending config long polls
	Streams     func() int // counts gRPC connections that listen to configs; may be nil
}

// Service reports node states and redirects clients.
type Service struct {
	o Options

	stateQuery    *peers.Query[struct{}, State]
	loadQuery     *peers.Query[struct{}, NodeLoad]
	moveQuery     *peers.Query[moveRequest, moveResponse]
	relocateQuery *peers.Query[relocateRequest, relocateResponse]
}

// New returns a Service. It registers peer handlers, so it must be called before the node serves
// requests.
func New(o Options) *Service {
	s := &Service{o: o}
	s.stateQuery = peers.NewQuery(o.Peers, rpcState, func(struct{}) State { return s.This() })
	s.loadQuery = peers.NewQuery(o.Peers, rpcLoad, func(struct{}) NodeLoad { return s.localLoad() })
	s.moveQuery = peers.NewQuery(o.Peers, rpcMove, func(q moveRequest) moveResponse { return s.applyMoves(q.Moves) })
	s.relocateQuery = peers.NewQuery(o.Peers, rpcRelocate, func(q relocateRequest) relocateResponse { return s.relocateLocal(q.Relocate) })
	return s
}

// State is the state of a node as shown in the console. A nil field is unknown or does not apply.
type State struct {
	Address string  `json:"address"`
	State   string  `json:"state"`
	Self    bool    `json:"self"`
	Leader  bool    `json:"leader"`
	Version string  `json:"version"`
	Seen    int64   `json:"lastSeen"` // when the node was last seen, in Unix ms
	Error   string  `json:"error"`    // why the node's details are missing
	Load    *Load   `json:"load"`
	Raft    *Raft   `json:"raft"`
	Distro  *Distro `json:"distro"`
	Sees    []Sight `json:"sees" nullable:"true"` // the node's view of its peers
}

// Load is the resource usage and workload of a node.
type Load struct {
	CPU         float64 `json:"cpu"`    // machine CPU utilization, from 0 to 1
	Average     float64 `json:"load"`   // one-minute load average
	Memory      uint64  `json:"memory"` // process memory in bytes
	Connections int     `json:"connections"`
	Goroutines  int     `json:"goroutines"`
	Uptime      int64   `json:"uptime"` // in seconds
	Configs     int     `json:"configs"`
	Services    int     `json:"services"`
	Instances   int     `json:"instances"`
	Listeners   int     `json:"listeners"`
}

// Raft is the Raft state of a node.
type Raft struct {
	Role     string `json:"role"` // Leader, Follower, Learner or Candidate; empty if the node has not joined
	Term     uint64 `json:"term"`
	Leader   string `json:"leader"` // HTTP address; empty if there is no leader
	Commit   uint64 `json:"commit"`
	Applied  uint64 `json:"applied"` // index of the last applied entry
	Last     uint64 `json:"last"`    // index of the last log entry
	Snapshot uint64 `json:"snapshot"`
	Voters   int    `json:"voters"`
	Contact  int64  `json:"lastContact"` // milliseconds since the last message from the leader; -1 if never
	Failure  string `json:"failure"`
}

// Distro is a node's replication status for ephemeral instances.
type Distro struct {
	Ready      bool    `json:"ready"`
	Clients    int     `json:"clients"`
	Owned      int     `json:"owned"` // number of clients that this node owns
	Sent       uint64  `json:"sent"`
	Received   uint64  `json:"received"`
	Errors     uint64  `json:"errors"`
	Mismatches uint64  `json:"mismatches"`
	Repaired   uint64  `json:"repaired"`
	Peers      []Queue `json:"peers" nullable:"true"`
}

// Queue is the number of records waiting to be sent to a peer.
type Queue struct {
	Address string `json:"address"`
	Queue   int    `json:"queue"`
}

// Sight is a peer's state as seen by one node.
type Sight struct {
	Address string `json:"address"`
	State   string `json:"state"`
	Seen    int64  `json:"lastSeen"` // Unix ms; 0 if never seen
}

// Busy returns the load of this node, including its gRPC connection count.
func (s *Service) Busy() admin.Load {
	l := s.o.Ops.Load()
	if s.o.Clients != nil {
		l.SDK = s.o.Clients.Count()
		l.Connections = l.SDK
	}
	return l
}

// This returns the state of this node.
func (s *Service) This() State {
	n := State{}
	if s.o.Self != nil {
		n = s.o.Self()
	}
	load := s.Busy()
	cpu, average := load.Numbers()
	n.Address = s.o.Ops.Address()
	n.State = s.o.Ops.State()
	n.Self = true
	n.Version = s.o.Version
	n.Seen = time.Now().UnixMilli()
	n.Load = &Load{
		CPU: cpu, Average: average, Memory: admin.ProcessMemory(), Goroutines: runtime.NumGoroutine(), Uptime: int64(time.Since(s.o.Started).Seconds()),
	}
	n.Sees = s.peerViews()
	if s.o.Connections != nil {
		n.Load.Connections = s.o.Connections() + load.Connections
	}
	if s.o.Config != nil {
		n.Load.Configs = s.o.Config.Cache().Len()
		n.Load.Listeners = s.o.Polls()
		if s.o.Streams != nil {
			n.Load.Listeners += s.o.Streams()
		}
	}
	if s.o.Naming != nil {
		c := s.o.Naming.Counts()
		n.Load.Services, n.Load.Instances = c.Services, c.Instances
		if n.Distro != nil {
			n.Distro.Clients, n.Distro.Owned = c.Clients, c.Owned
		}
	}
	return n
}

// peerViews returns this node's view of each peer.
func (s *Service) peerViews() []Sight {
	if s.o.Members == nil {
		return nil
	}
	out := []Sight{}
	for _, m := range s.o.Members() {
		if !m.Self {
			out = append(out, Sight{m.Address, m.State, m.Seen})
		}
	}
	return out
}

// Others returns the addresses of the other nodes.
func (s *Service) Others() (out []string) {
	for _, x := range s.peerViews() {
		out = append(out, x.Address)
	}
	return out
}

// All returns the state of every node, sorted by address, and the number of nodes that responded.
// An unresponsive node is described from this node's member list instead.
func (s *Service) All(ctx context.Context) (all []State, responded int) {
	if s.o.Members == nil {
		return []State{s.This()}, 1
	}
	responses, statuses := s.stateQuery.Others(ctx, struct{}{})
	reported := map[string]State{}
	for i := range responses {
		reported[responses[i].Address] = responses[i].Value
	}
	for _, m := range s.o.Members() {
		n, ok := reported[m.Address]
		switch {
		case m.Self:
			n, ok = s.This(), true
		case ok:
			n.Self, n.Seen = false, m.Seen
		default:
			n = m
			if slices.ContainsFunc(statuses, func(a peers.Answer) bool { return a.Address == m.Address && !a.IsDown() }) {
				n.Error = "the node did not respond"
			}
		}
		if ok {
			responded++
		}
		n.Address, n.State = m.Address, m.State
		all = append(all, n)
	}
	slices.SortFunc(all, func(x, y State) int { return cmp.Compare(x.Address, y.Address) })
	return all, responded
}
