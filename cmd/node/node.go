package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"

	"github.com/pharos-registry/pharos/cmd/node/internal/retention"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/monitoring/detect"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/operations/copier"
)

// Options holds the dependencies that the caller of New provides.
type Options struct {
	Log      *slog.Logger
	Level    *slog.LevelVar   // the level of Log, which operators can change through the API
	Version  string           // the Pharos version that is reported to other nodes and operators
	Loaded   *settings.Loaded // the source of each setting; if nil, the console omits settings
	Network  peer.Transport   // carries client and peer connections; nil means TCP
	Terminal io.Writer        // receives the startup banner; nil disables it

	// CheckPorts makes New fail if Run could not open a port, so that such a startup writes nothing.
	CheckPorts bool

	// DelayStop lets a cluster node delay its stop for a proxy. The node then handles the next SIGINT or
	// SIGTERM itself, by ending the delay.
	DelayStop bool

	// Dev makes the node a development server. It is nil for a regular server.
	Dev *Dev
}

// Dev holds the ports of a development server, which the caller has already opened. Such a server
// rejects HTTP requests that an outside web page may have sent, ignores the OTEL_* environment
// variables, and does not ask for an administrator.
type Dev struct {
	HTTP, GRPC net.Listener

	SampleData bool // the console labels the data as sample data
}

// Node is a Pharos server. It constructs and connects the parts, and serves them on its ports.
// No part holds a reference to the Node.
type Node struct {
	env *env

	storage *storagePart
	cluster *clusterPart
	store   *dataStore
	copier  *copier.Copier // nil without an external database
	auth    *authPart
	tls     *tlsPart

	naming     *namingPart
	config     *configPart
	dns        *dnsPart
	governance *governancePart
	alarms     *alarmPart
	rpc        *rpcPart
	operations operations

	queries       *usage.Queries        // records client lookups for all protocols
	tombstones    *namespace.Tombstones // records deleted namespaces
	requests      *middleware.Metrics
	masker        *mask.Masker
	connBudget    *conn.Budget                 // limits connections across all client ports
	httpConnCount atomic.Pointer[func() int64] // counts HTTP connections; nil until the port is open
	terminal      io.Writer

	api       *controller.API
	accessLog *middleware.AccessLog // nil if disabled
	site      controller.Site       // nil without a console
}

