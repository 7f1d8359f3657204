package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/accounts"
	"github.com/pharos-registry/pharos/controller/configs"
	"github.com/pharos-registry/pharos/controller/console"
	"github.com/pharos-registry/pharos/controller/domains"
	"github.com/pharos-registry/pharos/controller/drafts"
	"github.com/pharos-registry/pharos/controller/openapi"
	"github.com/pharos-registry/pharos/controller/registry"
	"github.com/pharos-registry/pharos/controller/reliability"
	"github.com/pharos-registry/pharos/controller/system"
	"github.com/pharos-registry/pharos/controller/traffic"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/bulk"
	"github.com/pharos-registry/pharos/service/causes"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/mask"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/peers"
	"github.com/pharos-registry/pharos/service/preference"
	"github.com/pharos-registry/pharos/service/rules"
)

// openAPI builds the HTTP interface, for clients and for requests that other nodes forward.
func (n *Node) openAPI() error {
	requests := middleware.NewMetrics(n.reg)
	if err := n.openRPC(requests); err != nil {
		return err
	}
	routes, err := n.routes(requests)
	if err != nil {
		return err
	}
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
		Distro:      n.distro,
		Audit:       n.audit,
		Requests:    requests,
		Observer:    n.observer,
		Site:        n.site,
		Log:         n.log,
	}, routes...)
	if err != nil {
		return err
	}
	if n.peer != nil {
		n.peer.HandleHTTP(n.api)
	}
	n.watch()
	return nil
}

// routes builds the services that only the API needs, and returns all routes.
func (n *Node) routes(requests *middleware.Metrics) ([][]middleware.Route, error) {
	masker, err := n.masker()
	if err != nil {
		return nil, err
	}
	n.others = peers.Alone(n.ops.Address())
	if n.peer != nil {
		n.others = peers.New(n.ops.Address(), n.members, n.peer)
	}
	listening := listeners.New(n.config, n.others, n.auth)
	spaces := namespace.New(n.rows, n.gate.KeepNamespaces(n.writer(n.rows)), n.confirm(n.rows), n.servicesIn)
	on := n.switchedOn(listening)
	cards, err := n.openCards(context.Background(), on)
	if err != nil {
		return nil, err
	}
	steering, err := openSteering(context.Background(), n, on, spaces)
	if err != nil {
		return nil, err
	}
	state := n.openNodes(on)
	n.monitor = n.openMonitor(on, state, spaces, masker, requests)
	acts := bulk.NewActs(on.config, on.listeners, on.naming, func(ip string, port uint16) bool {
		return n.owner(naming.Address(ip, port)) == n.ops.Address()
	})

	if n.reliability.Deps, err = openReliability(context.Background(), n); err != nil {
		return nil, err
	}
	account := accounts.Deps{
		Auth: n.auth, Guard: n.guard, Audit: n.audit, Namespaces: spaces, Preferences: preference.New(n.rows, n.writer(n.rows)), Peers: n.others,
		Events: n.monitor.Events, ContextPath: n.set.Server.ContextPath, SetUp: n.mayStart,
	}
	names := registry.Deps{
		Naming: n.naming, Nodes: state, Ops: n.ops, Pushes: n.pushes, Owner: n.owner, Queries: n.queries, Intentions: n.intentions,
		MaxMetadata: n.set.Naming.MaxMetadataLength, NoParamCheck: !n.set.Naming.ParamCheck,
	}
	conf := configs.Deps{
		Queries: n.queries,
		Config:  n.config, Listeners: listening, Namespaces: spaces, Peers: n.others, Masker: masker, Lot: n.lot, Log: n.log, NoParamCheck: !n.set.Naming.ParamCheck,
	}
	why := causes.New(n.naming, n.prober, n.others, n.owner)
	var metrics http.Handler
	if n.set.Metrics.Enabled {
		metrics = promhttp.HandlerFor(n.reg, promhttp.HandlerOpts{})
	}
	all := [][]middleware.Route{
		system.Routes(system.Deps{
			Ops: n.ops, Nodes: state, Agreement: n.agreement, Namespaces: spaces, Probed: n.probed, Metrics: metrics,
			SetUp: n.setUp(), ContextPath: n.set.Server.ContextPath,
		}),
		openDiagnosis(n, on, state, why),
		openTimeMachine(n, spaces, masker),
		accounts.Routes(account),
		accounts.ConsoleRoutes(account),
		registry.Routes(names),
		registry.ConsoleRoutes(registry.ConsoleDeps{
			Naming: n.naming, Nodes: state, MaxMetadata: names.MaxMetadata, NoParamCheck: names.NoParamCheck,
			Peers: n.others, Auth: n.auth, Listeners: on.listeners, Acts: acts, Causes: why,
		}),
		cards,
		registry.PluginRoutes(names),
		steering,
		transferRoutes(n, on, spaces, masker),
		domains.Routes(n.domains),
		configs.Routes(conf),
		configs.ApplyRoutes(conf, n.applier),
		configs.ConsoleRoutes(conf),
		reliability.Routes(n.reliability.Deps),
		traffic.Routes(traffic.Deps{Rules: rules.New(n.config), Config: n.config, Namespaces: spaces, Masker: masker, NoParamCheck: conf.NoParamCheck}),
		console.Routes(console.Deps{Monitor: n.monitor, Auth: n.auth, Guard: n.guard, SetUp: n.mayStart, Closing: n.lot.Closing(), About: n.about()}),
		console.BulkRoutes(console.BulkDeps{
			Acts: acts, Config: on.config, Listeners: on.listeners, Naming: on.naming, Namespaces: spaces, Masker: masker, Audit: n.audit,
		}),
		openapi.Routes(openapi.Deps{Table: func() []*middleware.Route { return n.api.Routes() }, Version: n.version, ContextPath: n.set.Server.ContextPath}),
	}
	all = append(all, drafts.Routes(drafts.Deps{Drafts: n.drafts, Gate: n.gate, Namespaces: spaces, Masker: masker}, all))
	if n.set.Metrics.Discovery {
		all = append(all, registry.PrometheusRoutes(names))
	}
	return all, nil
}

