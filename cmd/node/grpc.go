package node

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/nacos3/fuzzy"
	"github.com/pharos-registry/pharos/service/nacos3/lock"
	"github.com/pharos-registry/pharos/service/nacos3/mcp"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// grpcLeaveTimeout limits the wait for gRPC connections to close during shutdown.
const grpcLeaveTimeout = 2 * time.Second

// rpcPart holds the gRPC server for SDK clients.
type rpcPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart
	deps    rpcDeps

	server          *rpc.Server
	configListeners *rpc.Configs // config listeners that use gRPC
}

type rpcDeps struct {
	auth       *auth.Service
	guard      *middleware.Guard
	audit      *audit.Log
	naming     *naming.Service
	hub        *push.Hub
	intentions *intention.Gate
	config     *config.Service
	queries    *usage.Queries
	requests   *middleware.Metrics
}

func newRPC(e *env, store *dataStore, c *clusterPart, t *tlsPart, mcpRegistry *mcp.Registry, deps *rpcDeps) (*rpcPart, error) {
	p := &rpcPart{env: e, store: store, cluster: c, deps: *deps}
	return p, p.open(t, mcpRegistry)
}

// open builds the gRPC server and its handlers. mcpRegistry may be nil.
func (p *rpcPart) open(t *tlsPart, mcpRegistry *mcp.Registry) error {
	set := p.env.settings.GRPC
	o := rpc.Options{
		Naming: p.deps.naming, Hub: p.deps.hub, Guard: p.deps.guard, Audit: p.deps.audit, Log: p.env.log,
		Metrics: rpc.NewMetrics(p.env.metrics), Requests: p.deps.requests, Limiter: p.env.limiter, Clock: &p.env.leases,
		Observer: p.env.observer, Queries: p.deps.queries, Intentions: p.deps.intentions, Unsupported: &p.env.unsupported,
		Self: p.cluster.self, Ready: p.cluster.readiness.CheckGRPCConfigs,
		Redirects: p.cluster.readiness.RedirectsClients, Off: disabledModule(p.env.settings.Server),
		Gzip:         set.Gzip,
		MaxMessage:   int(set.MaxMessage),
		MaxMetadata:  p.env.settings.Naming.MaxMetadataLength,
		NoParamCheck: !p.env.settings.Naming.ParamCheck,
		AckTimeout:   p.env.settings.Naming.PushTimeout, Leave: min(grpcLeaveTimeout, p.env.settings.Limits.Drain),
		Memory: p.env.memory, RequestTimeout: p.env.settings.Limits.BodyTimeout,
		KeepAliveTime: set.KeepAliveTime, KeepAliveTimeout: set.KeepAliveTimeout, PermitKeepAlive: set.PermitKeepAlive,
	}
	if p.cluster.members != nil {
		o.Backlog = p.cluster.readiness.GRPCBacklog()
		o.Place = func() (i, of int) {
			v := p.cluster.members.View()
			return max(0, slices.IndexFunc(v.Members, func(m cluster.Member) bool { return m.Addr == v.Self })), max(1, len(v.Members))
		}
	}
	if t.grpcConfig != nil {
		o.Credentials = rpc.TLS(t.grpcConfig, t.grpcAllowsPlaintext())
	}
	if t.grpcAllowsPlaintext() {
		p.env.log.Warn("TLS is enabled, but the gRPC port still accepts plaintext connections", "port", p.env.settings.Server.GRPCPort(),
			"fix", "enable gRPC TLS in every client, then set nacos.remote.server.rpc.tls.compatibility=false")
	}
	var err error
	p.configListeners = rpc.NewConfigs(p.deps.config, p.deps.guard, p.env.log)
	watches, locks := p.openFuzzyWatches(), p.openLocks()
	types := slices.Concat(p.configListeners.Types(), watches.Types(), locks.Types())
	if mcpRegistry != nil {
		types = append(types, rpc.MCPTypes(mcpRegistry)...)
	}
	if p.server, err = rpc.New(o, types...); err != nil {
		return err
	}
	p.server.OnClosed(p.configListeners.Closed)
	p.server.OnClosed(watches.Closed)
	p.server.OnClosed(locks.Closed)
	p.reauthorizeOnChange(watches)
	p.env.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_grpc_connections", Help: "Number of open gRPC client connections.",
	}, func() float64 { return float64(p.server.Count()) }))
	return nil
}

// reauthorizeOnChange registers a loop that rechecks subscriptions, listeners and fuzzy watches
// whenever permissions change. It does nothing if clients never need a login.
func (p *rpcPart) reauthorizeOnChange(watches rpc.Fuzzy) {
	if !p.deps.guard.MayEnforceClients() {
		return
	}
	p.env.loops = append(p.env.loops, func(ctx context.Context) error {
		return p.deps.auth.WatchPermissions(ctx, func() {
			p.deps.naming.Reauthorize()
			p.configListeners.Reauthorize()
			watches.Configs.Reauthorize()
			watches.Services.Reauthorize()
		})
	})
}

// openFuzzyWatches builds the watches that match configs and services by pattern.
func (p *rpcPart) openFuzzyWatches() rpc.Fuzzy {
	const serviceBatch = 10 // not configurable in Nacos
	c, s := p.env.settings.Config, p.env.settings.Naming
	f := rpc.Fuzzy{
		Configs: fuzzy.Configs(p.deps.config.Cache(), fuzzy.Limits{
			Patterns: c.FuzzyPatterns, Matches: c.FuzzyMatches, Batch: c.PushBatch,
		}),
		Services: fuzzy.Services(p.deps.naming, fuzzy.Limits{Patterns: s.FuzzyPatterns, Matches: s.FuzzyMatches, Batch: serviceBatch}),
		Guard:    p.deps.guard,
	}
	p.env.loops = append(p.env.loops, f.Configs.Run, f.Services.Run)
	return f
}

// openLocks builds the distributed lock service. Locks are always stored in the embedded database.
func (p *rpcPart) openLocks() rpc.Locks {
	set := p.env.settings.Locks
	s := lock.New(lock.Options{
		Store: p.store.Embedded, Leads: p.cluster.isLeader,
		Elected: p.cluster.leaderChanged, Log: p.env.log, Lease: set.Lease, MaxLease: set.MaxLease, Max: set.Max,
	})
	p.env.loops = append(p.env.loops, s.Run)
	return rpc.Locks{Service: s}
}

// clientAddresses returns the addresses that the connected clients report for themselves.
func (p *rpcPart) clientAddresses() map[string]bool {
	all := map[string]bool{}
	for _, c := range p.server.Connections() {
		all[c.ClientIP] = true
	}
	return all
}
