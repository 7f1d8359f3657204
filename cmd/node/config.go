package node

import (
	"context"
	"net"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

// openConfig builds the configuration centre from the database, and the lot where its
// long polls wait.
func (n *Node) openConfig() (err error) {
	set := n.set.Config
	if err = openGate(context.Background(), n); err != nil {
		return err
	}
	n.config = config.New(config.Options{
		DB: n.rows, Write: n.writer(n.rows), Log: n.log, Leads: n.leads, Current: n.confirm(n.rows), Shared: n.rows != n.db,
		Cache: set.Cache, MaxContent: set.MaxContent, MaxGray: set.GrayVersions, Gate: n.admit,
		Quotas: persistence.Quotas{
			Cluster: int64(set.ClusterQuota), Group: int64(set.GroupQuota), Tenant: int64(set.TenantQuota), Percent: int64(set.ExpansionPercent),
		},
		CountUsage: set.ManageCapacity, CheckQuotas: set.CapacityLimitCheck, Recount: set.CorrectUsage,
		MaxSize: int64(set.MaxSize), MaxAggrCount: int64(set.MaxAggrCount), MaxAggrSize: int64(set.MaxAggrSize),
		RetentionDays: set.RetentionDays, HistoryKeep: set.HistoryVersions,
		SearchQueue: set.SearchQueue, SearchThreads: set.SearchThreads, SearchWait: set.SearchWait,
		Identity: n.identifyRows, Pruning: n.recordRetention,
	})
	if n.rows != n.db || n.raft == nil { // else see follow
		n.rows.ObserveRestore(n.config.Reload) // as after a MySQL was unavailable
	}
	if err = n.config.Load(context.Background()); err != nil {
		return err
	}
	keys, err := Keys(set)
	if err != nil {
		return err
	}
	n.applier = config.NewApplier(n.config, config.Journal{DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Keys: keys})
	n.loops = append(n.loops, n.config.Run, n.applier.Run)
	if err = openDrafts(context.Background(), n, keys); err != nil {
		return err
	}
	n.lot, err = park.New(park.Options{
		Log: n.log, Max: set.MaxParked, Idle: n.set.Limits.IdleTimeout,
		Closed: func(c net.Conn) { n.config.Lags().Closed(c.RemoteAddr().String()) },
	})
	if err == nil {
		n.closers = append(n.closers, n.lot.Close)
	}
	return err
}
