package node

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/nodes"
)

// openDistro builds the replication of ephemeral instances and the middleware that forwards writes
// to their owners. It does nothing on a standalone server.
func (n *namingPart) openDistro() error {
	if n.cluster.peer == nil {
		return nil
	}
	var err error
	if n.syncer, err = distro.New(distro.Options{
		Peer: n.cluster.peer, Members: n.cluster.members, Store: n.naming.Registry, Logger: n.env.log, Recall: n.memory.Rejoin,
		Hold: n.env.set.Naming.ClientExpired,
	}); err != nil {
		return err
	}
	n.distro = middleware.NewDistro(middleware.DistroOptions{
		Members: n.cluster.members, Peer: n.cluster.peer, Clock: n.syncer.Clock(), Reg: n.env.reg, Skipped: n.pulse.Skipped,
		On:      func() bool { return n.naming.Switches().Distro },
		Leaving: func() bool { return n.cluster.notReady.Load() == &errStopping },
	})
	n.naming.Replicate(naming.Spread{
		Syncer: n.syncer, Ring: distro.NewRing(n.cluster.members), Members: n.cluster.members, Peer: n.cluster.peer, Ready: n.namingReady(), Outdated: n.distro.Outdated,
	})
	warm := make(chan struct{})
	n.env.lasting = append(n.env.lasting, n.syncer.Run, func(ctx context.Context) error {
		err := n.cluster.joined(ctx)
		if err == nil {
			err = n.syncer.WarmUp(ctx)
		}
		if err == nil { // an error means that the node is shutting down
			close(warm)
		}
		return nil
	})
	n.env.loops = append(n.env.loops, func(ctx context.Context) error { // do not overwrite the checkpoint before the initial load
		select {
		case <-warm:
			return n.memory.Run(ctx)
		case <-ctx.Done():
			return nil
		}
	})
	n.env.warmUp = append(n.env.warmUp, func(ctx context.Context) error {
		select {
		case <-warm:
		case <-ctx.Done():
		}
		return nil
	})
	n.env.handover = append(n.env.handover, n.syncer.Handover)
	n.observeDistro()
	return nil
}

// newReadinessCheck returns a function that reports whether instances can be queried. That requires
// the initial load of ephemeral instances and some persistent data, even if it is stale. No leader
// is required, so discovery works without a quorum.
func (n *namingPart) namingReady() func() bool {
	var was atomic.Bool
	return func() bool {
		if n.cluster.reloading.Load() {
			return false
		}
		why := n.cluster.notReady.Load()
		if why == &errStopping || was.Load() {
			return why != &errStopping
		}
		if rows := why != &errCatchingUp || n.cluster.raft.Applied() > 0; !rows || !n.syncer.Ready() {
			return false
		}
		was.Store(true)
		return true
	}
}

// readBarrier returns a function that waits until this node has all acknowledged Raft writes and
// the ephemeral instances of all reachable nodes. It returns nil on a standalone server.
func (n *namingPart) confirmNaming() func(context.Context) error {
	if n.cluster.raft == nil {
		return nil
	}
	return func(ctx context.Context) error {
		n.syncer.Current(ctx)
		return n.cluster.current(ctx)
	}
}

// ownerAddress returns the address of the node that owns the client with the given Distro tag.
func (n *namingPart) owner(tag string) string {
	if n.cluster.members == nil || !n.naming.Switches().Distro {
		return n.cluster.ops.Address()
	}
	return distro.Owner(n.cluster.members.View(), tag)
}

// registerDistroMetrics registers the metrics for Distro replication.
func (n *namingPart) observeDistro() {
	counter := func(name, help string, value func(distro.Stats) uint64) {
		n.env.reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help},
			func() float64 { return float64(value(n.syncer.Stats())) }))
	}
	counter("pharos_distro_records_sent_total", "Total changed records sent to other nodes, counted once per destination.", func(s distro.Stats) uint64 { return s.Sent })
	counter("pharos_distro_records_received_total", "Total records received from other nodes and stored.", func(s distro.Stats) uint64 { return s.Received })
	counter("pharos_distro_records_refused_total", "Total received records that were discarded because the local copy was newer or deleted.", func(s distro.Stats) uint64 { return s.Refused })
	counter("pharos_distro_errors_total", "Total replication requests to other nodes that failed.", func(s distro.Stats) uint64 { return s.Errors })
	counter("pharos_distro_digests_total", "Total digest comparisons completed with other nodes.", func(s distro.Stats) uint64 { return s.Digests })
	counter("pharos_distro_mismatches_total", "Total record buckets that differed in digest comparisons.", func(s distro.Stats) uint64 { return s.Mismatches })
	counter("pharos_distro_repaired_total", "Total records resent because they were missing or outdated on another node.", func(s distro.Stats) uint64 { return s.Repaired })
	counter("pharos_distro_adopted_total", "Total records owned by this node that it recovered from other nodes.", func(s distro.Stats) uint64 { return s.Adopted })
	n.env.reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_distro_pending", Help: "Number of changed records that are waiting to be sent, counted once per destination.",
	}, func() float64 {
		sum := 0
		for _, p := range n.syncer.Stats().Pending {
			sum += p
		}
		return float64(sum)
	}))
	n.env.reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_distro_lag_seconds", Help: "Age of the oldest change that is waiting to be sent to another node.",
	}, func() float64 { return n.syncer.Stats().Lag.Seconds() }))
	n.env.reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_distro_tombstones", Help: "Number of deletion markers retained for nodes that missed the deletion.",
	}, func() float64 { return float64(n.syncer.Stats().Tombs) }))
}

// nodeState returns this node's Raft and Distro status.
func (n *namingPart) nodeState() nodes.State {
	var s nodes.State
	if n.cluster.raft != nil {
		s.Raft = raftState(n.cluster.raft.Stats())
	}
	if n.syncer != nil {
		d := n.syncer.Stats()
		s.Distro = &nodes.Distro{
			Ready: d.Ready, Sent: d.Sent, Received: d.Received, Errors: d.Errors, Mismatches: d.Mismatches, Repaired: d.Repaired, Peers: []nodes.Queue{},
		}
		for _, addr := range slices.Sorted(maps.Keys(d.Pending)) {
			s.Distro.Peers = append(s.Distro.Peers, nodes.Queue{Address: addr, Queue: d.Pending[addr]})
		}
	}
	return s
}

// toRaftState converts Raft statistics for the API. Raft's internal entries count as applied, so a
// node that has processed every committed entry shows no lag.
func raftState(r raftlog.Stats) *nodes.Raft {
	s := &nodes.Raft{
		Role: r.State, Term: r.Term, Commit: r.Commit, Applied: r.Handled, Last: r.Last, Snapshot: r.Snapshot, Contact: r.LastContact.Milliseconds(),
	}
	if member, err := peer.MemberOf(r.Leader); err == nil {
		s.Leader = member
	}
	if r.LastContact < 0 {
		s.Contact = -1
	}
	for _, x := range r.Servers {
		if x.Voter {
			s.Voters++
		}
	}
	if r.Failure != nil {
		s.Failure = "the node failed to apply a Raft log entry; see its server log"
	}
	return s
}
