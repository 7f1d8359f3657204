// Package drain moves traffic off a node before it is stopped. A drained node remains a voting
// member and still serves the requests that reach it. The drain state is not persisted, so a
// restart clears it.
package drain

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// rpcStatus is the peer RPC that returns a node's Status. A non-nil argument first sets the drain
// state.
const rpcStatus = "drain.status"

const (
	peerTimeout        = 5 * time.Second
	stepInterval       = 250 * time.Millisecond
	redirectBatchSize  = 125              // clients redirected per step, to avoid overloading the other nodes
	redirectRetryDelay = 10 * time.Second // wait before redirecting a client again if it is still connected
)

// Options configures a Service.
type Options struct {
	Self      string
	Peers     *peers.Nodes
	Readiness *readiness.Tracker // holds the drain state, which the probes and the client ports read
	Ready     func() error
	Clients   nodes.Clients
	Logger    *slog.Logger

	// The following fields are nil on a standalone server.
	Members *cluster.Membership
	Peer    *peer.Node
	Log     *raftlog.Node

	// If Stale is nil, evacuation is disabled and ReleasePolls is not used.
	Stale        func() error // returns why this node's data may be stale, or nil if it is current
	ReleasePolls func()       // completes all long polls and closes their connections

	Unfit      func() error // returns why a healthier node should have the clients; defaults to Ready and Stale
	Unwritable func() bool  // reports whether the disk is full or rejects writes; optional
	Overdue    func() bool  // reports whether this node has long been unable to apply a change; optional
}

// Service drains nodes.
type Service struct {
	o        Options
	wake     chan struct{}
	statuses *peers.Query[*bool, peerStatus]
}

// New returns a Service. In a cluster, New registers a peer handler, so it must be called before
// the node serves requests.
func New(o Options) *Service {
	s := &Service{o: o, wake: make(chan struct{}, 1)}
	s.statuses = peers.NewQueryRPC(o.Peers, rpcStatus, peerTimeout, s.peerStatus)
	return s
}

// Status is the drain progress of a node.
type Status struct {
	Node        string `json:"node"`
	Draining    bool   `json:"draining"`
	Ready       bool   `json:"ready"`   // the node would be ready if it were not draining
	Current     bool   `json:"current"` // the node has a leader and can reach its database
	Leader      bool   `json:"leader"`
	Connections int    `json:"connections"` // gRPC connections from SDKs
	Done        bool   `json:"done"`        // the node is draining, is not the leader, and has no connections

	Stalled bool `json:"stalled,omitempty"` // the node's disk is stalled, or the node has not caught up since
}

// peerStatus is the response to rpcStatus.
type peerStatus struct {
	Status

	Unwritable bool `json:"unwritable,omitempty"`
}

func (s *Service) peerStatus(draining *bool) peerStatus {
	return peerStatus{s.applyAndGetStatus(draining), s.o.Unwritable != nil && s.o.Unwritable()}
}

// applyAndGetStatus sets this node's drain state, unless draining is nil, and returns its status.
func (s *Service) applyAndGetStatus(draining *bool) Status {
	if draining != nil && s.o.Readiness.SetDrained(*draining) {
		s.o.Logger.Info("drain state changed", "drained", *draining)
		s.wakeLoop()
	}
	st := Status{Node: s.o.Self, Draining: s.o.Readiness.IsDrained(), Ready: s.o.Ready() == nil, Leader: s.isLeader(), Connections: s.o.Clients.Count()}
	st.Current = s.o.Stale == nil || s.o.Stale() == nil
	_, st.Stalled = s.diskState()
	st.Done = st.Draining && !st.Leader && st.Connections == 0
	return st
}

// wakeLoop makes Run reevaluate the drain state. It does not block.
func (s *Service) wakeLoop() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Service) isLeader() bool { return s.o.Log != nil && s.o.Log.Leads() }

// Status returns the drain status of a node. An empty address means this node.
func (s *Service) Status(ctx context.Context, node string) (Status, error) {
	return s.callNode(ctx, node, nil)
}

// Undo cancels the drain of a node.
func (s *Service) Undo(ctx context.Context, node string) (Status, error) {
	return s.callNode(ctx, node, new(false))
}

// Start begins to drain a node. Unless force is set, it fails if the remaining nodes would not form
// a quorum.
func (s *Service) Start(ctx context.Context, node string, force bool) (Status, error) {
	st, err := s.Status(ctx, node)
	if err != nil {
		return st, err
	}
	if available, voters := s.availableVoters(ctx, st.Node); !force && len(available) <= voters/2 {
		return st, service.Errorf(service.Conflict,
			"cannot drain %s: only %d of %d voting nodes would remain available, which is not a quorum; restore or add nodes first, or use --force", st.Node, len(available), voters).
			Because("drain_quorum", "name", st.Node, "available", len(available), "voters", voters)
	}
	return s.callNode(ctx, node, new(true))
}

