package node

import (
	"context"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/consistency/recovery"
)

// clusterExisted reports whether a cluster has run on the external database. A node with an empty
// disk may then have lost a checkpoint. r is nil on a standalone server.
func clusterExisted(ctx context.Context, r *recovery.Recovery) bool {
	ctx, cancel := context.WithTimeout(ctx, peering.LookupTimeout)
	defer cancel()
	return r != nil && r.ClusterExisted(ctx)
}

// openCheckpoint opens the checkpoint that preserves ephemeral instances across restarts. A
// standalone server loads it immediately, and a cluster node loads it through Distro.
func (p *namingPart) openCheckpoint(restarted bool) {
	p.checkpoint = p.service.Remember(filepath.Join(p.env.settings.Data.Dir, datadir.Checkpoint), restarted)
	p.env.closers = append(p.env.closers, p.checkpoint.Close)
	if p.cluster.peer == nil {
		p.checkpoint.Recall()
		p.env.loops = append(p.env.loops, p.checkpoint.Run)
	}
	p.env.metrics.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "pharos_instances_file_bytes", Help: "Size of the file that preserves ephemeral instances across restarts.",
		}, func() float64 { return float64(p.checkpoint.Size()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "pharos_instances_file_errors_total",
			Help: "Total failed writes to the file that preserves ephemeral instances across restarts.",
		}, func() float64 { return float64(p.checkpoint.Errors()) }),
	)
}
