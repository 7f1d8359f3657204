package node

import (
	"context"
	"net"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/service/namespace"
)

// configPart holds config management, including change sets and approval policies.
type configPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart

	service      *config.Service
	journal      *config.Applier     // the change set journal
	approvalGate *changerequest.Gate // enforces approval policies
	directWrites changerequest.DirectWrites
	longPolls    *park.Lot // holds waiting long polls

	follower *dbsync.Follower // nil without an external database
}

type configDeps struct {
	auth       *auth.Service
	tombstones *namespace.Tombstones
	places     config.Places

	countServices func(namespace string) int
}

func newConfig(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps *configDeps) (p *configPart, err error) {
	p = &configPart{env: e, store: store, cluster: c}
	if p.approvalGate, err = changerequest.NewGate(ctx, p.store.recordStore(), p.store.mainDB != p.store.embeddedDB); err != nil {
		return nil, err
	}
	p.directWrites = changerequest.DirectWrites{Node: c.readiness, Gate: p.approvalGate}
	if err = p.loadConfigs(ctx, deps); err != nil {
		return nil, err
	}
	p.journal = config.NewApplier(p.service, config.Journal{Store: p.store.Embedded, Keys: p.store.keys, Peers: p.cluster.allNodes})
	p.env.loops = append(p.env.loops, p.service.Run, p.service.FollowPlaces, p.journal.Run, p.service.Rehash)
	p.env.loops = append(p.env.loops, p.service.ReconcileLags(p.cluster.allNodes))
	p.watchSharedDatabase(deps.auth)
	p.longPolls, err = park.New(park.Options{
		Max: p.env.settings.Config.MaxParked, Idle: p.env.settings.Limits.IdleTimeout,
		Closed: func(c net.Conn) { p.service.Lags().Closed(c.RemoteAddr().String()) },
	})
	if err != nil {
		return p, err
	}
	p.env.closers = append(p.env.closers, p.longPolls.Close)
	if d := p.cluster.stopDelay; d != nil {
		d.UsePolls(p.longPolls)
	}
	return p, nil
}

func (p *configPart) loadConfigs(ctx context.Context, deps *configDeps) error {
	set := p.env.settings.Config
	p.service = config.New(config.Options{
		Retention: p.env.retention,
		Store:     p.store.Main, Log: p.env.log, Leads: p.cluster.isLeader,
		Elected: p.cluster.leaderChanged, Shared: p.store.mainDB != p.store.embeddedDB,
		Cache: set.Cache, MaxContent: set.MaxContent, MaxGray: set.GrayVersions, Gate: p.directWrites, Places: deps.places,
		CountServices: deps.countServices,
		Quotas: persistence.Quotas{
			Cluster: int64(set.ClusterQuota), Group: int64(set.GroupQuota),
			Tenant: int64(set.TenantQuota), Percent: int64(set.ExpansionPercent),
		},
		CountUsage: set.ManageCapacity, CheckQuotas: set.CapacityLimitCheck, Recount: set.CorrectUsage,
		MaxSize: int64(set.MaxSize), MaxAggrCount: int64(set.MaxAggrCount), MaxAggrSize: int64(set.MaxAggrSize),
		RetentionDays: set.RetentionDays, HistoryKeep: set.HistoryVersions,
		SearchQueue: set.SearchQueue, SearchThreads: set.SearchThreads, SearchWait: set.SearchWait,
		Identity: p.store.Main.GenerationID, Embedded: p.store.Embedded, HistoryStart: deps.tombstones.HistoryStart,
		CompareSecrets: p.env.inputs.masker.CompareSecrets,
	})
	if p.store.mainDB == p.store.embeddedDB && p.cluster.raft != nil {
		p.env.reloadHooks = append(p.env.reloadHooks, p.service.Load)
	} else if p.store.external == nil {
		p.store.mainDB.ObserveRestore(p.service.Reload)
	}
	return p.service.Load(ctx)
}

// serviceIfEnabled returns the config service, or nil if nacos.functionMode disables it.
func (p *configPart) serviceIfEnabled() *config.Service {
	if !p.env.settings.Server.HasConfig() {
		return nil
	}
	return p.service
}