// PrepareStop drains this node, except that it keeps its gRPC clients and accepts new ones. It is for a
// node that is about to stop, while a proxy may be skipping all other nodes.
func (s *Service) PrepareStop() {
	s.o.Readiness.DrainForStop()
	s.wakeLoop()
}

// callNode returns the status of a node, after setting its drain state unless draining is nil. An
// empty address means this node.
func (s *Service) callNode(ctx context.Context, node string, draining *bool) (Status, error) {
	if cmp.Or(node, s.o.Self) == s.o.Self {
		return s.applyAndGetStatus(draining), nil
	}
	var m cluster.Member
	if s.o.Members != nil {
		m, _ = s.o.Members.View().Find(node)
	}
	if m.Addr == "" {
		return Status{}, service.Errorf(service.NotFound, "%.100q is not a cluster member; use an address from the member list, such as %s", node, s.o.Self).
			Because("not_member", "name", node).At("node")
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	st, err := peer.Call[*bool, Status](ctx, s.o.Peer, m.PeerAddr(), rpcStatus, draining)
	if err != nil {
		return st, service.Wrap(service.Unavailable, err, "node "+node+" is unreachable or its version does not support draining (run \"pharos doctor\" for details)")
	}
	return st, nil
}

// availableVoters returns the peer addresses of the voters that are ready, writable and not
// draining, except the member at the address excluded. It also returns the number of voters.
func (s *Service) availableVoters(ctx context.Context, excluded string) (available []string, voters int) {
	if s.o.Log == nil {
		return nil, 1
	}
	all, _ := s.statuses.All(ctx, nil) // a missing node is not available
	for _, x := range s.o.Log.Stats().Servers {
		member, err := peer.MemberOf(x.Addr)
		if err != nil || !x.Voter {
			continue
		}
		voters++
		serves := func(a peers.Response[peerStatus]) bool {
			return a.Address == member && a.Value.Ready && !a.Value.Draining && !a.Value.Stalled && !a.Value.Unwritable
		}
		if member != excluded && slices.ContainsFunc(all, serves) {
			available = append(available, x.Addr)
		}
	}
	return available, voters
}

// Run redirects clients while this node is drained or evacuating, until ctx is canceled. A drained
// node also transfers its leadership, and an evacuating node releases its long polls.
func (s *Service) Run(ctx context.Context) error {
	if s.o.Peer != nil && s.o.Stale != nil {
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { s.watchHealth(ctx) })
	}
	redirectedAt := map[string]time.Time{}
	for attempt := 0; ; attempt++ {
		var next <-chan time.Time
		if s.o.Readiness.IsDrained() {
			s.transferLeadership(ctx, attempt)
		}
		if s.o.Readiness.IsEvacuating() {
			s.o.ReleasePolls()
		}
		if s.o.Readiness.RedirectsClients() {
			s.redirectBatch(redirectedAt)
		} else {
			clear(redirectedAt)
		}
		if s.o.Readiness.IsDrained() || s.o.Readiness.IsEvacuating() {
			next = time.After(stepInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.wake:
		case <-next:
		}
	}
}

// transferLeadership hands leadership to an available voter, if this node is the leader. Successive
// values of attempt select different voters, in case one of them cannot take over.
func (s *Service) transferLeadership(ctx context.Context, attempt int) {
	if _, stalled := s.diskState(); stalled || !s.isLeader() { // a stalled leader hands over by itself
		return
	}
	if available, _ := s.availableVoters(ctx, s.o.Self); len(available) > 0 {
		limited, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		if err := s.o.Log.TransferLeadership(limited, available[attempt%len(available)]); err != nil && ctx.Err() == nil {
			s.o.Logger.Warn("failed to transfer leadership from drained node; will retry", "error", err)
		}
	}
}

// redirectBatch redirects the next batch of clients, starting with those never redirected before.
// It specifies no target, because clients behind a load balancer may be unable to reach a
// particular node.
func (s *Service) redirectBatch(redirectedAt map[string]time.Time) {
	due := slices.DeleteFunc(s.o.Clients.Clients(), func(c nodes.Client) bool { return time.Since(redirectedAt[c.ID]) < redirectRetryDelay })
	slices.SortStableFunc(due, func(a, b nodes.Client) int { return redirectedAt[a.ID].Compare(redirectedAt[b.ID]) })
	for i := range min(len(due), redirectBatchSize) {
		redirectedAt[due[i].ID] = time.Now()
		s.o.Clients.Redirect(due[i].ID, "")
	}
}
