package admin

import (
	"context"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/service"
)

// Cluster holds the dependencies of a Service in cluster mode.
type Cluster struct {
	Peer    *peer.Node
	Members *cluster.Membership
	Log     *raftlog.Node
	Version string // Pharos version
	Configs bool   // the Raft log replicates configs as well as naming data
	// Lookup returns the member source for a lookup kind, "file" or "address-server".
	Lookup func(kind string) (cluster.Source, error)
}

// Names of the peer RPCs, which the command line also uses.
const (
	rpcStatus             = "ops.status"
	rpcRemove             = "ops.remove"
	rpcSnapshot           = "ops.snapshot"
	rpcTransferLeadership = "ops.transfer"

	codeRejected = peer.FirstFree + 120 // the operation was rejected; the message gives the reason

	peerTimeout = 2 * time.Second
)

// Status is the state of one node, including its view of the members.
type Status struct {
	ID      string         `json:"id"`
	Addr    string         `json:"addr"`
	State   string         `json:"state"`
	Waits   string         `json:"waits,omitempty"` // why the node is not ready; empty if it is ready
	Version string         `json:"version"`
	Role    string         `json:"role"` // Leader, Follower, Learner or Candidate; empty before the node joins Raft
	Leader  string         `json:"leader,omitempty"`
	Term    uint64         `json:"term"`
	Commit  uint64         `json:"commit"`
	Applied uint64         `json:"applied"` // like Commit, it counts the internal entries of Raft
	Members []MemberStatus `json:"members"`
}

// MemberStatus is the state of a member as another node sees it.
type MemberStatus struct {
	ID    string `json:"id"`
	Addr  string `json:"addr"`
	State string `json:"state"`
}

func (s *Service) registerHandlers() {
	p := s.cluster.Peer
	peer.Handle(p, rpcStatus, func(context.Context, struct{}) (Status, error) { return s.Status(), nil })
	peer.Handle(p, rpcRemove, func(_ context.Context, addr string) (bool, error) {
		return true, rejectionError(s.cluster.Members.Remove(addr))
	})
	peer.Handle(p, rpcSnapshot, func(ctx context.Context, _ struct{}) (bool, error) {
		return true, rejectionError(s.cluster.Log.TakeSnapshot(ctx))
	})
	peer.Handle(p, rpcTransferLeadership, func(ctx context.Context, addr string) (bool, error) {
		return true, rejectionError(s.cluster.Log.TransferLeadership(ctx, addr))
	})
}

// rejectionError wraps err so that its message reaches the remote caller. It returns nil if err is nil.
func rejectionError(err error) error {
	if err == nil {
		return nil
	}
	return peer.Errorf(codeRejected, "%v", err)
}

// Status returns the state of this node. It must be called only in cluster mode.
func (s *Service) Status() Status {
	c := s.cluster
	st, v := c.Log.Stats(), c.Members.View()
	out := Status{
		ID: st.ID, Addr: v.Self, Version: c.Version, Role: st.Role(), Leader: st.Leader, Term: st.Term, Commit: st.Commit, Applied: st.Handled,
	}
	if st.Failure != nil { // Raft counts an entry as soon as it has queued it for the database
		out.Applied = st.Applied
	}
	if err := s.checkReady(); err != nil {
		out.Waits = err.Error()
	}
	for i := range v.Members {
		m := &v.Members[i]
		if m.Addr == v.Self {
			out.State = m.State.String()
		}
		out.Members = append(out.Members, MemberStatus{ID: m.ID, Addr: m.Addr, State: m.State.String()})
	}
	return out
}

// Node is the status of one member. If the member did not respond, Node holds another member's view
// of that member instead.
type Node struct {
	Status

	Err error // why the member did not respond; ID, Addr and State then come from another member
}

// Survey fetches the member list from the first reachable seed, then queries the status of each
// member. The result is sorted by address.
func Survey(ctx context.Context, p *peer.Node, seeds []string) ([]Node, error) {
	var seedStatus Status
	err := service.Errorf(service.Unavailable, "no cluster member addresses are configured")
	for _, addr := range seeds {
		var askErr error
		seedStatus, askErr = Ask(ctx, p, addr)
		if askErr == nil {
			err = nil
			break
		}
		err = service.Wrap(service.Unavailable, askErr, "no cluster member is reachable")
	}
	if err != nil {
		return nil, err
	}
	all := make([]Node, len(seedStatus.Members))
	var wg sync.WaitGroup
	for i, m := range seedStatus.Members {
		wg.Go(func() {
			st, err := Ask(ctx, p, m.Addr)
			if err != nil {
				st = Status{ID: m.ID, Addr: m.Addr, State: m.State}
			}
			all[i] = Node{st, err}
		})
	}
	wg.Wait()
	return all, nil
}

