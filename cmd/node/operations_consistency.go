package node

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/agreement"
)

// Kinds of data that the consistency check compares.
const (
	kindConfig = "config"
	kindNaming = "naming"
)

// minPullInterval is the minimum time between full instance loads from one member. A full load
// repairs differences that Distro's anti-entropy did not.
const minPullInterval = time.Minute

// consistencyChecker compares this node's configs and instances with those of other nodes, and
// repairs differences.
type consistencyChecker struct {
	env     *env
	cluster *clusterPart
	deps    consistencyDeps

	auditor *agreement.Auditor
}

type consistencyDeps struct {
	config *config.Service
	naming *naming.Service
	syncer *distro.Syncer
}

// newConsistencyCheck returns the auditor that compares this node's data with the other nodes, and
// registers its loop and metrics. It returns nil on a standalone server.
func newConsistencyCheck(e *env, c *clusterPart, deps consistencyDeps) *agreement.Auditor {
	if c.peer == nil {
		return nil
	}
	checker := &consistencyChecker{env: e, cluster: c, deps: deps}
	configs := &agreement.Kept{}
	checker.deps.config.Cache().FollowDigests(func(k config.Key, previous, now uint64) { configs.Change(config.GroupKey(k), previous, now) })
	checker.auditor = agreement.New(agreement.Options{
		Peer: checker.cluster.peer, Members: checker.cluster.members, Log: checker.env.log,
		Ready: func() bool { return c.starting.Load() == nil && !c.stopping.Load() },
		Sources: []agreement.Source{
			{
				Kind: kindConfig,
				Each: func(yield func(string, uint64) bool) {
					checker.deps.config.Cache().Digests(func(k config.Key, d uint64) bool { return yield(config.GroupKey(k), d) })
				},
				Kept:   configs,
				Repair: checker.repairConfigs,
			},
			{
				Kind: kindNaming,
				Each: func(yield func(string, uint64) bool) {
					checker.deps.naming.Digests(func(k naming.Key, d uint64) bool {
						return d == 0 || yield(k.Namespace+"@@"+k.Group+"@@"+k.Service, d)
					})
				},
				Off:     func() bool { return !checker.deps.naming.Switches().Distro },
				Changed: checker.deps.naming.DigestsChanged,
				Repair:  checker.newNamingRepair(),
			},
		},
	})
	checker.env.loops = append(checker.env.loops, checker.auditor.Run)
	checker.registerMetrics()
	c.checkDiverged = func() error { return checker.auditor.Odd(time.Now()) }
	return checker.auditor
}

// repairConfigs reloads the given configs, which differ from another node's, from the main database
// into the cache.
func (c *consistencyChecker) repairConfigs(ctx context.Context, _ string, keys []string) (int, error) {
	all := make([]config.Key, 0, len(keys))
	for _, s := range keys {
		if k, ok := config.ParseGroupKey(s); ok {
			all = append(all, k)
		}
	}
	return c.deps.config.Compare(ctx, all)
}

// newNamingRepair returns a rate-limited function that loads all ephemeral instances from a member
// whose data differs. Persistent instances need no repair, because Raft replicates them.
func (c *consistencyChecker) newNamingRepair() func(context.Context, string, []string) (int, error) {
	var mu sync.Mutex // guards lastPull
	lastPull := map[string]time.Time{}
	return func(ctx context.Context, addr string, _ []string) (int, error) {
		mu.Lock()
		now := time.Now()
		throttled := now.Sub(lastPull[addr]) < minPullInterval
		if !throttled {
			lastPull[addr] = now
		}
		mu.Unlock()
		if throttled {
			return 0, nil
		}
		return c.deps.syncer.Pull(ctx, addr)
	}
}

// registerMetrics registers the metrics of the consistency check.
func (c *consistencyChecker) registerMetrics() {
	for _, kind := range []string{kindConfig, kindNaming} {
		labels := prometheus.Labels{"kind": kind}
		gauge := func(name, help string, value func(agreement.Report) float64) {
			c.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels},
				func() float64 { return value(c.auditor.Report()) }))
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
		c.env.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name:        "pharos_divergence_repairs_total",
			Help:        "Total items that this node reloaded because they differed from another node.",
			ConstLabels: labels,
		}, func() float64 { return float64(c.auditor.Report().Repairs[kind]) }))
	}
	c.env.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "pharos_divergence_looks_total", Help: "Total rounds in which this node compared its data with the other nodes.",
	}, func() float64 { return float64(c.auditor.Report().Rounds) }))
}
