package raftlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// Timing of the bootstrap protocol. A node without Raft state polls all listed members. If any
// member has a log, the node waits to be added to that cluster. Otherwise, the node with existing
// data, or else the node with the lowest address, becomes the candidate and requests grants. Each
// node grants one candidate at a time, and only one that it can reach, so only one candidate can
// reach a quorum of the listed members and write the initial configuration. A node with existing data
// also announces itself in its polls, so nodes that cannot reach it grant no other candidate.
//
// A member that does not respond may have the only copy of an earlier cluster's data. With
// Options.AwaitAll, a candidate without data therefore needs a response from every listed member.
const (
	bootstrapPollInterval = 500 * time.Millisecond
	// bootstrapGracePeriod is how long a quorum waits for the remaining members, so that nodes that
	// start together are all in the initial configuration.
	bootstrapGracePeriod = 3 * time.Second
	grantTTL             = 10 * time.Second
	bootstrapCallTimeout = time.Second
)

// bootstrapGrant is this node's time-limited promise to let one candidate bootstrap the cluster.
type bootstrapGrant struct {
	mu          sync.Mutex // guards the following fields
	candidateID string
	expiresAt   time.Time

	reservedFor   string // the ID of a node that has its own data
	reservedUntil time.Time
}

// reserve withholds the grant from all candidates except owner, for grantTTL.
func (g *bootstrapGrant) reserve(owner string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reservedFor, g.reservedUntil = owner, time.Now().Add(grantTTL)
}

// tryGrant issues or renews the grant for candidate. It returns false while another candidate holds
// it, or while it is reserved for another node.
func (g *bootstrapGrant) tryGrant(candidate string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	grantedToOther := g.candidateID != "" && g.candidateID != candidate && now.Before(g.expiresAt)
	reservedForOther := g.reservedFor != candidate && now.Before(g.reservedUntil)
	if grantedToOther || reservedForOther {
		return false
	}
	g.candidateID, g.expiresAt = candidate, now.Add(grantTTL)
	return true
}

// bootstrapRequest queries a node's bootstrap state. If Candidate is set, it also requests a grant
// for that node ID.
type bootstrapRequest struct {
	Candidate string `json:"candidate,omitempty"`
	Addr      string `json:"addr,omitempty"` // the candidate's peer address, set with Candidate

	Owner string `json:"owner,omitempty"` // the sender's ID, if it has its own data and may be the candidate
}

type bootstrapResponse struct {
	ID       string `json:"id"`
	Addr     string `json:"addr"`     // the responder's peer address
	HasState bool   `json:"hasState"` // the responder already belongs to a cluster
	OwnData  bool   `json:"ownData"`  // the responder has data from before it belonged to a cluster
	Joining  bool   `json:"joining"`
	Follows  bool   `json:"follows,omitempty"` // the responder is barred from being the candidate
	Granted  bool   `json:"granted"`

	Log *logStatus `json:"log,omitempty"` // set with HasState
}

func (n *Node) selfPeerAddr() string {
	a, err := peer.AddrOf(n.opt.Members.Self())
	if err != nil { // The membership has already validated the address.
		return ""
	}
	return a
}

// handleBootstrap responds to a bootstrapRequest. It checks the store on each call, because Raft
// may have received entries since the last one.
func (n *Node) handleBootstrap(ctx context.Context, r bootstrapRequest) (bootstrapResponse, error) {
	has, err := n.hasState()
	if err != nil {
		return bootstrapResponse{}, err
	}
	a := bootstrapResponse{
		ID: n.ID(), Addr: n.selfPeerAddr(), HasState: has, OwnData: n.opt.OwnData, Joining: n.opt.Joining || n.opt.Learner, Follows: n.opt.Follows,
	}
	if has {
		a.Log = n.logStatus(ctx)
	}
	if r.Owner != "" {
		n.grant.reserve(r.Owner)
	}
	// A node that has Raft state or is joining grants nothing. A node with its own data grants only itself.
	if r.Candidate != "" && !has && (!a.OwnData || r.Candidate == n.ID()) && !a.Joining {
		a.Granted = n.reachesCandidate(ctx, r) && n.grant.tryGrant(r.Candidate)
	}
	return a, nil
}

