package raftlog

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// A node that returns with an empty disk has a new ID, and may have a new address. It replaces the
// server that had its name, which would otherwise count toward the quorum size forever. The name, such as a
// pod's, is part of the node ID; see [cluster.NewID].

const retireRetryDelay = 500 * time.Millisecond

// usesDNS reports whether the members are discovered by DNS. Their addresses then identify nothing.
func (n *Node) usesDNS() bool { return n.opt.Members.SourceName() == cluster.DNS{}.Name() }

// isDelisted reports whether m is down, and DNS or the address server no longer lists its address.
func (n *Node) isDelisted(m cluster.Member) bool {
	isDiscovered := n.usesDNS() || n.opt.Members.SourceName() == new(cluster.AddressServer).Name()
	return m.State == cluster.Down && isDiscovered && !n.opt.Members.Lists(m.Addr)
}

// distinctName returns the name of server s. It returns "" if s has no name, or if names identify nothing:
// another server has the same name, and no server or member has a different name. That is the case on
// machines with a default host name.
func distinctName(v *cluster.View, s raft.Server, all []raft.Server) string {
	name := cluster.NameOf(string(s.ID))
	differs := func(id string) bool { return cluster.NameOf(id) != "" && cluster.NameOf(id) != name }
	namesVary := slices.ContainsFunc(all, func(x raft.Server) bool { return differs(string(x.ID)) }) ||
		slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return differs(m.ID) })
	sharesName := func(x raft.Server) bool { return x.ID != s.ID && cluster.NameOf(string(x.ID)) == name }
	if namesVary || !slices.ContainsFunc(all, sharesName) {
		return name
	}
	return ""
}

func isResponding(m cluster.Member) bool { return m.State <= cluster.Up && !m.Refresh.IsZero() }

func isVoter(servers []raft.Server, id string) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
}

// isReplaced reports whether server s has stopped responding and another node has its name.
func (n *Node) isReplaced(v *cluster.View, s raft.Server, all []raft.Server) bool {
	name := distinctName(v, s, all)
	member, known := v.ByID(string(s.ID))
	isReachable := known && member.State <= cluster.Up
	if name == "" || isReachable || string(s.ID) == n.ID() {
		return false
	}
	return slices.ContainsFunc(v.Members, func(m cluster.Member) bool {
		// Without DNS, the successor must be new to the Raft group. Two servers of the group that share a name
		// just run on the same machine.
		isNew := !slices.ContainsFunc(all, func(x raft.Server) bool { return string(x.ID) == m.ID })
		return isResponding(m) && cluster.NameOf(m.ID) == name && (isNew || n.usesDNS())
	})
}

// retire removes a replaced server from the Raft group, and then its address from the membership.
func (n *Node) retire(ctx context.Context, s raft.Server) error {
	n.opt.Logger.Info("removing node from Raft group", "id", string(s.ID), "addr", string(s.Address), "why", "a new node has replaced it")
	addr, err := peer.MemberOf(string(s.Address))
	if err != nil {
		return err
	}
	if slices.Contains(n.raft.GetConfiguration().Configuration().Servers, s) { // A failed attempt may have taken effect.
		if err := n.RemoveServer(ctx, string(s.Address)); err != nil {
			return err
		}
	}
	n.opt.Members.Retire(addr)
	return nil
}

// retireUnnamedPredecessor covers voters whose stored IDs predate names, which the leader never replaces.
// A pod that has just joined with an empty disk retires one such voter that does not respond. If that
// voter returns, it is added again.
func (n *Node) retireUnnamedPredecessor(ctx context.Context, servers []raft.Server) error {
	if !n.startedEmpty || !n.usesDNS() || cluster.NameOf(n.ID()) == "" {
		return nil
	}
	for _, s := range servers {
		m, known := n.opt.Members.View().ByID(string(s.ID))
		if cluster.NameOf(string(s.ID)) != "" || s.Suffrage != raft.Voter || (known && isResponding(m)) {
			continue
		}
		if _, err := n.fetchProgress(ctx, s.Address); err != nil {
			return n.retireWithRetries(ctx, s)
		}
	}
	return nil
}

// retireWithRetries retires the voter s despite an election, which this node's promotion can cause.
// No later reconciliation would remove s.
func (n *Node) retireWithRetries(ctx context.Context, s raft.Server) error {
	for {
		err := n.retire(ctx, s)
		if err == nil {
			return nil
		}
		sleep.For(ctx, retireRetryDelay)
		if ctx.Err() != nil {
			return err
		}
	}
}
