package node

import (
	"cmp"
	"context"
	"net"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/review"
)

// configPart is the configuration centre, with its change sets and reviews.
type configPart struct {
	*base

	config     *config.Service
	listening  *listeners.Service
	applier    *config.Applier
	gate       *review.Gate
	tombstones *namespace.Tombstones
	drafts     *review.Service
	lot        *park.Lot // where long polls wait
}

func newConfig(ctx context.Context, b *base, places config.Places) (n *configPart, err error) {
	n = &configPart{base: b}
	if n.gate, err = review.NewGate(ctx, n.store(), n.rows != n.db); err != nil {
		return nil, err
	}
	if n.tombstones, err = namespace.OpenTombstones(ctx, namespace.TombstoneOptions{Store: n.store(), Rows: n.rows, Auth: n.auth}); err != nil {
		return nil, err
	}
	if err = n.loadConfigs(ctx, places); err != nil {
		return nil, err
	}
	n.listening = listeners.New(n.config, n.others, n.auth)
	n.applier = config.NewApplier(n.config, config.Journal{DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Keys: n.keys, Peers: n.others})
	if n.drafts, err = review.New(ctx, review.Options{Store: n.store(), Gate: n.gate, Configs: n.config, Listeners: n.listening, Keys: n.keys, Leads: n.leads, Elected: n.elected}); err != nil {
		return nil, err
	}
	n.loops = append(n.loops, n.config.Run, n.config.FollowPlaces, n.applier.Run, n.drafts.Run)
	n.openShared()
	n.lot, err = park.New(park.Options{
		Log: n.log, Max: n.set.Config.MaxParked, Idle: n.set.Limits.IdleTimeout,
		Closed: func(c net.Conn) { n.config.Lags().Closed(c.RemoteAddr().String()) },
	})
	if err == nil {
		n.closers = append(n.closers, n.lot.Close)
	}
	return n, err
}

func (n *configPart) loadConfigs(ctx context.Context, places config.Places) error {
	set := n.set.Config
	n.config = config.New(config.Options{
		DB: n.rows, Write: n.writer(n.rows), Log: n.log, Leads: n.leads, Elected: n.elected, Current: n.confirm(n.rows), Shared: n.rows != n.db,
		Cache: set.Cache, MaxContent: set.MaxContent, MaxGray: set.GrayVersions, Gate: n.admit, Places: places,
		Quotas: persistence.Quotas{
			Cluster: int64(set.ClusterQuota), Group: int64(set.GroupQuota), Tenant: int64(set.TenantQuota), Percent: int64(set.ExpansionPercent),
		},
		CountUsage: set.ManageCapacity, CheckQuotas: set.CapacityLimitCheck, Recount: set.CorrectUsage,
		MaxSize: int64(set.MaxSize), MaxAggrCount: int64(set.MaxAggrCount), MaxAggrSize: int64(set.MaxAggrSize),
		RetentionDays: set.RetentionDays, HistoryKeep: set.HistoryVersions,
		SearchQueue: set.SearchQueue, SearchThreads: set.SearchThreads, SearchWait: set.SearchWait,
		Identity: n.identifyRows, Pruning: n.recordRetention, HistoryStart: n.tombstones.HistoryStart,
	})
	if n.rows == n.db && n.raft != nil {
		n.reloads = append(n.reloads, n.config.Load)
	} else {
		n.rows.ObserveRestore(n.config.Reload) // for example, after an external database outage
	}
	return n.config.Load(ctx)
}

// checkDirectWrite returns an error if a change to config k requires, or might require, approval.
func (n *configPart) admit(k persistence.ConfigKey) error {
	return cmp.Or(n.knowsPolicies(), n.gate.Admit(k))
}

// servicesIfEnabled returns the config and listener services, or nils if the function mode disables
// configs.
func (n *configPart) configIfOn() (*config.Service, *listeners.Service) {
	if !n.set.Server.HasConfig() {
		return nil, nil
	}
	return n.config, n.listening
}
