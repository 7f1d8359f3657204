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
)

func backupStore(set *settings.Settings) (backup.Store, error) {
	rule, err := egress.New(set.Outbound.Allow, set.Outbound.Deny)
	if err != nil {
		return nil, err
	}
	return backup.NewStore(cmp.Or(set.Backup.Target, filepath.Join(set.Data.Dir, "backups")), backup.S3Options(set.Backup.S3), rule)
}

// openBackups builds the backups and their schedule.
func (n *operationsPart) openBackups() error {
	store, err := backupStore(&n.set)
	if err != nil {
		return err
	}
	_, local := store.(backup.Directory)
	n.backups = backup.New(backup.Options{
		Embedded: n.db, Rows: n.rows, Keys: n.keys, Current: n.current, Store: store, Temp: filepath.Join(n.set.Data.Dir, tempDir),
		Interval: (n.set.Backup.Interval + time.Second - 1).Truncate(time.Second), Keep: n.set.Backup.Keep,
		Schedules: func() bool { return n.ready() == nil && (local || n.leads()) },
		Node:      n.ops.Address(), Version: n.version, Log: n.log, Identity: n.identifyStores,
	})
	n.loops, n.closers = append(n.loops, n.backups.Run), append(n.closers, n.backups.Close)
	observeBackups(n.reg, n.backups.Schedule)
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

func (n *operationsPart) openTimeMachine() {
	n.machine = timemachine.New(timemachine.Options{
		Backups: n.backups, Config: n.config, Records: &n.records, Embedded: n.db, Rows: n.rows, WriteEmbedded: n.writer(n.db), WriteRows: n.writer(n.rows),
		Rollouts: n.plans, Current: n.current, Configs: n.set.Server.HasConfig(), Naming: n.set.Server.HasNaming(),
		RetentionDays: n.set.Config.RetentionDays, HistoryKeep: n.set.Config.HistoryVersions,
	})
}
