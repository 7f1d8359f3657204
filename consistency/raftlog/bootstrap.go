package raftlog

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/peer"
)

// Timing of the bootstrap protocol. A node without Raft state polls all listed members. If any
// member has a log, the node waits to be added to that cluster. Otherwise, the node with existing
// data, or else the node with the lowest address, becomes the candidate and requests grants. Each
// node grants one candidate at a time, so only one candidate can reach a quorum of the listed
// members and write the initial configuration.
const (
	formEvery = 500 * time.Millisecond
	// bootstrapGracePeriod is how long a quorum waits for the remaining members, so that nodes that
	// start together are all in the initial configuration.
	formPatience = 3 * time.Second
	grantLasts   = 10 * time.Second
	formTimeout  = time.Second
)

// bootstrapGrant is this node's time-limited promise to let one candidate bootstrap the cluster.
type grant struct {
	mu    sync.Mutex // guards the following fields
	to    string
	until time.Time
}

// tryGrant issues or renews the grant for candidate. It returns false while another candidate holds
// it.
func (g *grant) give(candidate string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if g.to != "" && g.to != candidate && now.Before(g.until) {
		return false
	}
	g.to, g.until = candidate, now.Add(grantLasts)
	return true
}

// bootstrapRequest queries a node's bootstrap state. If Candidate is set, it also requests a grant
// for that node ID.
type formRequest struct {
	Candidate string `json:"candidate,omitempty"`
}

