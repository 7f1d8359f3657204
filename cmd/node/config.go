package node

import (
	"cmp"
	"context"
	"net"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/review"
)

// configPart holds config management, including change sets and change requests.
type configPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart

	config     *config.Service
	listening  *listeners.Service
	applier    *config.Applier // the change set journal
	gate       *review.Gate    // enforces approval policies
	tombstones *namespace.Tombstones
	drafts     *review.Service
	lot        *park.Lot // holds waiting long polls
}

func newConfig(ctx context.Context, e *env, store *dataStore, c *clusterPart, users *auth.Service, places config.Places) (n *configPart, err error) {
	n = &configPart{env: e, store: store, cluster: c}
	if n.gate, err = review.NewGate(ctx, n.store.recordStore(), n.store.rows != n.store.db); err != nil {
		return nil, err
	}
	if n.tombstones, err = namespace.OpenTombstones(ctx, namespace.TombstoneOptions{Store: n.store.recordStore(), Rows: n.store.rows, Auth: users}); err != nil {
		return nil, err
	}
	if err = n.loadConfigs(ctx, places); err != nil {
		return nil, err
	}
	n.listening = listeners.New(n.config, n.cluster.others, users)
	n.applier = config.NewApplier(n.config, config.Journal{DB: n.store.db, Write: n.store.writer(n.store.db), Current: n.store.confirm(n.store.db), Keys: n.store.keys, Peers: n.cluster.others})
	if n.drafts, err = review.New(ctx, review.Options{Store: n.store.recordStore(), Gate: n.gate, Configs: n.config, Listeners: n.listening, Keys: n.store.keys, Leads: n.cluster.leads, Elected: n.cluster.elected}); err != nil {
		return nil, err
	}
	n.env.loops = append(n.env.loops, n.config.Run, n.config.FollowPlaces, n.applier.Run, n.drafts.Run)
	n.openShared(users)
	n.lot, err = park.New(park.Options{
		Log: n.env.log, Max: n.env.set.Config.MaxParked, Idle: n.env.set.Limits.IdleTimeout,
		Closed: func(c net.Conn) { n.config.Lags().Closed(c.RemoteAddr().String()) },
	})
	if err == nil {
		n.env.closers = append(n.env.closers, n.lot.Close)
	}
	return n, err
}

func (n *configPart) loadConfigs(ctx context.Context, places config.Places) error {
	set := n.env.set.Config
	n.config = config.New(config.Options{
		DB: n.store.rows, Write: n.store.writer(n.store.rows), Log: n.env.log, Leads: n.cluster.leads, Elected: n.cluster.elected, Current: n.store.confirm(n.store.rows), Shared: n.store.rows != n.store.db,
		Cache: set.Cache, MaxContent: set.MaxContent, MaxGray: set.GrayVersions, Gate: n.admit, Places: places,
		Quotas: persistence.Quotas{
			Cluster: int64(set.ClusterQuota), Group: int64(set.GroupQuota), Tenant: int64(set.TenantQuota), Percent: int64(set.ExpansionPercent),
		},
		CountUsage: set.ManageCapacity, CheckQuotas: set.CapacityLimitCheck, Recount: set.CorrectUsage,
		MaxSize: int64(set.MaxSize), MaxAggrCount: int64(set.MaxAggrCount), MaxAggrSize: int64(set.MaxAggrSize),
		RetentionDays: set.RetentionDays, HistoryKeep: set.HistoryVersions,
		SearchQueue: set.SearchQueue, SearchThreads: set.SearchThreads, SearchWait: set.SearchWait,
		Identity: n.store.identifyRows, Pruning: n.store.recordRetention, HistoryStart: n.tombstones.HistoryStart,
	})
	if n.store.rows == n.store.db && n.cluster.raft != nil {
		n.env.reloads = append(n.env.reloads, n.config.Load)
	} else {
		n.store.rows.ObserveRestore(n.config.Reload) // for example, after an external database outage
	}
	return n.config.Load(ctx)
}

// checkDirectWrite returns an error if a change to config k requires, or might require, approval.
func (n *configPart) admit(k persistence.ConfigKey) error {
	return cmp.Or(n.cluster.knowsPolicies(), n.gate.Admit(k))
}

// servicesIfEnabled returns the config and listener services, or nils if the function mode disables
// configs.
func (n *configPart) configIfOn() (*config.Service, *listeners.Service) {
	if !n.env.set.Server.HasConfig() {
		return nil, nil
	}
	return n.config, n.listening
}
