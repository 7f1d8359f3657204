package node

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/service/agreement"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// Kinds of data that the consistency check compares.
const (
	kindConfig = "config"
	kindNaming = "naming"
)

// minPullInterval is the minimum time between full instance loads from one member. A full load
// repairs differences that Distro's anti-entropy did not.
const pullEvery = time.Minute

// consistencyChecker compares this node's configs and instances with those of other nodes, and
// repairs differences.
type agreementPart struct {
	env     *env
	cluster *clusterPart
	deps    agreementDeps

	agreement *agreement.Auditor
}

type agreementDeps struct {
	config *config.Service
	naming *naming.Service
	syncer *distro.Syncer
}

// newConsistencyCheck registers the check's loop and metrics. It returns nil on a standalone server.
func newConsistencyCheck(e *env, c *clusterPart, deps agreementDeps) *agreement.Auditor {
	if c.peer == nil {
		return nil
	}
	n := &agreementPart{env: e, cluster: c, deps: deps}
	configs := &agreement.Kept{}
	n.deps.config.Cache().FollowDigests(func(k config.Key, was, now uint64) { configs.Change(config.GroupKey(k), was, now) })
	n.agreement = agreement.New(agreement.Options{
		Peer: n.cluster.peer, Members: n.cluster.members, Log: n.env.log,
		Ready: func() bool { return n.cluster.notReady.Load() == nil },
		Sources: []agreement.Source{
			{
				Kind: kindConfig,
				Each: func(yield func(string, uint64) bool) {
					n.deps.config.Cache().Digests(func(k config.Key, d uint64) bool { return yield(config.GroupKey(k), d) })
				},
				Kept:   configs,
				Repair: n.repairConfigs,
			},
			{
				Kind: kindNaming,
				Each: func(yield func(string, uint64) bool) {
					n.deps.naming.Digests(func(k naming.Key, d uint64) bool {
						return d == 0 || yield(k.Namespace+"@@"+k.Group+"@@"+k.Service, d)
					})
				},
				Off:    func() bool { return !n.deps.naming.Switches().Distro },
				Repair: n.repairNaming(),
			},
		},
	})
	n.env.loops = append(n.env.loops, n.agreement.Run)
	n.observeAgreement()
	return n.agreement
}

// repairConfigs reloads the given configs, which differ from another node's, from the main database
// into the cache.
func (n *agreementPart) repairConfigs(ctx context.Context, _ string, keys []string) (int, error) {
	all := make([]config.Key, 0, len(keys))
	for _, s := range keys {
		if k, ok := config.ParseGroupKey(s); ok {
			all = append(all, k)
		}
	}
	return n.deps.config.Compare(ctx, all)
}

// newNamingRepair returns a rate-limited function that loads all ephemeral instances from a member
// whose data differs. Persistent instances need no repair, because Raft replicates them.
func (n *agreementPart) repairNaming() func(context.Context, string, []string) (int, error) {
	var mu sync.Mutex // guards last
	last := map[string]time.Time{}
	return func(ctx context.Context, addr string, _ []string) (int, error) {
		mu.Lock()
		now := time.Now()
		soon := now.Sub(last[addr]) < pullEvery
		if !soon {
			last[addr] = now
		}
		mu.Unlock()
		if soon {
			return 0, nil
		}
		return n.deps.syncer.Pull(ctx, addr)
	}
}

// registerMetrics registers the metrics of the consistency check.
func (n *agreementPart) observeAgreement() {
	for _, kind := range []string{kindConfig, kindNaming} {
		labels := prometheus.Labels{"kind": kind}
		gauge := func(name, help string, value func(agreement.Report) float64) {
			n.env.reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels},
				func() float64 { return value(n.agreement.Report()) }))
		}
		gauge("pharos_divergence", "Number of configs (kind config) or services (kind naming) that differed from another node in at least two comparisons.", func(r agreement.Report) float64 {
			keys := map[string]bool{}
			for i := range r.Differences {
				if r.Differences[i].Kind == kind {
					keys[r.Differences[i].Key] = true
				}
			}
			return float64(len(keys))
		})
		gauge("pharos_divergence_seconds", "Age of the oldest unresolved difference between this node and another node.", func(r agreement.Report) float64 {
			var oldest time.Duration
			for i := range r.Differences {
				if d := &r.Differences[i]; d.Kind == kind {
					oldest = max(oldest, time.Since(d.Since))
				}
			}
			return oldest.Seconds()
		})
		n.env.reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "pharos_divergence_repairs_total", Help: "Total items that this node reloaded because they differed from another node.", ConstLabels: labels,
		}, func() float64 { return float64(n.agreement.Report().Repairs[kind]) }))
	}
	n.env.reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "pharos_divergence_looks_total", Help: "Total rounds in which this node compared its data with the other nodes.",
	}, func() float64 { return float64(n.agreement.Report().Rounds) }))
}
