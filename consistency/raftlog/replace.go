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
// server that had its name, which would otherwise count toward the quorum size forever.

const retireRetryDelay = 500 * time.Millisecond

// usesDNS reports whether the members are discovered by DNS. Their addresses then identify nothing.
func (n *Node) usesDNS() bool { return n.opt.Members.SourceName() == cluster.DNS{}.Name() }

// isDelisted reports whether m is down, and DNS or the address server no longer lists its address.
func (n *Node) isDelisted(m cluster.Member) bool {
	isDiscovered := n.usesDNS() || n.opt.Members.SourceName() == new(cluster.AddressServer).Name()
	return m.State == cluster.Down && isDiscovered && !n.opt.Members.Lists(m.Addr)
}

// distinctName returns the name of server s. It returns "" if s has no name, or if the servers and
// members all have the same name, as machines with a default host name do.
func distinctName(v *cluster.View, s raft.Server, all []raft.Server) string {
	name := cluster.NameOf(string(s.ID))
	differs := func(id string) bool { return cluster.NameOf(id) != "" && cluster.NameOf(id) != name }
	if slices.ContainsFunc(all, func(x raft.Server) bool { return differs(string(x.ID)) }) ||
		slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return differs(m.ID) }) ||
		!slices.ContainsFunc(all, func(x raft.Server) bool { return x.ID != s.ID && cluster.NameOf(string(x.ID)) == name }) {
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
	if m, ok := v.ByID(string(s.ID)); name == "" || (ok && m.State <= cluster.Up) || string(s.ID) == n.ID() {
		return false
	}
	return slices.ContainsFunc(v.Members, func(m cluster.Member) bool {
		// Without DNS, two established members with one name run on one machine.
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

// retireUnnamedPredecessor covers the upgrade of pods without volumes from 0.5.0 or earlier, where
// the voters have no names and the leader replaces none. A pod that has just joined with an empty
// disk retires one such voter that does not respond. If that voter returns, it is added again.
func (n *Node) retireUnnamedPredecessor(ctx context.Context, servers []raft.Server) error {
	if !n.startedEmpty || !n.usesDNS() || cluster.NameOf(n.ID()) == "" {
		return nil
	}
	for _, s := range servers {
		m, known := n.opt.Members.View().ByID(string(s.ID))
		if cluster.NameOf(string(s.ID)) != "" || s.Suffrage != raft.Voter || (known && isResponding(m)) {
			continue
		}
		if _, _, err := n.fetchProgress(ctx, s.Address); err != nil {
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
