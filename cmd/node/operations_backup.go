package node

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/backup"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/timemachine"
	"github.com/pharos-registry/pharos/service/transfer"
)

func backupStore(set *settings.Settings) (backup.Store, error) {
	rule, err := egress.New(set.Outbound.Allow, set.Outbound.Deny)
	if err != nil {
		return nil, err
	}
	return backup.NewStore(cmp.Or(set.Backup.Target, filepath.Join(set.Data.Dir, "backups")), backup.S3Options(set.Backup.S3), rule)
}

// buildRecovery builds backups, point-in-time restore, and data transfer between servers.
func (n *Node) buildRecovery() error {
	store, err := backupStore(&n.env.set)
	if err != nil {
		return err
	}
	_, local := store.(backup.Directory)
	n.operations.backups = backup.New(backup.Options{
		Embedded: n.store.db, Rows: n.store.rows, Keys: n.store.keys, Current: n.cluster.current, Store: store, Temp: filepath.Join(n.env.set.Data.Dir, tempDir),
		Interval: (n.env.set.Backup.Interval + time.Second - 1).Truncate(time.Second), Keep: n.env.set.Backup.Keep,
		Schedules: func() bool { return n.cluster.ready() == nil && (local || n.cluster.leads()) },
		Node:      n.cluster.ops.Address(), Version: n.env.version, Log: n.env.log, Identity: n.store.identifyStores,
	})
	n.env.loops, n.env.closers = append(n.env.loops, n.operations.backups.Run), append(n.env.closers, n.operations.backups.Close)
	observeBackups(n.env.reg, n.operations.backups.Schedule)
	n.operations.machine = timemachine.New(timemachine.Options{
		Backups: n.operations.backups, Config: n.config.config, Records: &n.store.records, Embedded: n.store.db, Rows: n.store.rows, WriteEmbedded: n.store.writer(n.store.db), WriteRows: n.store.writer(n.store.rows),
		Rollouts: n.governance.plans, Current: n.cluster.current, Configs: n.env.set.Server.HasConfig(), Naming: n.env.set.Server.HasNaming(),
		RetentionDays: n.env.set.Config.RetentionDays, HistoryKeep: n.env.set.Config.HistoryVersions,
	})
	n.operations.transfer = &transfer.Server{
		Rows: transfer.Rows{DB: n.store.rows}, Write: n.store.writer(n.store.rows), Current: n.store.confirm(n.store.rows),
		Config: n.operations.on.config, Naming: n.operations.on.naming, Spaces: n.operations.spaces, Auth: n.auth.auth, Gate: n.config.admit, Identity: n.store.identifyGenerations,
		Records: &n.store.records, CurrentRecords: n.store.confirm(n.store.db),
	}
	return nil
}

func observeBackups(reg *prometheus.Registry, now func() backup.Schedule) {
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	reg.MustRegister(
		gauge("pharos_backup_interval_seconds", "Interval between scheduled backups, or 0 if backups are not scheduled.", func() int64 { return now().Interval }),
		gauge("pharos_backup_last_success_timestamp_seconds", "Unix time of the last scheduled backup known to this node, or 0 if there is no backup.",
			func() int64 { return max(now().Last.Created.Unix(), 0) }),
		gauge("pharos_backup_last_size_bytes", "Size of the last scheduled backup.", func() int64 { return now().Last.Size }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "pharos_backup_failures_total", Help: "Total failed attempts to create a scheduled backup."},
			func() float64 { return float64(now().Failures) }),
	)
}
