package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/service/doctor"
)

// registerMetrics exports the results of local checks as metrics for Prometheus alerts.
func (p *vitals) observe() {
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) {
		p.env.reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, value))
	}
	gauge("pharos_ready", "Whether this node is able to serve clients (1) or not (0). A drain does not change this value.", nil, func() float64 { return truth(p.cluster.ready() == nil) })
	gauge("pharos_drained", "Whether this node is drained (1) or not (0).", nil, func() float64 { return truth(p.cluster.drained.Load()) })
	gauge("pharos_connections_used_ratio", "Open client connections on all ports, as a fraction of the connection limit.", nil, func() float64 {
		return float64(p.deps.budget.Open()) / float64(connections(p.env.set.Limits))
	})
	if _, known := doctor.FreeBytes(p.env.set.Data.Dir); known {
		gauge("pharos_data_free_bytes", "Free disk space for the data directory. Not available on Windows.", nil, func() float64 {
			free, _ := doctor.FreeBytes(p.env.set.Data.Dir)
			return float64(free)
		})
	}
	gauge("pharos_databases_down", "Number of external database servers that failed their last probe. Always 0 with embedded storage.", nil, func() (down float64) {
		if p.storage.rows != p.storage.db {
			for _, s := range p.storage.rows.Health(context.Background()) {
				down += truth(s.Down != nil)
			}
		}
		return down
	})
	for i, c := range p.certificates() {
		gauge("pharos_certificate_expiry_timestamp_seconds", "Unix time at which the TLS certificate expires, by use: clients or peers (other nodes).", prometheus.Labels{"use": c.Use},
			func() float64 { return float64(p.certificates()[i].Served.NotAfter.Unix()) })
	}
}
