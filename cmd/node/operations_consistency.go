package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/agreement"
)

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
	auditor := agreement.New(agreement.Options{
		Peer: c.peer, Members: c.members, Log: e.log,
		Ready:   func() bool { return !c.readiness.IsStarting() && !c.readiness.IsStopping() },
		Sources: []agreement.Source{agreement.ConfigSource(deps.config), agreement.NamingSource(deps.naming, deps.syncer)},
	})
	e.loops = append(e.loops, auditor.Run)
	registerConsistencyMetrics(e, auditor)
	c.readiness.WatchDivergence(func() error { return auditor.Odd(time.Now()) })
	return auditor
}

// registerConsistencyMetrics registers the metrics of the consistency check.
func registerConsistencyMetrics(e *env, auditor *agreement.Auditor) {
	for _, kind := range []string{agreement.KindConfig, agreement.KindNaming} {
		labels := prometheus.Labels{"kind": kind}
		gauge := func(name, help string, value func(agreement.Report) float64) {
			e.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels},
				func() float64 { return value(auditor.Report()) }))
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
		e.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name:        "pharos_divergence_repairs_total",
			Help:        "Total items that this node reloaded because they differed from another node.",
			ConstLabels: labels,
		}, func() float64 { return float64(auditor.Report().Repairs[kind]) }))
	}
	e.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "pharos_divergence_looks_total", Help: "Total rounds in which this node compared its data with the other nodes.",
	}, func() float64 { return float64(auditor.Report().Rounds) }))
}
