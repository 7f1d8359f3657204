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
	set := n.set
	n.api, err = controller.New(controller.Options{
		ContextPath: set.Server.ContextPath,
		MaxBody:     set.Limits.Body,
		MaxUpload:   set.Limits.Upload,
		Uploads:     set.Data.Dir,
		BodyTime:    set.Limits.BodyTimeout,
		Off:         off(set.Server),
		HSTS:        n.tls != nil,
		Ready:       n.readyFor,
		Current:     n.current,
		Closed:      registry.Closed(n.naming),
		Guard:       n.guard,
		Intentions:  n.intentions,
		Distro:      n.distro,
		Audit:       n.audit,
		Requests:    n.requests,
		Observer:    n.observer,
		Site:        n.site,
		Log:         n.log,
	}, n.routes()...)
	if err != nil {
		return err
	}
	if n.peer != nil {
		n.peer.HandleHTTP(n.api)
	}
	return nil
}

// routes returns the route table. The drafts package adds the /propose and /dry-run variants.
func (n *Node) routes() [][]middleware.Route {
	all := slices.Concat(n.baseRoutes(), n.namingRoutes(), n.configRoutes(), n.governanceRoutes(), n.operationsRoutes())
	all = append(all, domains.Routes(n.domains))
	return append(all, drafts.Routes(drafts.Deps{Drafts: n.drafts, Gate: n.gate, Namespaces: n.spaces, Masker: n.masker}, all))
}

func (n *Node) baseRoutes() [][]middleware.Route {
	d := accounts.Deps{
		Auth: n.auth, Guard: n.guard, Audit: n.audit, Namespaces: n.spaces, Preferences: preference.New(n.rows, n.writer(n.rows)), Peers: n.others,
		Events: n.monitor.Events, ContextPath: n.set.Server.ContextPath, SetUp: n.mayStart,
		SafeParams: func(method, path string) []string { return n.api.SafeParams(method, path) },
	}
	return [][]middleware.Route{
		accounts.Routes(d),
		accounts.ConsoleRoutes(d),
		openapi.Routes(openapi.Deps{Table: func() []*middleware.Route { return n.api.Routes() }, Version: n.version, ContextPath: n.set.Server.ContextPath}),
	}
}

func (n *Node) namingRoutes() [][]middleware.Route {
	d := registry.Deps{
		Naming: n.naming, Nodes: n.nodes, Ops: n.ops, Pushes: n.pushes, Owner: n.owner, Queries: n.queries, Intentions: n.intentions,
		MaxMetadata: n.set.Naming.MaxMetadataLength, NoParamCheck: !n.set.Naming.ParamCheck,
	}
	all := [][]middleware.Route{
		registry.Routes(d),
		registry.PluginRoutes(d),
		registry.ConsoleRoutes(registry.ConsoleDeps{
			Naming: n.naming, Nodes: n.nodes, MaxMetadata: d.MaxMetadata, NoParamCheck: d.NoParamCheck,
			Peers: n.others, Auth: n.auth, Listeners: n.on.listeners, Acts: n.acts, Causes: n.causes, Availability: catalog.Availability{SLA: n.sla, Usage: n.usage, Cards: n.cards},
		}),
	}
	if n.set.Metrics.Discovery {
		all = append(all, registry.PrometheusRoutes(d))
	}
	return all
}

func (n *Node) configRoutes() [][]middleware.Route {
	d := configs.Deps{
		Config: n.config, Listeners: n.listening, Namespaces: n.spaces, Peers: n.others, Masker: n.masker, Lot: n.lot, Queries: n.queries,
		Log: n.log, NoParamCheck: !n.set.Naming.ParamCheck,
	}
	keys := console.KeyRoutes(bykey.New(n.config, n.usage, n.masker, n.admit), n.spaces, n.masker)
	return [][]middleware.Route{configs.Routes(d), configs.ApplyRoutes(d, n.applier), configs.ConsoleRoutes(d), keys}
}

func (n *Node) governanceRoutes() [][]middleware.Route {
	return [][]middleware.Route{
		governance.Routes(governance.Deps{
			Cards: n.cards, Usage: n.usage, Naming: n.naming, Peers: n.others, Auth: n.auth, Gate: n.intentions, Log: n.log, Namespaces: n.spaces,
			Availability: catalog.Availability{SLA: n.sla},
		}),
		governance.SteeringRoutes(governance.SteeringDeps{Plans: n.plans, Intentions: n.policies, Namespaces: n.spaces}),
		governance.RecordRoutes(&n.records, n.spaces),
		reliability.Routes(reliability.Deps{SLA: n.sla, Alarms: n.alarms}),
		accounts.TeamRoutes(&team.Service{Auth: n.auth, Namespaces: n.spaces, Alarms: n.alarms}),
		traffic.Routes(traffic.Deps{Rules: n.rules, Config: n.config, Namespaces: n.spaces, Masker: n.masker, NoParamCheck: !n.set.Naming.ParamCheck}),
	}
}

func (n *Node) operationsRoutes() [][]middleware.Route {
	var metrics http.Handler
	if n.set.Metrics.Enabled {
		metrics = promhttp.HandlerFor(n.reg, promhttp.HandlerOpts{})
	}
	return [][]middleware.Route{
		system.Routes(system.Deps{
			Ops: n.ops, Nodes: n.nodes, Agreement: n.agreement, Namespaces: n.spaces, Probed: n.probed, Metrics: metrics,
			SetUp: n.setUp(), ContextPath: n.set.Server.ContextPath,
		}),
		diagnosis.Routes(n.diagnosis),
		console.FleetRoutes(n.fleet),
		backups.Routes(backups.Deps{Backups: n.backups, TimeMachine: n.machine, Namespaces: n.spaces, Masker: n.masker, Log: n.log}),
		migration.Routes(migration.Deps{MaxBody: n.config.MaxBody(), Masker: n.masker, Transfer: n.transfer}),
		console.Routes(console.Deps{Monitor: n.monitor, Auth: n.auth, Guard: n.guard, SetUp: n.mayStart, Closing: n.lot.Closing(), About: n.about()}),
		console.TimelineRoutes(n.timeline, n.spaces),
		console.BulkRoutes(console.BulkDeps{
			Acts: n.acts, Config: n.on.config, Listeners: n.on.listeners, Naming: n.on.naming, Namespaces: n.spaces, Masker: n.masker, Audit: n.audit,
		}),
	}
}

// checkModuleReady returns an error if module m cannot serve clients yet. Service discovery does
// not require a Raft leader.
func (n *Node) readyFor(m middleware.Module) error {
	if m != middleware.Naming {
		return n.configsReady()
	}
	if !n.naming.Ready() {
		return errInstances
	}
	return nil
}

var errInstances = errors.New("this node has not loaded the service instances from the other nodes yet")