// Ask queries the status of the member at addr.
func Ask(ctx context.Context, p *peer.Node, addr string) (Status, error) {
	to, err := peer.AddrOf(addr)
	if err != nil {
		return Status{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	return peer.Call[struct{}, Status](ctx, p, to, rpcStatus, struct{}{})
}

// Remove removes the member at addr from its cluster. It sends the request to each seed other than
// addr until a seed performs or rejects the removal.
func Remove(ctx context.Context, p *peer.Node, seeds []string, addr string) error {
	var err error = service.Errorf(service.Unavailable, "no other cluster member is known that could perform the removal")
	for _, a := range seeds {
		to, bad := peer.AddrOf(a)
		if a == addr || bad != nil {
			continue
		}
		cctx, cancel := context.WithTimeout(ctx, peerTimeout)
		_, err = peer.Call[string, bool](cctx, p, to, rpcRemove, addr)
		cancel()
		if err == nil || peer.CodeOf(err) == codeRejected {
			return err
		}
	}
	return err
}

// members returns all nodes in the format of the Nacos cluster endpoints.
func (s *Service) members() []Member {
	v, groups := s.cluster.Members.View(), s.raftGroupStates()
	all := make([]Member, 0, len(v.Members))
	for i := range v.Members {
		x := &v.Members[i]
		host, port, err := net.SplitHostPort(x.Addr)
		n, perr := strconv.Atoi(port)
		if err != nil || perr != nil { // cannot happen: membership validates addresses
			continue
		}
		m := newMember(host, n, x.State.String(), groups)
		m.Address, m.FailAccessCnt = x.Addr, x.Fails
		m.ExtendInfo.LastRefreshTime = x.Refresh.UnixMilli()
		if x.Refresh.IsZero() {
			m.ExtendInfo.LastRefreshTime = 0
		}
		if x.Addr == v.Self && s.checkReady() != nil && x.State == cluster.Up {
			m.State = Starting
		}
		all = append(all, m)
	}
	return all
}

// raftGroupStates returns the state of each Nacos Raft group. All groups map to the single Raft log
// of Pharos.
func (s *Service) raftGroupStates() map[string]RaftGroup {
	out := map[string]RaftGroup{}
	names := raftGroupNames()
	g := RaftGroup{Term: 1}
	if s.cluster == nil {
		g.Leader = net.JoinHostPort(s.self.IP, strconv.Itoa(s.self.Port+peerPortOffset))
		g.Members = []string{g.Leader}
	} else {
		st := s.cluster.Log.Stats()
		g.Leader, g.Term = st.Leader, st.Term
		for _, x := range st.Servers {
			g.Members = append(g.Members, x.Addr)
		}
		if s.cluster.Configs {
			names = append(names, configGroup)
		}
	}
	for _, n := range names {
		out[n] = g
	}
	return out
}

// runCommand executes a Nacos Raft command. Members in value are identified by their peer
// addresses.
func (c *Cluster) runCommand(ctx context.Context, name, value string) error {
	list := strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
	switch name {
	case "transferLeader":
		return c.Log.TransferLeadership(ctx, value)
	case "doSnapshot":
		return c.takeSnapshot(ctx, value)
	case "removePeer", "removePeers":
		return c.removePeers(ctx, list)
	case "changePeers", "restRaftCluster":
		return c.changePeers(ctx, list)
	default: // "resetPeers"; Service.Raft has already rejected unknown commands
		return service.Errorf(service.Internal, "cannot reset the peers of a running node; stop the node and run \"pharos recover\"")
	}
}

func (c *Cluster) takeSnapshot(ctx context.Context, peerAddr string) error {
	if own, err := peer.AddrOf(c.Members.Self()); err == nil && (peerAddr == own || peerAddr == "") {
		return c.Log.TakeSnapshot(ctx)
	}
	if m, err := peer.MemberOf(peerAddr); err == nil {
		if _, ok := c.Members.View().Find(m); ok {
			_, err := peer.Call[struct{}, bool](ctx, c.Peer, peerAddr, rpcSnapshot, struct{}{})
			return err
		}
	}
	return service.Errorf(service.Internal, "%s is not a cluster member", peerAddr)
}

// removePeers removes members. As in Nacos, unknown members are ignored. The removal of this node
// is delegated to another member.
func (c *Cluster) removePeers(ctx context.Context, peers []string) error {
	for _, p := range peers {
		addr, err := peer.MemberOf(p)
		if err != nil {
			return service.Wrap(service.Internal, err, "invalid peer address (expected HOST:PORT, where PORT is the HTTP port minus 1000)")
		}
		v := c.Members.View()
		member, ok := v.Find(addr)
		if !ok {
			continue
		}
		addr = member.Addr
		if addr != v.Self {
			err = c.Members.Remove(addr)
		} else {
			var others []string
			for _, m := range v.Peers() {
				others = append(others, m.Addr)
			}
			err = Remove(ctx, c.Peer, others, addr)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// changePeers removes the members that are not in peers, provided that more than half of the
// members remain. It rejects a peer that is not a member, because new members join on startup.
func (c *Cluster) changePeers(ctx context.Context, peers []string) error {
	wanted, toRemove := map[string]bool{}, []string{}
	v := c.Members.View()
	for _, p := range peers {
		addr, err := peer.MemberOf(p)
		member, ok := v.Find(addr)
		if err != nil || !ok {
			return service.Errorf(service.Internal, "%s is not a cluster member; to add it, start it with --join", p)
		}
		wanted[member.Addr] = true
	}
	if len(wanted) <= len(v.Members)/2 {
		return service.Errorf(service.Internal, "cannot remove half or more of the members in one step, because the cluster would lose its quorum; remove them one at a time")
	}
	for i := range v.Members {
		if m := &v.Members[i]; !wanted[m.Addr] {
			toRemove = append(toRemove, m.PeerAddr())
		}
	}
	return c.removePeers(ctx, toRemove)
}
