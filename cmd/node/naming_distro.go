package node

import (
	"context"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// openDistro builds the replication of ephemeral instances and the middleware that forwards writes
// to their owners. It does nothing on a standalone server.
func (p *namingPart) openDistro() error {
	if p.cluster.peer == nil {
		return nil
	}
	var err error
	if p.syncer, err = distro.New(p.service.DistroOptions(distro.Options{
		Peer: p.cluster.peer, Members: p.cluster.members, Logger: p.env.log, Recall: p.checkpoint.Rejoin,
		Leases: &p.env.leases, Hold: p.env.settings.Naming.ClientExpired,
	})); err != nil {
		return err
	}
	p.cluster.readiness.WatchInstances(p.syncer.Ready)
	p.forwarder = middleware.NewDistro(middleware.DistroOptions{
		Members: p.cluster.members, Peer: p.cluster.peer, Clock: p.syncer.Clock(), Reg: p.env.metrics, Skipped: p.env.leases.WasPaused,
		On:      func() bool { return p.service.Switches().Distro },
		Leaving: p.cluster.readiness.IsStopping,
	})
	instances := p.cluster.writes.Add(barrier.Replication{Flush: func(ctx context.Context) { p.syncer.Flush(ctx) }})
	p.service.ServePeers(p.cluster.allNodes)
	p.service.Replicate(naming.Spread{
		Syncer: p.syncer, Ring: distro.NewRing(p.cluster.members), Members: p.cluster.members,
		Peer: p.cluster.peer, Outdated: p.forwarder.Outdated, OnChange: instances.Record,
		Ready:     p.cluster.readiness.ServesDiscovery,
		Reachable: func() bool { return p.cluster.readiness.Check(readiness.FailsProbe) == nil },
	})
	loaded := make(chan struct{})
	p.env.clusterLoops = append(p.env.clusterLoops, p.syncer.Run, func(ctx context.Context) error {
		err := p.cluster.awaitJoin(ctx)
		if err == nil {
			err = p.syncer.WarmUp(ctx)
		}
		if err == nil { // an error means that the node is shutting down
			close(loaded)
		}
		return nil
	})
	p.env.loops = append(p.env.loops, func(ctx context.Context) error { // do not overwrite the checkpoint before the initial load
		select {
		case <-loaded:
			return p.checkpoint.Run(ctx)
		case <-ctx.Done():
			return nil
		}
	})
	p.env.warmUpHooks = append(p.env.warmUpHooks, func(ctx context.Context) error {
		select {
		case <-loaded:
		case <-ctx.Done():
		}
		return nil
	})
	p.env.handoverHooks = append(p.env.handoverHooks, p.syncer.Handover, p.service.HandOverSubscriptions)
	p.registerDistroMetrics()
	return nil
}

// registryStore returns the embedded store. In a cluster, its read barrier also waits for the ephemeral
// instances of all reachable nodes.
func (p *namingPart) registryStore() *store.Store {
	if p.cluster.raft == nil {
		return p.store.Embedded
	}
	return p.store.Embedded.WithBarrier(func(ctx context.Context) error {
		p.syncer.Current(ctx)
		return nil
	})
}

// ownerAddress returns the address of the node that owns the client with the given Distro tag. On a
// standalone server, or if Distro is switched off, that is this node.
func (p *namingPart) ownerAddress(tag string) string {
	if p.cluster.members == nil || !p.service.Switches().Distro {
		return p.cluster.ops.Address()
	}
	return distro.Owner(p.cluster.members.View(), tag)
}

// registerDistroMetrics registers the metrics for Distro replication.
func (p *namingPart) registerDistroMetrics() {
	counter := func(name, help string, value func(distro.Stats) uint64) {
		p.env.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help},
			func() float64 { return float64(value(p.syncer.Stats())) }))
	}
	counter("pharos_distro_records_sent_total", "Total changed records sent to other nodes, counted once per destination.", func(s distro.Stats) uint64 { return s.Sent })
	counter("pharos_distro_records_received_total", "Total records received from other nodes and stored.", func(s distro.Stats) uint64 { return s.Received })
	counter("pharos_distro_records_refused_total", "Total received records that were discarded because the local copy was newer or deleted.", func(s distro.Stats) uint64 { return s.Refused })
	counter("pharos_distro_errors_total", "Total replication requests to other nodes that failed.", func(s distro.Stats) uint64 { return s.Errors })
	counter("pharos_distro_digests_total", "Total digest comparisons completed with other nodes.", func(s distro.Stats) uint64 { return s.Digests })
	counter("pharos_distro_mismatches_total", "Total record buckets that differed in digest comparisons.", func(s distro.Stats) uint64 { return s.Mismatches })
	counter("pharos_distro_repaired_total", "Total records resent because they were missing or outdated on another node.", func(s distro.Stats) uint64 { return s.Repaired })
	counter("pharos_distro_adopted_total", "Total records owned by this node that it recovered from other nodes.", func(s distro.Stats) uint64 { return s.Adopted })
	p.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_distro_pending", Help: "Number of changed records that are waiting to be sent, counted once per destination.",
	}, func() float64 {
		sum := 0
		for _, pending := range p.syncer.Stats().Pending {
			sum += pending
		}
		return float64(sum)
	}))
	p.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_distro_lag_seconds", Help: "Age of the oldest change that is waiting to be sent to another node.",
	}, func() float64 { return p.syncer.Stats().Lag.Seconds() }))
	p.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_distro_tombstones", Help: "Number of deletion markers retained for nodes that missed the deletion.",
	}, func() float64 { return float64(p.syncer.Stats().Tombs) }))
}

// nodeState returns this node's Raft and Distro status.
func (p *namingPart) nodeState() nodes.State {
	var s nodes.State
	if p.cluster.raft != nil {
		s.Raft = toRaftState(p.cluster.raft.Stats())
	}
	if p.syncer != nil {
		d := p.syncer.Stats()
		s.Distro = &nodes.Distro{
			Ready: d.Ready, Sent: d.Sent, Received: d.Received, Errors: d.Errors,
			Mismatches: d.Mismatches, Repaired: d.Repaired, Peers: []nodes.Queue{},
		}
		for _, addr := range slices.Sorted(maps.Keys(d.Pending)) {
			s.Distro.Peers = append(s.Distro.Peers, nodes.Queue{Address: addr, Queue: d.Pending[addr]})
		}
	}
	return s
}

// toRaftState converts Raft statistics for the API. Raft's internal entries count as applied, so a
// node that has processed every committed entry shows no lag.
func toRaftState(r raftlog.Stats) *nodes.Raft {
	s := &nodes.Raft{
		Role: r.Role(), Term: r.Term, Commit: r.Commit, Applied: r.Handled, Last: r.Last,
		Snapshot: r.Snapshot, Contact: r.LastContact.Milliseconds(),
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

// AfterLoad calls fn once this node has loaded the ephemeral instances. A standalone server already
// has them, and calls fn immediately. Call AfterLoad before Run.
func (n *Node) AfterLoad(fn func()) {
	if n.naming.syncer == nil {
		fn()
		return
	}
	n.env.loops = append(n.env.loops, func(ctx context.Context) error {
		if n.naming.syncer.WaitReady(ctx) {
			fn()
		}
		<-ctx.Done()
		return nil
	})
}