// masker returns what hides secrets at the console, nil if they are shown.
func (n *Node) masker() (*mask.Masker, error) {
	if !n.set.Console.Mask {
		return nil, nil //nolint:nilnil // none
	}
	m, err := mask.New(n.set.Console.MaskKeys)
	if err != nil {
		return nil, fmt.Errorf("pharos.console.mask.keys: %w", err)
	}
	return m, nil
}

// modules are the services that the function mode leaves on; the others are nil.
type modules struct {
	config    *config.Service
	listeners *listeners.Service
	naming    *naming.Service
}

func (n *Node) switchedOn(l *listeners.Service) modules {
	m := modules{n.config, l, n.naming}
	if !n.set.Server.HasConfig() {
		m.config, m.listeners = nil, nil
	}
	if !n.set.Server.HasNaming() {
		m.naming = nil
	}
	return m
}

func (n *Node) openNodes(on modules) *nodes.Service {
	o := nodes.Options{
		Ops: n.ops, Peers: n.others, Config: on.config, Naming: on.naming, Clients: n.rpc, Agreement: n.agreement,
		Mode: n.mode(), Version: n.version, Started: time.Now(), Polls: n.lot.Parked,
		Connections: func() int {
			if open := n.open.Load(); open != nil {
				return int((*open)())
			}
			return 0
		},
	}
	if n.peer != nil {
		o.Self, o.Members = n.nodeState, n.memberStates
	}
	return nodes.New(o)
}

func (n *Node) openMonitor(on modules, state *nodes.Service, spaces *namespace.Service, masker *mask.Masker, requests *middleware.Metrics) *live.Monitor {
	o := live.Options{
		Nodes: state, Peers: n.others, Config: on.config, Naming: on.naming, Auth: n.auth, Namespaces: spaces, Pushes: n.pushes, Masker: masker,
		Enforced: n.set.Auth.Client() == settings.AuthEnforce, Requests: requests.Totals,
	}
	if n.raft != nil {
		o.Leader = n.leadership
	}
	return live.New(o)
}

// setUp returns what the server shows of how it was set up.
func (n *Node) setUp() system.SetUp {
	s := system.SetUp{State: n.state, ConfDir: filepath.Join(n.set.Data.Dir, "conf")}
	if n.loaded != nil {
		s.Settings = func() system.Settings { return settingsOf(n.loaded) }
	}
	return s
}

// readyFor returns why clients should not use a module of this node yet, nil if they may.
// Service discovery does not need a leader.
func (n *Node) readyFor(m middleware.Module) error {
	if m != middleware.Naming {
		return n.configsReady()
	}
	if !n.naming.Ready() {
		return errInstances
	}
	return nil
}

var errInstances = errors.New("the instances that the other nodes hold have not been received yet")
