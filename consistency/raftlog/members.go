package raftlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	reconcileInterval   = time.Second
	configChangeTimeout = 5 * time.Second // limits one Raft configuration change
	// LearnerKey is the key in cluster.Meta.Extra with which a node asks to remain a non-voter.
	LearnerKey = "raft.learner"
)

// reconcile keeps the Raft configuration consistent with the cluster membership while this node is
// the leader. It adds new members, promotes those that have caught up, updates changed addresses,
// and removes members that have left or were replaced. Any other unreachable member stays, and an
// unreachable voter still counts toward the quorum size.
func (n *Node) reconcile(ctx context.Context) {
	for {
		changed := n.opt.Members.View().Changed()
		if n.raft.State() == raft.Leader {
			if err := n.reconcileOnce(ctx); err != nil && ctx.Err() == nil {
				n.opt.Logger.Warn("failed to update Raft membership", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-sleep.Tick(reconcileInterval):
		case <-changed:
		}
	}
}

// reconcileOnce makes at most one change to the Raft configuration. If this node was removed from
// the cluster, it transfers leadership instead.
func (n *Node) reconcileOnce(ctx context.Context) error {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return err
	}
	c, v := f.Configuration(), n.opt.Members.View()
	if v.Removed && len(c.Servers) > 1 {
		return n.raft.LeadershipTransfer().Error() // The next leader removes this node.
	}
	byID := map[raft.ServerID]raft.Server{}
	byAddr := map[raft.ServerAddress]raft.Server{}
	for _, s := range c.Servers {
		byID[s.ID], byAddr[s.Address] = s, s
		if gone, reason := n.shouldRemove(v, s); gone {
			n.opt.Logger.Info("removing node from Raft group", "id", string(s.ID), "addr", string(s.Address), "why", reason)
			return n.raft.RemoveServer(s.ID, f.Index(), configChangeTimeout).Error()
		}
		if n.isReplaced(v, s, c.Servers) {
			return n.retire(ctx, s)
		}
	}
	n.dismissAbandoned(v, byID, byAddr)
	for _, m := range v.Members {
		change := n.planConfigChange(ctx, v, m, byID, byAddr)
		if change != nil {
			return change(f.Index())
		}
	}
	return nil
}

// planConfigChange returns a function that makes the configuration change that m needs, given the current
// configuration's index. It returns nil if no change is needed, or if none is possible yet.
func (n *Node) planConfigChange(
	ctx context.Context, v *cluster.View, m cluster.Member, byID map[raft.ServerID]raft.Server, byAddr map[raft.ServerAddress]raft.Server,
) func(index uint64) error {
	id, addr := raft.ServerID(m.ID), raft.ServerAddress(m.PeerAddr())
	s, known := byID[id]
	learner := m.Meta.Extra[LearnerKey] != ""
	addVoter := func(moved bool) func(uint64) error { // moved is only logged
		return func(index uint64) error {
			n.opt.Logger.Info("adding node as Raft voter", "id", m.ID, "addr", string(addr), "moved", moved)
			return n.raft.AddVoter(id, addr, index, configChangeTimeout).Error()
		}
	}
	switch {
	case m.Refresh.IsZero() || m.State > cluster.Up: // The member is not responding.
		return nil
	case known && s.Address == addr && (s.Suffrage == raft.Voter || learner): // Nothing needs to change.
		return nil
	case byAddr[addr].ID != "" && byAddr[addr].ID != id: // The previous ID at this address must be removed first.
		return nil
	case known && s.Address == addr: // Promote a new member or a former learner.
		if !n.hasCaughtUp(ctx, addr) {
			return nil
		}
		return addVoter(false)
	case known && s.Suffrage == raft.Voter: // Update the address of a voter that has moved.
		return addVoter(true)
	case !known && !n.canAdd(ctx, v, m, addr):
		return nil
	}
	// Add a new member, or update the address of a non-voter.
	return func(index uint64) error {
		n.opt.Logger.Info("adding node to Raft group as non-voter", "id", m.ID, "addr", string(addr))
		return n.raft.AddNonvoter(id, addr, index, configChangeTimeout).Error()
	}
}

// canAdd reports whether a member may be added to the Raft group: its log version must not be too
// old, and it must not have data from another cluster. A fenced cluster adds no member.
func (n *Node) canAdd(ctx context.Context, v *cluster.View, m cluster.Member, addr raft.ServerAddress) bool {
	if !n.isTooOld(v, m) {
		return n.sharesHistory(ctx, m.ID, addr) && !n.isFenced(ctx, n.epoch())
	}
	if !n.loggedTooOld[m.ID] {
		n.loggedTooOld[m.ID] = true
		n.opt.Logger.Error("node cannot join because its version is too old; upgrade it to the version that the other nodes run",
			"id", m.ID, "addr", m.Addr, "version", m.Meta.Version)
	}
	return false
}

// dismissTimeout is how long a member that was never added to the Raft group, for example because
// it had foreign data, may be down before it is removed from the membership.
const dismissTimeout = 2 * time.Minute

// dismissAbandoned removes delisted addresses that the Raft group does not use, such as the former
// address of a pod. It also removes members that joined dynamically, are not in the Raft group, and
// have been down for dismissTimeout. Members from the configured list are retained.
func (n *Node) dismissAbandoned(v *cluster.View, byID map[raft.ServerID]raft.Server, byAddr map[raft.ServerAddress]raft.Server) {
	absent := map[string]time.Time{} // the next n.downSince
	for _, m := range v.Members {
		since, wasDown := n.downSince[m.Addr]
		switch {
		case n.isDelisted(m) && byAddr[raft.ServerAddress(m.PeerAddr())].ID == "":
			n.opt.Members.Retire(m.Addr)
		case byID[raft.ServerID(m.ID)].ID != "" || m.State != cluster.Down: // The member is in the Raft group, or is not down.
		case !wasDown:
			absent[m.Addr] = time.Now()
		case time.Since(since) < dismissTimeout:
			absent[m.Addr] = since
		case n.opt.Members.Dismiss(m.Addr):
			n.opt.Logger.Warn("removed unreachable node that never finished joining the cluster", "id", m.ID, "addr", m.Addr)
		}
	}
	n.downSince = absent
}

// shouldRemove reports whether s should leave the Raft group, and why. Either it was removed from
// the cluster, or its address now belongs to a different node ID, as happens after a node loses its
// data.
func (n *Node) shouldRemove(v *cluster.View, s raft.Server) (gone bool, reason string) {
	if string(s.ID) == n.ID() {
		return false, ""
	}
	member, err := peer.MemberOf(string(s.Address))
	if err != nil {
		return false, ""
	}
	if v.Left(string(s.ID), member) {
		return true, "removed from the cluster"
	}
	if _, elsewhere := v.ByID(string(s.ID)); elsewhere {
		return false, ""
	}
	if m, ok := v.Member(member); ok && m.State <= cluster.Up && m.ID != "" && m.ID != string(s.ID) {
		return true, "another node now uses its address"
	}
	return false, ""
}

// Errors of administrative operations.
var (
	// ErrNoServer means that no server in the Raft group has the given address.
	ErrNoServer       = errors.New("node not found in the Raft group")
	errUnknownAdminOp = errors.New("unknown Raft operation")
)

// adminRequest is an administrative operation that the leader executes.
type adminRequest struct {
	Op   string `json:"op"`
	Addr string `json:"addr,omitempty"`
}

const (
	adminTransferLeadership = "transfer"
	adminRemoveServer       = "remove"
)

// TransferLeadership transfers leadership to the server with the peer address addr. If addr is
// empty, the most up-to-date server is chosen.
func (n *Node) TransferLeadership(ctx context.Context, addr string) error {
	return n.runOnLeader(ctx, adminRequest{Op: adminTransferLeadership, Addr: addr})
}

// RemoveServer removes the server with the peer address addr from the Raft group. The leader adds
// the server again if it is still a cluster member, so a permanent removal needs
// cluster.Membership.Remove.
func (n *Node) RemoveServer(ctx context.Context, addr string) error {
	return n.runOnLeader(ctx, adminRequest{Op: adminRemoveServer, Addr: addr})
}

// TakeSnapshot creates a snapshot on this node immediately.
func (n *Node) TakeSnapshot(ctx context.Context) error {
	if err := n.waitStarted(ctx); err != nil {
		return err
	}
	if err := n.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("failed to create a Raft snapshot: %w", err)
	}
	return nil
}

