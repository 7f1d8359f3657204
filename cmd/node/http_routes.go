package node

import (
	"context"
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/accounts"
	"github.com/pharos-registry/pharos/controller/approvals"
	"github.com/pharos-registry/pharos/controller/backups"
	"github.com/pharos-registry/pharos/controller/configs"
	"github.com/pharos-registry/pharos/controller/console"
	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/controller/domains"
	"github.com/pharos-registry/pharos/controller/governance"
	"github.com/pharos-registry/pharos/controller/migration"
	"github.com/pharos-registry/pharos/controller/openapi"
	"github.com/pharos-registry/pharos/controller/registry"
	"github.com/pharos-registry/pharos/controller/reliability"
	"github.com/pharos-registry/pharos/controller/system"
	"github.com/pharos-registry/pharos/controller/traffic"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/console/preference"
	"github.com/pharos-registry/pharos/service/console/replace"
	"github.com/pharos-registry/pharos/service/console/team"
)

// openAPI builds the HTTP API, which serves both clients and requests forwarded by other nodes.
func (n *Node) openAPI() (err error) {
	if err = n.openAccessLog(); err != nil {
		return err
	}
	n.registerMetrics()
	set := n.env.settings
	n.api, err = controller.New(controller.Options{
		ContextPath: set.Server.ContextPath,
		MaxBody:     set.Limits.Body,
		MaxUpload:   set.Limits.Upload,
		Uploads:     set.Data.Dir,
		BodyTime:    set.Limits.BodyTimeout,
		Memory:      n.env.memory,
		Off:         disabledModule(set.Server),
		Masker:      n.masker,
		HSTS:        n.tls.httpConfig != nil,
		Ready:       controller.Readiness{Node: n.cluster.readiness}.Check,
		Current:     n.store.Embedded.Current,
		Barrier:     httpBarrier(n.cluster.writes),
		Closed:      registry.Closed(n.naming.service),
		Guard:       n.auth.guard,
		Intentions:  n.naming.intentions,
		Distro:      n.naming.forwarder,
		Relay:       n.cluster.relay,
		Closing:     n.config.longPolls.Closing(),
		Limiter:     n.env.limiter,
		Audit:       n.auth.audit,
		Requests:    n.requests,
		Observer:    n.env.observer,
		Unsupported: &n.env.unsupported,
		Site:        n.site,
		Log:         n.env.log,
	}, n.routes()...)
	if err != nil {
		return err
	}
	if n.cluster.peer != nil {
		n.cluster.peer.HandleHTTP(n.api)
		n.cluster.writes.WatchAbsences(&n.env.leases, n.naming.syncer, n.auth.service)
		relayed := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			n.api.ServeHTTP(w, r)
			n.config.service.Lags().Closed(r.RemoteAddr) // only the first node knows when the connection closes
		})
		n.env.loops = append(n.env.loops, func(ctx context.Context) error { return n.cluster.relay.Serve(ctx, relayed, set.Limits.Drain) })
	}
	return nil
}

// routes returns the route table. The drafts package adds the /propose and /dry-run variants.
func (n *Node) routes() [][]middleware.Route {
	all := slices.Concat(n.accountRoutes(), n.namingRoutes(), n.configRoutes(), n.governanceRoutes(), n.operationsRoutes())
	all = append(all, domains.Routes(n.dns.routeDeps))
	if n.governance.mcp != nil {
		all = append(all, system.MCPRoutes(n.governance.mcp, n.naming.intentions, n.masker))
	}
	return append(all, approvals.Routes(approvals.Deps{
		ChangeRequests: n.governance.changeRequests, Gate: n.config.approvalGate, Namespaces: n.operations.namespaces, Masker: n.masker.ByKey(),
		Previews: n.governance.previews, Doctor: n.operations.diagnosisDeps.Doctor,
	}, all))
}

func (n *Node) accountRoutes() [][]middleware.Route {
	d := accounts.Deps{
		Auth: n.auth.service, Guard: n.auth.guard, Audit: n.auth.audit, Namespaces: n.operations.namespaces,
		Preferences: preference.New(n.store.mainDB, n.store.Main), Peers: n.cluster.allNodes,
		Events: n.operations.monitor.Events, ContextPath: n.env.settings.Server.ContextPath, SetUp: n.auth.canCreateAdmin,
		Redact: func(r *audit.Record) { n.api.RedactRecord(r) },
	}
	return [][]middleware.Route{
		accounts.Routes(d),
		accounts.ConsoleRoutes(d),
		accounts.ApplicationFileRoutes(n.auth.service, n.operations.clientList),
		openapi.Routes(openapi.Deps{
			Table:   func() []*middleware.Route { return n.api.Routes() },
			Version: n.env.version, ContextPath: n.env.settings.Server.ContextPath,
		}),
	}
}

