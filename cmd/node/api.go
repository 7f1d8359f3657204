package node

import (
	"errors"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/accounts"
	"github.com/pharos-registry/pharos/controller/backups"
	"github.com/pharos-registry/pharos/controller/configs"
	"github.com/pharos-registry/pharos/controller/console"
	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/controller/domains"
	"github.com/pharos-registry/pharos/controller/drafts"
	"github.com/pharos-registry/pharos/controller/governance"
	"github.com/pharos-registry/pharos/controller/migration"
	"github.com/pharos-registry/pharos/controller/openapi"
	"github.com/pharos-registry/pharos/controller/registry"
	"github.com/pharos-registry/pharos/controller/reliability"
	"github.com/pharos-registry/pharos/controller/system"
	"github.com/pharos-registry/pharos/controller/traffic"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/bykey"
	"github.com/pharos-registry/pharos/service/catalog"
	"github.com/pharos-registry/pharos/service/preference"
	"github.com/pharos-registry/pharos/service/team"
)

// openAPI builds the HTTP API, which serves both clients and requests forwarded by other nodes.
func (n *Node) openAPI() (err error) {
	if err = n.openAccessLog(); err != nil {
		return err
	}
	if n.site, err = n.openSite(); err != nil {
		return err
	}
	n.observe()
	set := n.env.set
	n.api, err = controller.New(controller.Options{
		ContextPath: set.Server.ContextPath,
		MaxBody:     set.Limits.Body,
		MaxUpload:   set.Limits.Upload,
		Uploads:     set.Data.Dir,
		BodyTime:    set.Limits.BodyTimeout,
		Off:         off(set.Server),
		HSTS:        n.tls.tls != nil,
		Ready:       n.readyFor,
		Current:     n.cluster.current,
		Closed:      registry.Closed(n.naming.naming),
		Guard:       n.auth.guard,
		Intentions:  n.naming.intentions,
		Distro:      n.naming.distro,
		Audit:       n.auth.audit,
		Requests:    n.requests,
		Observer:    n.env.observer,
		Site:        n.site,
		Log:         n.env.log,
	}, n.routes()...)
	if err != nil {
		return err
	}
	if n.cluster.peer != nil {
		n.cluster.peer.HandleHTTP(n.api)
	}
	return nil
}

// routes returns the route table. The drafts package adds the /propose and /dry-run variants.
func (n *Node) routes() [][]middleware.Route {
	all := slices.Concat(n.baseRoutes(), n.namingRoutes(), n.configRoutes(), n.governanceRoutes(), n.operationsRoutes())
	all = append(all, domains.Routes(n.dns.domains))
	return append(all, drafts.Routes(drafts.Deps{Drafts: n.config.drafts, Gate: n.config.gate, Namespaces: n.operations.spaces, Masker: n.masker}, all))
}

func (n *Node) baseRoutes() [][]middleware.Route {
	d := accounts.Deps{
		Auth: n.auth.auth, Guard: n.auth.guard, Audit: n.auth.audit, Namespaces: n.operations.spaces, Preferences: preference.New(n.store.rows, n.store.writer(n.store.rows)), Peers: n.cluster.others,
		Events: n.operations.monitor.Events, ContextPath: n.env.set.Server.ContextPath, SetUp: n.auth.mayStart,
		SafeParams: func(method, path string) []string { return n.api.SafeParams(method, path) },
	}
	return [][]middleware.Route{
		accounts.Routes(d),
		accounts.ConsoleRoutes(d),
		openapi.Routes(openapi.Deps{Table: func() []*middleware.Route { return n.api.Routes() }, Version: n.env.version, ContextPath: n.env.set.Server.ContextPath}),
	}
}

func (n *Node) namingRoutes() [][]middleware.Route {
	d := registry.Deps{
		Naming: n.naming.naming, Nodes: n.operations.nodes, Ops: n.cluster.ops, Pushes: n.naming.pushes, Owner: n.naming.owner, Queries: n.queries, Intentions: n.naming.intentions,
		MaxMetadata: n.env.set.Naming.MaxMetadataLength, NoParamCheck: !n.env.set.Naming.ParamCheck,
	}
	all := [][]middleware.Route{
		registry.Routes(d),
		registry.PluginRoutes(d),
		registry.ConsoleRoutes(registry.ConsoleDeps{
			Naming: n.naming.naming, Nodes: n.operations.nodes, MaxMetadata: d.MaxMetadata, NoParamCheck: d.NoParamCheck,
			Peers: n.cluster.others, Auth: n.auth.auth, Listeners: n.operations.on.listeners, Acts: n.operations.acts, Causes: n.naming.causes, Availability: catalog.Availability{SLA: n.governance.sla, Usage: n.governance.usage, Cards: n.governance.cards},
		}),
	}
	if n.env.set.Metrics.Discovery {
		all = append(all, registry.PrometheusRoutes(d))
	}
	return all
}

