package node

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/fuzzy"
	"github.com/pharos-registry/pharos/service/intention"
	"github.com/pharos-registry/pharos/service/lock"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/push"
	"github.com/pharos-registry/pharos/service/usage"
)

// grpcLeaveTimeout is how long gRPC clients get to reconnect elsewhere during shutdown. Clients
// reconnect immediately unless they know no other server.
const leaveTime = 2 * time.Second

// rpcPart holds the gRPC server for SDK clients.
type rpcPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart
	deps    rpcDeps

	rpc     *rpc.Server
	listens *rpc.Configs // config listeners that use gRPC
}

type rpcDeps struct {
	auth       *auth.Service
	guard      *middleware.Guard
	audit      *audit.Log
	naming     *naming.Service
	hub        *push.Hub
	pushes     *push.Stats
	intentions *intention.Gate
	config     *config.Service
	queries    *usage.Queries
	requests   *middleware.Metrics
}

func newRPC(e *env, store *dataStore, c *clusterPart, t *tlsPart, deps *rpcDeps) (*rpcPart, error) {
	n := &rpcPart{env: e, store: store, cluster: c, deps: *deps}
	return n, n.openRPC(t)
}

// open builds the gRPC server and its handlers.
func (n *rpcPart) openRPC(t *tlsPart) error {
	set := n.env.set.GRPC
	o := rpc.Options{
		Naming: n.deps.naming, Hub: n.deps.hub, Stats: n.deps.pushes, Guard: n.deps.guard, Audit: n.deps.audit, Log: n.env.log,
		Metrics: rpc.NewMetrics(n.env.reg), Requests: n.deps.requests, Observer: n.env.observer, Queries: n.deps.queries, Intentions: n.deps.intentions,
		Self: n.cluster.self, Ready: n.cluster.configsReady, Drained: &n.cluster.drained, Evacuating: &n.cluster.evacuating, Off: off(n.env.set.Server),
		MaxMessage: int(set.MaxMessage), MaxMetadata: n.env.set.Naming.MaxMetadataLength, NoParamCheck: !n.env.set.Naming.ParamCheck,
		AckTimeout: n.env.set.Naming.PushTimeout, Leave: min(leaveTime, n.env.set.Limits.Drain),
		KeepAliveTime: set.KeepAliveTime, KeepAliveTimeout: set.KeepAliveTimeout, PermitKeepAlive: set.PermitKeepAlive,
	}
	if n.cluster.members != nil {
		o.Place = func() (i, of int) {
			v := n.cluster.members.View()
			return max(0, slices.IndexFunc(v.Members, func(m cluster.Member) bool { return m.Addr == v.Self })), max(1, len(v.Members))
		}
	}
	if t.rpcTLS != nil {
		o.Credentials = rpc.TLS(t.rpcTLS, t.grpcAllowsPlaintext())
	}
	if t.grpcAllowsPlaintext() {
		n.env.log.Warn("TLS is enabled, but the gRPC port still accepts plaintext connections", "port", n.env.set.Server.GRPCPort(),
			"fix", "enable gRPC TLS in every client, then set nacos.remote.server.rpc.tls.compatibility=false")
	}
	var err error
	n.listens = rpc.NewConfigs(n.deps.config, n.deps.guard, n.env.log)
	watches, locks := n.openFuzzy(), n.openLocks()
	if n.rpc, err = rpc.New(o, slices.Concat(n.listens.Types(), watches.Types(), locks.Types())...); err != nil {
		return err
	}
	n.rpc.OnClosed(n.listens.Closed)
	n.rpc.OnClosed(watches.Closed)
	n.rpc.OnClosed(locks.Closed)
	n.reauthorizeSubscribers(watches)
	n.env.reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_grpc_connections", Help: "Number of open gRPC client connections.",
	}, func() float64 { return float64(n.rpc.Count()) }))
	return nil
}

// reauthorizeSubscribers rechecks subscriptions, listeners and fuzzy watches whenever permissions
// change.
func (n *rpcPart) reauthorizeSubscribers(watches rpc.Fuzzy) {
	if !n.deps.guard.EnforcesClients() {
		return
	}
	n.deps.naming.AuthorizeSubscribers(func(user string, k naming.Key) bool { return n.deps.guard.MayFollow(user, k.Resource()) })
	n.env.loops = append(n.env.loops, func(ctx context.Context) error {
		return n.deps.auth.WatchPermissions(ctx, func() {
			n.deps.naming.Reauthorize()
			n.listens.Reauthorize()
			watches.Configs.Reauthorize()
			watches.Services.Reauthorize()
		})
	})
}

// openFuzzyWatches builds the watches that match configs and services by pattern.
func (n *rpcPart) openFuzzy() rpc.Fuzzy {
	const serviceBatch = 10 // not configurable in Nacos
	c, s := n.env.set.Config, n.env.set.Naming
	f := rpc.Fuzzy{
		Configs:  fuzzy.Configs(n.deps.config.Cache(), fuzzy.Limits{Patterns: c.FuzzyPatterns, Matches: c.FuzzyMatches, Batch: c.PushBatch}),
		Services: fuzzy.Services(n.deps.naming, fuzzy.Limits{Patterns: s.FuzzyPatterns, Matches: s.FuzzyMatches, Batch: serviceBatch}),
		Guard:    n.deps.guard,
	}
	n.env.loops = append(n.env.loops, f.Configs.Run, f.Services.Run)
	return f
}

// openLocks builds the distributed lock service. Locks are always stored in the embedded database.
func (n *rpcPart) openLocks() rpc.Locks {
	set := n.env.set.Locks
	s := lock.New(lock.Options{DB: n.store.db, Write: n.store.writer(n.store.db), Leads: n.cluster.leads, Elected: n.cluster.elected, Log: n.env.log, Lease: set.Lease, MaxLease: set.MaxLease, Max: set.Max})
	n.env.loops = append(n.env.loops, s.Run)
	return rpc.Locks{Service: s}
}