// New builds a node and opens its databases. It starts no loops and opens no ports; Run does both.
// If the startup checks fail, it reports all problems and writes nothing. The caller must call Close.
func New(set settings.Settings, o Options) (*Node, error) {
	e := newEnv(&set, &o)
	awaitPredecessor(e)
	s := startup{env: e, ports: o.CheckPorts}
	s.check(context.Background())
	if len(s.problems) > 0 {
		return nil, errors.Join(s.err(), e.close())
	}
	n := &Node{
		env: e, terminal: o.Terminal, masker: e.inputs.masker, site: e.inputs.site, queries: usage.NewQueries(),
		requests: middleware.NewMetrics(e.metrics), connBudget: conn.NewBudget(maxConnections(set.Limits)),
	}
	if err := n.build(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// build constructs the parts in dependency order.
func (n *Node) build() (err error) {
	ctx := context.Background()
	if err = n.buildStorage(ctx); err != nil {
		return err
	}
	if err = n.buildSecurity(ctx); err != nil {
		return err
	}
	if err = n.buildServices(ctx); err != nil {
		return err
	}
	if n.rpc, err = newRPC(n.env, n.store, n.cluster, n.tls, n.governance.mcp, &rpcDeps{
		auth: n.auth.service, guard: n.auth.guard, audit: n.auth.audit,
		naming: n.naming.service, hub: n.naming.hub,
		intentions: n.naming.intentions, config: n.config.service, queries: n.queries, requests: n.requests,
	}); err != nil {
		return err
	}
	if err = n.buildOperations(ctx); err != nil {
		return err
	}
	return n.openAPI()
}

// buildStorage opens the databases and the cluster that replicates them.
func (n *Node) buildStorage(ctx context.Context) (err error) {
	if n.storage, err = newStorage(ctx, n.env); err != nil {
		return err
	}
	n.env.watchDisk()
	n.env.retention = retention.Open(filepath.Join(n.env.settings.Data.Dir, clockFile), n.env.log)
	n.env.loops = append(n.env.loops, n.env.retention.Run)
	n.env.openTelemetry(ctx)
	n.store = newDataStore(n.env, n.storage)
	n.cluster = newCluster(n.env, n.storage, n.store.Embedded)
	var recoveryCopy *recoverycopy.Copy
	if n.storage.external != nil {
		if n.copier, err = newCopier(ctx, n.env, n.store, n.cluster); err != nil {
			return err
		}
		recoveryCopy = n.copier.Copy()
		if err = n.storage.warnOfUnmigratedData(ctx); err != nil {
			return err
		}
	}
	n.storage.warnOfNacosDifferences(ctx)
	n.env.loops = append(n.env.loops, func(ctx context.Context) error { return n.storage.watchDamage(ctx, n.cluster.raft) })
	return n.cluster.open(ctx, recoveryCopy)
}

// buildSecurity builds authentication and TLS.
func (n *Node) buildSecurity(ctx context.Context) (err error) {
	if n.auth, err = newAuth(ctx, n.env, n.store, n.cluster); err != nil {
		return err
	}
	if n.cluster.writes != nil {
		n.cluster.writes.ServeLog(n.auth.service)
	}
	n.tls, err = newTLS(n.env, n.cluster.self)
	return err
}

// buildServices builds naming, config, DNS, governance and the change history.
func (n *Node) buildServices(ctx context.Context) (err error) {
	e, store, c := n.env, n.store, n.cluster
	if n.tombstones, err = namespace.OpenTombstones(ctx, namespace.TombstoneOptions{
		Store: store.recordStore(), Rows: store.mainDB, Auth: n.auth.service,
	}); err != nil {
		return err
	}
	if n.naming, err = newNaming(ctx, e, store, c, namingDeps{
		guard: n.auth.guard, tombstones: n.tombstones, restarted: n.storage.dbExisted || clusterExisted(ctx, c.recovery),
	}); err != nil {
		return err
	}
	if n.config, err = newConfig(ctx, e, store, c, &configDeps{
		auth: n.auth.service, tombstones: n.tombstones, places: n.naming.rolloutPlaces(), countServices: n.naming.countServices,
	}); err != nil {
		return err
	}
	if n.dns, err = newDNS(ctx, e, store, c, dnsDeps{
		naming: n.naming.service, intentions: n.naming.intentions, queries: n.queries, healthSwitches: health.Registry{Naming: n.naming.service}.Switches,
	}); err != nil {
		return err
	}
	if n.governance, err = newGovernance(ctx, e, store, c, &governanceDeps{
		naming: n.naming.service, hub: n.naming.hub, intentionGate: n.naming.intentions,
		timings: &n.naming.timings, namingStore: n.naming.registryStore(),
		config: n.config.service, approvalGate: n.config.approvalGate, auth: n.auth.service, queries: n.queries,
		serviceAlarms: func() []rollout.Alarm { return detect.ServiceAlarms(n.alarms.service) },
		connected:     func() map[string]bool { return n.rpc.clientAddresses() },
	}); err != nil {
		return err
	}
	n.governance.openMCP(n.tombstones)
	n.buildChangeHistory()
	return nil
}

// Leads reports whether this node is the Raft leader. A standalone server always is.
func (n *Node) Leads() bool { return n.cluster.raft == nil || n.cluster.raft.Leads() }

// Handler returns the handler of the HTTP API.
func (n *Node) Handler() http.Handler { return n.api }

// Close releases the resources that New opened.
func (n *Node) Close() error { return n.env.close() }
