package node

import (
	"context"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// registerMetrics exports the results of local checks as metrics for Prometheus alerts.
func (f *nodeFacts) registerMetrics() {
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) {
		f.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, value))
	}
	gauge("pharos_ready", "Whether this node is able to serve clients (1) or not (0). A drain does not change this value.", nil, func() float64 {
		return boolToFloat(f.cluster.readiness.Check(readiness.NotReady|readiness.NoConfigs) == nil && !f.cluster.readiness.IsEvacuating())
	})
	gauge("pharos_drained", "Whether this node is drained (1) or not (0).", nil, func() float64 { return boolToFloat(f.cluster.readiness.IsDrained()) })
	gauge("pharos_connections_used_ratio", "Open client connections on all ports, as a fraction of the connection limit.", nil, func() float64 {
		return float64(f.connBudget.Open()) / float64(maxConnections(f.env.settings.Limits))
	})
	if _, known := doctor.FreeBytes(f.env.settings.Data.Dir); known {
		var stats stall.Queue
		var last atomic.Uint64
		gauge("pharos_data_free_bytes", "Free disk space for the data directory. Not available on Windows.", nil, func() float64 {
			stats.Do(statTimeout, func() {
				free, _ := doctor.FreeBytes(f.env.settings.Data.Dir)
				last.Store(free)
			})
			return float64(last.Load())
		})
	}
	gauge("pharos_databases_down", "Number of external database servers that failed their last probe. Always 0 with embedded storage.", nil, func() (down float64) {
		if f.storage.mainDB != f.storage.embeddedDB {
			for _, s := range f.storage.mainDB.Health(context.Background()) {
				down += boolToFloat(s.Down != nil)
			}
		}
		return down
	})
	for i, c := range f.certificates() {
		gauge("pharos_certificate_expiry_timestamp_seconds", "Unix time at which the TLS certificate expires, by use: clients or peers (other nodes).", prometheus.Labels{"use": c.Use},
			func() float64 { return float64(f.certificates()[i].Served.NotAfter.Unix()) })
	}
}
