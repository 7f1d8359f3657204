package node

import (
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
)

// checkpointFile is the checkpoint of ephemeral instances in the data directory.
const memoryFile = "instances.bin"

// openCheckpoint opens the checkpoint that preserves ephemeral instances across restarts. A
// standalone server loads it immediately, and a cluster node loads it through Distro.
func (n *namingPart) openMemory() {
	n.memory = n.naming.Remember(filepath.Join(n.set.Data.Dir, memoryFile), n.used)
	n.closers = append(n.closers, n.memory.Close)
	if n.peer == nil {
		n.memory.Recall()
		n.loops = append(n.loops, n.memory.Run)
	}
	n.reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "pharos_instances_file_bytes", Help: "Size of the file that preserves ephemeral instances across restarts.",
		}, func() float64 { return float64(n.memory.Size()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "pharos_instances_file_errors_total", Help: "Total failed writes to the file that preserves ephemeral instances across restarts.",
		}, func() float64 { return float64(n.memory.Errors()) }),
	)
}