// reachesCandidate reports whether this node can poll the candidate of r. Otherwise it would not learn
// of the candidate's cluster, and would help to bootstrap a second one after the grant has expired.
func (n *Node) reachesCandidate(ctx context.Context, r bootstrapRequest) bool {
	if r.Candidate == n.ID() || r.Addr == "" {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, bootstrapCallTimeout)
	defer cancel()
	a, err := peer.Call[bootstrapRequest, bootstrapResponse](ctx, n.opt.Peer, r.Addr, rpcBootstrap, bootstrapRequest{})
	return err == nil && a.ID == r.Candidate
}

func (n *Node) hasState() (bool, error) {
	n.mu.Lock()
	s := n.store
	n.mu.Unlock()
	if s == nil {
		return false, peer.Errorf(peer.Busy, "the Raft log is not open")
	}
	empty, err := s.isEmpty()
	return !empty, err
}

// bootstrapOrJoin blocks until this node may start Raft: either it has written the initial
// configuration, or a cluster exists that can add it.
func (n *Node) bootstrapOrJoin(ctx context.Context, s *store) error {
	if n.opt.Joining || n.opt.Learner {
		return n.checkCanJoin(nil)
	}
	var quorumSince time.Time // when a quorum began responding; zero without a quorum, or if a responder has Raft state
	var poll bootstrapRequest
	if n.opt.OwnData && !n.opt.Follows {
		poll.Owner = n.ID()
	}
	wait := memberWait{since: time.Now()}
	defer n.awaited.Store(0)
	for {
		responses, missing := n.pollMembers(ctx, poll)
		if i := slices.IndexFunc(responses, func(a bootstrapResponse) bool { return n.shouldJoin(ctx, a) }); i >= 0 {
			return n.checkCanJoin(&responses[i])
		}
		memberCount := n.memberCount()
		hasQuorum := len(responses) > memberCount/2
		switch {
		case !hasQuorum, slices.ContainsFunc(responses, func(a bootstrapResponse) bool { return a.HasState }):
			quorumSince = time.Time{}
		case quorumSince.IsZero():
			quorumSince = time.Now()
		}
		awaited := n.awaitedMembers(responses, missing)
		n.reportAwaited(ctx, &wait, awaited)
		if len(awaited) == 0 && !quorumSince.IsZero() && (len(responses) >= memberCount || time.Since(quorumSince) >= bootstrapGracePeriod) {
			if done, err := n.tryBootstrap(ctx, s, responses, memberCount); done || err != nil {
				return err
			}
		}
		n.pauseBootstrap(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// awaitedMembers returns the missing members that must report that they are empty before a cluster
// may form. A quorum suffices if a responder has data, or if the members are discovered by DNS, which
// does not list the nodes that are down.
func (n *Node) awaitedMembers(responses []bootstrapResponse, missing []string) []string {
	hasData := func(a bootstrapResponse) bool { return a.HasState || (a.OwnData && !a.Follows && !a.Joining) }
	if !n.opt.AwaitAll || n.usesDNS() || slices.ContainsFunc(responses, hasData) {
		return nil
	}
	return missing
}

// memberWait is the logging state of a node that waits for listed members.
type memberWait struct {
	since  time.Time
	logged []string // the members in the last log message
}

// reportAwaited updates Awaited, and logs the awaited members when they change. It does not
// log while nodes that start together may still be starting.
func (n *Node) reportAwaited(ctx context.Context, w *memberWait, awaited []string) {
	n.awaited.Store(int64(len(awaited)))
	if len(awaited) == 0 || ctx.Err() != nil || time.Since(w.since) < bootstrapGracePeriod || slices.Equal(awaited, w.logged) {
		return
	}
	w.logged = awaited
	n.opt.Logger.Warn("waiting for all listed members before forming a new cluster", "missing", strings.Join(awaited, ","),
		"hint", "start the missing members, because they may have the only copy of the data; "+
			"if the cluster has existed before and most of its disks are lost, stop all nodes and run \"pharos recover\" on a node with data; "+
			"to form a new, empty cluster without them, restart the other nodes with a member list that omits them, and add them later with --join")
}

// Awaited returns the number of listed members that have yet to respond before this node can form a
// cluster. See Options.AwaitAll.
func (n *Node) Awaited() int { return int(n.awaited.Load()) }

func (n *Node) pauseBootstrap(ctx context.Context) {
	if n.opt.Waiting != nil && !n.opt.OwnData {
		n.opt.Waiting(ctx)
	}
	sleep.For(ctx, bootstrapPollInterval)
}

// memberCount returns the number of members, without the former addresses of pods.
func (n *Node) memberCount() int {
	return len(slices.DeleteFunc(slices.Clone(n.opt.Members.View().Members), n.isDelisted))
}

// shouldJoin reports whether this node should start Raft and wait for the responder's cluster to add
// it. The node cannot bootstrap afterward, so it holds back while that cluster may yet be rebuilt.
func (n *Node) shouldJoin(ctx context.Context, a bootstrapResponse) bool {
	l := a.Log
	if l == nil || n.opt.OwnData || n.opt.Arbiter == nil {
		return a.HasState
	}
	if l.Last == 0 { // A responder without entries does not know its cluster's epoch yet.
		return false
	}
	// Join a cluster that has this node as a voter, cannot be rebuilt (it has no epoch), or has a working leader.
	joinable := isVoter(l.Servers, n.ID()) || l.Epoch == "" || (l.HasLeader && n.leadsQuorum(ctx, a.Addr))
	return joinable && !n.isFenced(ctx, l.Epoch)
}

// leadsQuorum reports whether a quorum confirms the node at addr as its leader. A survivor still
// reports a leader for a moment after the other voters have stopped.
func (n *Node) leadsQuorum(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, n.opt.LeaderTimeout)
	defer cancel()
	_, err := n.opt.Peer.Call(ctx, addr, rpcRead, nil)
	return err == nil
}

// checkCanJoin returns ErrForeignData if joining a cluster would overwrite this node's own data.
// member is a node of that cluster, or nil if none is known.
func (n *Node) checkCanJoin(member *bootstrapResponse) error {
	switch {
	case !n.opt.OwnData:
		return nil
	case member == nil:
		return ErrForeignData
	default:
		return fmt.Errorf("%w (node %s already belongs to the cluster)", ErrForeignData, member.Addr)
	}
}

// tryBootstrap bootstraps the cluster if this node is the candidate and a quorum grants it, and
// reports whether it did. It returns ErrForeignData if both this node and another node have their
// own data.
func (n *Node) tryBootstrap(ctx context.Context, s *store, responses []bootstrapResponse, memberCount int) (bool, error) {
	candidateID, err := chooseCandidate(responses)
	switch {
	case err != nil && n.opt.OwnData:
		sleep.For(ctx, bootstrapGracePeriod) // Give the other nodes time to detect the conflict too.
		return false, err
	case err != nil || candidateID != n.ID():
		return false, nil //nolint:nilerr // only the nodes that have data report the conflict
	default:
		return n.bootstrap(ctx, s, memberCount)
	}
}

// chooseCandidate returns the ID of the node that should bootstrap: the node that has its own data,
// or else the one with the lowest address. Nodes with Joining or Follows set are not eligible. It
// returns "" if no node is eligible, and fails if several eligible nodes have their own data.
func chooseCandidate(responses []bootstrapResponse) (string, error) {
	responses = slices.DeleteFunc(slices.Clone(responses), func(a bootstrapResponse) bool { return a.Joining || a.Follows })
	slices.SortFunc(responses, func(a, b bootstrapResponse) int { return strings.Compare(a.Addr, b.Addr) })
	var own []string
	for _, a := range responses {
		if a.OwnData {
			own = append(own, a.Addr)
		}
	}
	switch len(own) {
	case 0:
		if len(responses) == 0 {
			return "", nil
		}
		return responses[0].ID, nil
	case 1:
		i := slices.IndexFunc(responses, func(a bootstrapResponse) bool { return a.OwnData })
		return responses[i].ID, nil
	default:
		return "", fmt.Errorf("%w (nodes %s each have data, but only one node can provide the data for a new cluster)", ErrForeignData, strings.Join(own, ", "))
	}
}

// pollMembers sends r to all members, including this node, and returns the successful responses. It
// also returns the addresses of the members that did not respond, if the member source lists them. A
// member that has only announced itself is omitted, because editing the list would not remove it.
func (n *Node) pollMembers(ctx context.Context, r bootstrapRequest) (out []bootstrapResponse, missing []string) {
	ctx, cancel := context.WithTimeout(ctx, bootstrapCallTimeout)
	defer cancel()
	v := n.opt.Members.View()
	responses := make([]*bootstrapResponse, len(v.Members))
	var wg sync.WaitGroup
	for i, m := range v.Members {
		wg.Go(func() {
			var a bootstrapResponse
			var err error
			if m.Addr == v.Self {
				a, err = n.handleBootstrap(ctx, r)
			} else {
				a, err = peer.Call[bootstrapRequest, bootstrapResponse](ctx, n.opt.Peer, m.PeerAddr(), rpcBootstrap, r)
			}
			if err == nil {
				responses[i] = &a
			}
		})
	}
	wg.Wait()
	for i, a := range responses {
		if a == nil && n.opt.Members.Lists(v.Members[i].Addr) {
			missing = append(missing, v.Members[i].Addr)
		}
		// A node responds twice if the list has another address of it, until a ping has detected that.
		if a != nil && !slices.ContainsFunc(out, func(b bootstrapResponse) bool { return b.ID == a.ID }) {
			out = append(out, *a)
		}
	}
	return out, missing
}

// bootstrap writes the initial Raft configuration if a quorum of the members grants this node the
// right to do so. The granting nodes become the voters. memberCount is the size of the member list.
func (n *Node) bootstrap(ctx context.Context, s *store, memberCount int) (bool, error) {
	servers := n.collectGrants(ctx)
	if len(servers) > memberCount/2 && n.opt.Seed != nil && !n.opt.OwnData {
		if err := n.opt.Seed(ctx); errors.Is(err, ErrAgain) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		servers = n.collectGrants(ctx) // The grants may have expired during seeding.
	}
	if len(servers) <= memberCount/2 || ctx.Err() != nil {
		return false, nil //nolint:nilerr // a shutdown is not a failure
	}
	n.opt.Logger.Info("bootstrapping new cluster", "voters", len(servers), "brings_data", n.opt.OwnData)
	return true, n.writeInitialState(s, raft.Configuration{Servers: servers})
}

// collectGrants returns the nodes that grant this node the bootstrap. It returns nil if any member
// already belongs to a cluster.
func (n *Node) collectGrants(ctx context.Context) (servers []raft.Server) {
	responses, _ := n.pollMembers(ctx, bootstrapRequest{Candidate: n.ID(), Addr: n.selfPeerAddr()})
	for _, a := range responses {
		if a.HasState {
			return nil
		}
		if a.Granted {
			servers = append(servers, raft.Server{ID: raft.ServerID(a.ID), Address: raft.ServerAddress(a.Addr)})
		}
	}
	return servers
}

// writeInitialState writes the initial configuration, and saves this node's state as the first
// snapshot so that all nodes start from the same state.
func (n *Node) writeInitialState(s *store, c raft.Configuration) error {
	conf := n.opt.raftConfig()
	mark := filepath.Join(n.opt.Dir, bootstrapMarker)
	if err := createMarker(mark); err != nil {
		return fmt.Errorf("failed to write the initial Raft configuration: %w", err)
	}
	if err := raft.BootstrapCluster(conf, s.logs, s.bolt, s.snaps, n.transport, c); err != nil {
		return fmt.Errorf("failed to write the initial Raft configuration: %w", err)
	}
	if err := raft.RecoverCluster(conf, foundingFSM{fsm{n}}, s.logs, s.bolt, s.snaps, n.transport, c); err != nil {
		return fmt.Errorf("failed to create the initial Raft snapshot: %w", err)
	}
	return os.Remove(mark)
}