func (n *Node) namingRoutes() [][]middleware.Route {
	d := registry.Deps{
		Naming: n.naming.service, Nodes: n.operations.nodes, Ops: n.cluster.ops, Pushes: n.naming.pushStats,
		Owner: n.naming.ownerAddress, Queries: n.queries, Intentions: n.naming.intentions,
		MaxMetadata: n.env.settings.Naming.MaxMetadataLength, NoParamCheck: !n.env.settings.Naming.ParamCheck,
		Gzip: n.env.settings.GRPC.Gzip,
	}
	all := [][]middleware.Route{
		registry.Routes(d),
		registry.PluginRoutes(d),
		registry.ConsoleRoutes(registry.ConsoleDeps{
			Naming: n.naming.service, Nodes: n.operations.nodes, MaxMetadata: d.MaxMetadata, NoParamCheck: d.NoParamCheck,
			Peers: n.cluster.allNodes, Auth: n.auth.service, Listeners: n.operations.enabled.listeners,
			Acts: n.operations.bulkActions, Causes: n.naming.causes,
			Availability: lists.Availability{SLA: n.governance.sla, Catalog: n.governance.catalog},
		}),
	}
	if n.env.settings.Metrics.Discovery {
		all = append(all, registry.PrometheusRoutes(d))
	}
	return all
}

func (n *Node) configRoutes() [][]middleware.Route {
	d := configs.Deps{
		Config: n.config.service, Listeners: n.governance.listeners, Namespaces: n.operations.namespaces,
		Peers: n.cluster.allNodes, Masker: n.masker, Lot: n.config.longPolls, Queries: n.queries,
		Previews: n.governance.previews, Log: n.env.log, NoParamCheck: !n.env.settings.Naming.ParamCheck,
	}
	keys := console.KeyRoutes(replace.New(n.config.service, n.governance.usage, n.masker, n.config.directWrites.Admit), n.operations.namespaces, n.masker)
	return [][]middleware.Route{
		configs.Routes(d), configs.ApplyRoutes(d, n.config.journal, n.governance.files),
		configs.ConsoleRoutes(d, n.governance.configGuards, n.governance.files),
		governance.ConfigGuardRoutes(n.config.service, n.governance.configGuards), keys,
	}
}

func (n *Node) governanceRoutes() [][]middleware.Route {
	return [][]middleware.Route{
		governance.Routes(governance.Deps{
			Catalog: n.governance.catalog, Usage: n.governance.usage, Naming: n.naming.service, Peers: n.cluster.allNodes,
			Auth: n.auth.service, Gate: n.naming.intentions, Log: n.env.log, Namespaces: n.operations.namespaces,
			Availability: lists.Availability{SLA: n.governance.sla},
		}),
		governance.SteeringRoutes(governance.SteeringDeps{
			Plans: n.governance.rollouts, Intentions: n.governance.intentions, Namespaces: n.operations.namespaces,
		}),
		governance.DrainRoutes(n.governance.rollouts, n.config.longPolls.Closing()),
		governance.RecordRoutes(&n.store.records, n.operations.namespaces, n.governance.rollouts),
		reliability.Routes(reliability.Deps{SLA: n.governance.sla, Alarms: n.alarms.service, Doctor: n.operations.diagnosisDeps.Doctor}),
		accounts.TeamRoutes(&team.Service{Auth: n.auth.service, Namespaces: n.operations.namespaces, Alarms: n.alarms.service}),
		traffic.Routes(traffic.Deps{
			Rules: n.governance.rules, Config: n.config.service, Namespaces: n.operations.namespaces,
			Masker: n.masker, NoParamCheck: !n.env.settings.Naming.ParamCheck,
		}),
	}
}

func (n *Node) operationsRoutes() [][]middleware.Route {
	var metrics http.Handler
	if n.env.settings.Metrics.Enabled {
		metrics = middleware.MetricsHandler(n.env.metrics)
	}
	return [][]middleware.Route{
		system.Routes(system.Deps{
			Ops: n.cluster.ops, Nodes: n.operations.nodes, Agreement: n.operations.consistency,
			Namespaces: n.operations.namespaces, Probed: n.cluster.readiness.Explainer(readiness.FailsProbe), Metrics: metrics,
			SetUp: n.setupInfo(), ContextPath: n.env.settings.Server.ContextPath, Unsupported: &n.env.unsupported,
		}),
		diagnosis.Routes(n.operations.diagnosisDeps),
		console.ClientListRoutes(n.operations.clientList),
		backups.Routes(backups.Deps{
			Backups: n.operations.backups, Restores: n.operations.restores, Missing: n.missingDataResolver(), Copy: n.copier,
			Namespaces: n.operations.namespaces, Masker: n.masker, Log: n.env.log,
		}),
		migration.Routes(migration.Deps{MaxBody: n.config.service.MaxBody(), Masker: n.masker, Transfer: n.operations.migration}),
		console.Routes(console.Deps{
			Monitor: n.operations.monitor, Auth: n.auth.service, Guard: n.auth.guard,
			SetUp: n.auth.canCreateAdmin, Closing: n.config.longPolls.Closing(), About: n.consoleAbout(),
		}),
		console.ChangeHistoryRoutes(n.operations.history, n.operations.namespaces),
		console.BulkRoutes(console.BulkDeps{
			Acts: n.operations.bulkActions, Config: n.operations.enabled.config, Listeners: n.operations.enabled.listeners,
			Naming: n.operations.enabled.naming, Namespaces: n.operations.namespaces, Masker: n.masker, Audit: n.auth.audit,
		}),
	}
}

// httpBarrier returns the write barrier for the HTTP API, or nil on a standalone server.
func httpBarrier(m *barrier.Member) controller.WriteBarrier {
	if m == nil {
		return nil
	}
	return m.Barrier
}