// runOnLeader executes req locally if this node is the leader, and otherwise forwards it to the
// leader.
func (n *Node) runOnLeader(ctx context.Context, req adminRequest) error {
	if err := n.waitStarted(ctx); err != nil {
		return err
	}
	if n.raft.State() == raft.Leader {
		_, err := awaitRaft(ctx, n, func() (bool, error) { return true, n.executeAdmin(req) })
		return err
	}
	_, addr := n.currentLeader()
	if addr == "" {
		return ErrNoLeader
	}
	_, err := peer.Call[adminRequest, bool](ctx, n.opt.Peer, addr, rpcAdmin, req)
	return err
}

func (n *Node) handleAdmin(_ context.Context, req adminRequest) (bool, error) {
	if !n.isLeader() {
		return false, peer.Errorf(codeNotLeader, "not the leader")
	}
	if err := n.executeAdmin(req); err != nil {
		return false, peer.Errorf(codeOutcomeUnknown, "%v", err)
	}
	return true, nil
}

func (n *Node) executeAdmin(req adminRequest) error {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return err
	}
	var s raft.Server
	for _, x := range f.Configuration().Servers {
		if string(x.Address) == req.Addr {
			s = x
		}
	}
	if s.ID == "" && req.Addr != "" {
		return ErrNoServer
	}
	switch {
	case req.Op == adminTransferLeadership && req.Addr == "":
		return n.submit(n.raft.LeadershipTransfer)
	case req.Op == adminTransferLeadership && string(s.ID) == n.ID():
		return nil
	case req.Op == adminTransferLeadership:
		return n.submit(func() raft.Future { return n.raft.LeadershipTransferToServer(s.ID, s.Address) })
	case req.Op == adminRemoveServer && req.Addr != "":
		return n.submit(func() raft.Future { return n.raft.RemoveServer(s.ID, f.Index(), configChangeTimeout) })
	default:
		return errUnknownAdminOp
	}
}