func (n *Node) configRoutes() [][]middleware.Route {
	d := configs.Deps{
		Config: n.config.config, Listeners: n.config.listening, Namespaces: n.operations.spaces, Peers: n.cluster.others, Masker: n.masker, Lot: n.config.lot, Queries: n.queries,
		Log: n.env.log, NoParamCheck: !n.env.set.Naming.ParamCheck,
	}
	keys := console.KeyRoutes(bykey.New(n.config.config, n.governance.usage, n.masker, n.config.admit), n.operations.spaces, n.masker)
	return [][]middleware.Route{configs.Routes(d), configs.ApplyRoutes(d, n.config.applier), configs.ConsoleRoutes(d), keys}
}

func (n *Node) governanceRoutes() [][]middleware.Route {
	return [][]middleware.Route{
		governance.Routes(governance.Deps{
			Cards: n.governance.cards, Usage: n.governance.usage, Naming: n.naming.naming, Peers: n.cluster.others, Auth: n.auth.auth, Gate: n.naming.intentions, Log: n.env.log, Namespaces: n.operations.spaces,
			Availability: catalog.Availability{SLA: n.governance.sla},
		}),
		governance.SteeringRoutes(governance.SteeringDeps{Plans: n.governance.plans, Intentions: n.governance.policies, Namespaces: n.operations.spaces}),
		governance.RecordRoutes(&n.store.records, n.operations.spaces),
		reliability.Routes(reliability.Deps{SLA: n.governance.sla, Alarms: n.alarms.alarms}),
		accounts.TeamRoutes(&team.Service{Auth: n.auth.auth, Namespaces: n.operations.spaces, Alarms: n.alarms.alarms}),
		traffic.Routes(traffic.Deps{Rules: n.governance.rules, Config: n.config.config, Namespaces: n.operations.spaces, Masker: n.masker, NoParamCheck: !n.env.set.Naming.ParamCheck}),
	}
}

func (n *Node) operationsRoutes() [][]middleware.Route {
	var metrics http.Handler
	if n.env.set.Metrics.Enabled {
		metrics = promhttp.HandlerFor(n.env.reg, promhttp.HandlerOpts{})
	}
	return [][]middleware.Route{
		system.Routes(system.Deps{
			Ops: n.cluster.ops, Nodes: n.operations.nodes, Agreement: n.operations.agreement, Namespaces: n.operations.spaces, Probed: n.cluster.probed, Metrics: metrics,
			SetUp: n.setUp(), ContextPath: n.env.set.Server.ContextPath,
		}),
		diagnosis.Routes(n.operations.diagnosis),
		console.FleetRoutes(n.operations.fleet),
		backups.Routes(backups.Deps{Backups: n.operations.backups, TimeMachine: n.operations.machine, Namespaces: n.operations.spaces, Masker: n.masker, Log: n.env.log}),
		migration.Routes(migration.Deps{MaxBody: n.config.config.MaxBody(), Masker: n.masker, Transfer: n.operations.transfer}),
		console.Routes(console.Deps{Monitor: n.operations.monitor, Auth: n.auth.auth, Guard: n.auth.guard, SetUp: n.auth.mayStart, Closing: n.config.lot.Closing(), About: n.about()}),
		console.TimelineRoutes(n.operations.timeline, n.operations.spaces),
		console.BulkRoutes(console.BulkDeps{
			Acts: n.operations.acts, Config: n.operations.on.config, Listeners: n.operations.on.listeners, Naming: n.operations.on.naming, Namespaces: n.operations.spaces, Masker: n.masker, Audit: n.auth.audit,
		}),
	}
}

// checkModuleReady returns an error if module m cannot serve clients yet. Service discovery does
// not require a Raft leader.
func (n *Node) readyFor(m middleware.Module) error {
	if m != middleware.Naming {
		return n.cluster.configsReady()
	}
	if !n.naming.naming.Ready() {
		return errInstances
	}
	return nil
}

var errInstances = errors.New("this node has not loaded the service instances from the other nodes yet")