type formAnswer struct {
	ID       string `json:"id"`
	Addr     string `json:"addr"`     // the responder's peer address
	HasState bool   `json:"hasState"` // the responder already belongs to a cluster
	OwnData  bool   `json:"ownData"`
	Joining  bool   `json:"joining"`
	Follows  bool   `json:"follows,omitempty"`
	Granted  bool   `json:"granted"`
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
func (n *Node) form(_ context.Context, r formRequest) (formAnswer, error) {
	has, err := n.hasState()
	if err != nil {
		return formAnswer{}, err
	}
	a := formAnswer{
		ID: n.ID(), Addr: n.selfPeerAddr(), HasState: has, OwnData: n.opt.OwnData, Joining: n.opt.Joining || n.opt.Learner, Follows: n.opt.Follows,
	}
	if r.Candidate != "" && !has && (!a.OwnData || r.Candidate == n.ID()) && !a.Joining {
		a.Granted = n.grant.give(r.Candidate)
	}
	return a, nil
}

func (n *Node) hasState() (bool, error) {
	n.mu.Lock()
	s := n.store
	n.mu.Unlock()
	if s == nil {
		return false, peer.Errorf(peer.Busy, "the Raft log is not open")
	}
	empty, err := s.empty()
	return !empty, err
}

// bootstrapOrJoin blocks until this node may start Raft: either it has written the initial
// configuration, or a cluster exists that can add it.
func (n *Node) begin(ctx context.Context, s *store) error {
	if n.opt.Joining || n.opt.Learner {
		return n.joins(nil)
	}
	var since time.Time // since when a quorum has been responding
	for {
		asked := n.ask(ctx, formRequest{})
		if i := slices.IndexFunc(asked, func(a formAnswer) bool { return a.HasState }); i >= 0 {
			return n.joins(&asked[i])
		}
		size := len(n.opt.Members.View().Members)
		switch {
		case len(asked) <= size/2:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		}
		if len(asked) == size || !since.IsZero() && time.Since(since) >= formPatience {
			if done, err := n.tryBegin(ctx, s, asked, size); done || err != nil {
				return err
			}
		}
		if sleep(ctx, formEvery); ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// checkCanJoin returns ErrForeignData if joining a cluster would overwrite this node's own data.
// member is a node of that cluster, or nil if none is known.
func (n *Node) joins(by *formAnswer) error {
	switch {
	case !n.opt.OwnData:
		return nil
	case by == nil:
		return ErrForeignData
	default:
		return fmt.Errorf("%w (node %s already belongs to the cluster)", ErrForeignData, by.Addr)
	}
}

// tryBootstrap bootstraps the cluster if this node is the candidate, and reports whether it did.
func (n *Node) tryBegin(ctx context.Context, s *store, asked []formAnswer, size int) (bool, error) {
	first, err := candidate(asked)
	switch {
	case err != nil && n.opt.OwnData:
		sleep(ctx, formPatience) // Give the other nodes time to detect the conflict too.
		return false, err
	case err != nil || first != n.ID():
		return false, nil //nolint:nilerr // only the nodes that have data report the conflict
	default:
		return n.bootstrap(ctx, s, size)
	}
}

// sleep waits until d has elapsed or ctx is canceled.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// chooseCandidate returns the ID of the node that should bootstrap, or "" if no node is eligible.
// It fails if several eligible nodes have their own data.
func candidate(asked []formAnswer) (string, error) {
	asked = slices.DeleteFunc(slices.Clone(asked), func(a formAnswer) bool { return a.Joining || a.Follows })
	slices.SortFunc(asked, func(a, b formAnswer) int { return strings.Compare(a.Addr, b.Addr) })
	var own []string
	for _, a := range asked {
		if a.OwnData {
			own = append(own, a.Addr)
		}
	}
	switch len(own) {
	case 0:
		if len(asked) == 0 {
			return "", nil
		}
		return asked[0].ID, nil
	case 1:
		i := slices.IndexFunc(asked, func(a formAnswer) bool { return a.OwnData })
		return asked[i].ID, nil
	default:
		return "", fmt.Errorf("%w (nodes %s each have data, but only one node can provide the data for a new cluster)", ErrForeignData, strings.Join(own, ", "))
	}
}

// pollMembers sends r to all members, including this node, and returns the successful responses.
func (n *Node) ask(ctx context.Context, r formRequest) []formAnswer {
	ctx, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	v := n.opt.Members.View()
	answers := make([]*formAnswer, len(v.Members))
	var wg sync.WaitGroup
	for i, m := range v.Members {
		wg.Go(func() {
			var a formAnswer
			var err error
			if m.Addr == v.Self {
				a, err = n.form(ctx, r)
			} else {
				a, err = peer.Call[formRequest, formAnswer](ctx, n.opt.Peer, m.PeerAddr(), callForm, r)
			}
			if err == nil {
				answers[i] = &a
			}
		})
	}
	wg.Wait()
	var out []formAnswer
	for _, a := range answers {
		if a != nil {
			out = append(out, *a)
		}
	}
	return out
}

// bootstrap writes the initial configuration if a quorum of the size listed members grants it. The
// granting nodes become the voters.
func (n *Node) bootstrap(ctx context.Context, s *store, size int) (bool, error) {
	servers := n.granted(ctx)
	if len(servers) > size/2 && n.opt.Seed != nil && !n.opt.OwnData {
		if err := n.opt.Seed(ctx); err != nil {
			return false, err
		}
		servers = n.granted(ctx) // The grants may have expired during seeding.
	}
	if len(servers) <= size/2 || ctx.Err() != nil {
		return false, nil //nolint:nilerr // a shutdown is not a failure
	}
	n.opt.Logger.Info("bootstrapping new cluster", "voters", len(servers), "brings_data", n.opt.OwnData)
	return true, n.found(s, raft.Configuration{Servers: servers})
}

// collectGrants returns the nodes that grant this node the bootstrap. It returns nil if any member
// already belongs to a cluster.
func (n *Node) granted(ctx context.Context) (servers []raft.Server) {
	for _, a := range n.ask(ctx, formRequest{Candidate: n.ID()}) {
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
func (n *Node) found(s *store, c raft.Configuration) error {
	conf := n.opt.config()
	mark := filepath.Join(n.opt.Dir, foundingFile)
	if err := writeMark(mark); err != nil {
		return fmt.Errorf("failed to write the initial Raft configuration: %w", err)
	}
	if err := raft.BootstrapCluster(conf, s.logs, s.bolt, s.snaps, n.trans, c); err != nil {
		return fmt.Errorf("failed to write the initial Raft configuration: %w", err)
	}
	if err := raft.RecoverCluster(conf, fsm{n}, s.logs, s.bolt, s.snaps, n.trans, c); err != nil {
		return fmt.Errorf("failed to create the initial Raft snapshot: %w", err)
	}
	return os.Remove(mark)
}
