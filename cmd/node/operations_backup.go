package node

import (
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/operations/backup"
	"github.com/pharos-registry/pharos/service/operations/restore"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// buildRecovery builds backups, point-in-time restore, and the server side of data migration.
func (n *Node) buildRecovery() {
	store := n.env.inputs.backups
	_, local := store.(backup.Directory)
	var otherNodes *peers.Nodes
	if n.cluster.peer != nil {
		otherNodes = n.cluster.allNodes
	}
	interval := (n.env.settings.Backup.Interval + time.Second - 1).Truncate(time.Second) // rounded up to whole seconds
	n.operations.backups = backup.New(backup.Options{
		Embedded: n.store.Embedded, Rows: n.store.Main, Keys: n.store.keys,
		Store: store, Peers: otherNodes,
		Temp:     filepath.Join(n.env.settings.Data.Dir, datadir.Temp),
		Interval: interval, Keep: n.env.settings.Backup.Keep,
		// Every ready node runs the schedule for a backup directory. For any other store, only the leader does.
		Schedules: func() bool {
			return n.cluster.readiness.Check(readiness.NotReady) == nil && (local || n.cluster.isLeader())
		},
		Node: n.cluster.ops.Address(), Version: n.env.version, Log: n.env.log, Identity: n.store.GenerationIDs,
	})
	n.env.loops = append(n.env.loops, n.operations.backups.Run)
	n.env.closers = append(n.env.closers, n.operations.backups.Close)
	registerBackupMetrics(n.env.metrics, n.operations.backups.Schedule)
	n.operations.restores = restore.New(restore.Options{
		Backups: n.operations.backups, Config: n.config.service, Records: &n.store.records,
		Embedded: n.store.Embedded, Rows: n.store.Main,
		Rollouts: n.governance.rollouts,
		Configs:  n.env.settings.Server.HasConfig(), Naming: n.env.settings.Server.HasNaming(),
		RetentionDays: n.env.settings.Config.RetentionDays, HistoryKeep: n.env.settings.Config.HistoryVersions,
	})
	n.operations.migration = &transfer.Server{
		Store: n.store.Main, Embedded: n.store.Embedded, Records: &n.store.records,
		Config: n.operations.enabled.config, Naming: n.operations.enabled.naming, Spaces: n.operations.namespaces,
		Auth: n.auth.service, Gate: n.config.directWrites.Admit, Identity: n.store.GenerationIDs,
	}
}

func registerBackupMetrics(reg *prometheus.Registry, schedule func() backup.Schedule) {
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	reg.MustRegister(
		gauge("pharos_backup_interval_seconds", "Interval between scheduled backups, or 0 if backups are not scheduled.", func() int64 { return schedule().Interval }),
		gauge("pharos_backup_last_success_timestamp_seconds", "Unix time of the last scheduled backup known to this node, or 0 if there is no backup.",
			func() int64 { return max(schedule().Last.Created.Unix(), 0) }),
		gauge("pharos_backup_last_size_bytes", "Size of the last scheduled backup.", func() int64 { return schedule().Last.Size }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "pharos_backup_failures_total", Help: "Total failed attempts to create a scheduled backup.",
		},
			func() float64 { return float64(schedule().Failures) }),
	)
}
