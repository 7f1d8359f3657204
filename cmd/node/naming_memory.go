package node

import (
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
)

// checkpointFile is the checkpoint of ephemeral instances in the data directory.
const memoryFile = "instances.bin"

// openCheckpoint opens the checkpoint that preserves ephemeral instances across restarts. A
// standalone server loads it immediately, and a cluster node loads it through Distro.
func (n *namingPart) openMemory(restarted bool) {
	n.memory = n.naming.Remember(filepath.Join(n.env.set.Data.Dir, memoryFile), restarted)
	n.env.closers = append(n.env.closers, n.memory.Close)
	if n.cluster.peer == nil {
		n.memory.Recall()
		n.env.loops = append(n.env.loops, n.memory.Run)
	}
	n.env.reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "pharos_instances_file_bytes", Help: "Size of the file that preserves ephemeral instances across restarts.",
		}, func() float64 { return float64(n.memory.Size()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "pharos_instances_file_errors_total", Help: "Total failed writes to the file that preserves ephemeral instances across restarts.",
		}, func() float64 { return float64(n.memory.Errors()) }),
	)
}
