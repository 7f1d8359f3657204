// Package node builds one server from its parts. It is the only package that knows all of them.
package node

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/dns"
	"github.com/pharos-registry/pharos/controller/domains"
	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/agreement"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/backup"
	"github.com/pharos-registry/pharos/service/bundle"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/health"
	"github.com/pharos-registry/pharos/service/intention"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/ops"
	"github.com/pharos-registry/pharos/service/peers"
	"github.com/pharos-registry/pharos/service/push"
	"github.com/pharos-registry/pharos/service/review"
	"github.com/pharos-registry/pharos/service/rollout"
	"github.com/pharos-registry/pharos/service/usage"
)

// Options has what New gets from its caller, and what tests replace.
type Options struct {
	Log      *slog.Logger
	Level    *slog.LevelVar   // the level of Log, for the endpoints that set it
	Version  string           // of Pharos, as other nodes and operators see it
	Loaded   *settings.Loaded // where each setting comes from, for the console; nil is not shown
	Network  peer.Transport   // where this node listens and finds its peers; nil is TCP
	Terminal io.Writer        // where a person is greeted once the server listens; nil is none
}

// Node is one server.
type Node struct {
	set      settings.Settings
	log      *slog.Logger
	reg      *prometheus.Registry
	version  string
	network  peer.Transport
	terminal io.Writer

	egress egress.Rule // where it may connect to on behalf of clients

	self string          // the address or name by which others know this node
	db   *persistence.DB // in the data directory
	rows *persistence.DB // of configs, namespaces and users: db, or a MySQL
	ops  *ops.Service
	api  *controller.API

	others  *peers.Nodes  // as the console asks them
	monitor *live.Monitor // what the console shows
	backups *backup.Service
	copier  *copier // nil without a MySQL
	cards   *card.Service
	queries *usage.Queries

	intentions *intention.Gate
	plans      *rollout.Service

	naming  *naming.Service
	memory  *naming.Memory // of its instances, for the next start
	used    bool           // the data directory has a database from before this start
	hub     *push.Hub
	pushes  *push.Stats
	prober  *health.Scheduler
	domains domains.Deps
	dns     *dns.Server // nil: off
	auth    *auth.Service
	guard   *middleware.Guard
	audit   *audit.Log
	tls     *tls.Config // nil: without TLS
	rpcTLS  *tls.Config // of gRPC; nil is none
	rpc     *rpc.Server
	listens *rpc.Configs // the listeners over gRPC
	code    string       // one-time, for creating the first administrator from another machine
	config  *config.Service
	applier *config.Applier
	gate    *review.Gate
	drafts  *review.Service
	lot     *park.Lot                    // where long polls wait
	access  *middleware.AccessLog        // nil is none
	site    controller.Site              // nil: no console
	budget  *conn.Budget                 // of connections
	open    atomic.Pointer[func() int64] // connections of the HTTP port
	loaded  *settings.Loaded             // nil: not known, as in tests

	cert     *certificate // for clients; nil: without TLS
	drained  atomic.Bool
	warnings bundle.Tail
	observer middleware.Observer

	// Of a member of a cluster; all nil on a standalone server.
	id        string
	peer      *peer.Node
	members   *cluster.Membership
	raft      *raftlog.Node
	syncer    *distro.Syncer     // of ephemeral instances
	distro    *middleware.Distro // forwards writes to their owners
	agreement *agreement.Auditor
	bring     atomic.Pointer[error]         // why the node is not ready yet; nil if it is
	founded   atomic.Bool                   // it has caught up with the log since its start
	cutOff    atomic.Bool                   // it found no leader at its start: see configsReady
	uncreated atomic.Bool                   // most members do not exist yet: see probed
	warmUp    []func(context.Context) error // run before the node is ready, once the log is caught up
	handover  []func(context.Context)       // run after the last request, before the node announces that it leaves
	crew      []func(context.Context) error // loops that outlive the requests; ended before the log

	reliability reliabilityParts

	loops   []func(context.Context) error // started by Run, ended by its context
	closers []func() error                // run backwards
}

// New builds a node. It opens the database, but starts no loop and opens no port: Run
// does.
func New(set settings.Settings, o Options) (_ *Node, err error) {
	n := &Node{set: set, log: o.Log, reg: prometheus.NewRegistry(), version: o.Version, network: o.Network, terminal: o.Terminal, loaded: o.Loaded}
	n.log = n.warnings.Tee(o.Log)
	n.queries = usage.NewQueries()
	n.budget = conn.NewBudget(connections(set.Limits))
	if n.network == nil {
		n.network = peer.TCP{}
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	if err = refuseFormer(o.Loaded); err != nil {
		return nil, err
	}
	if err = n.settlePods(context.Background()); err != nil {
		return nil, err
	}
	if n.egress, err = egress.New(set.Outbound.Allow, set.Outbound.Deny); err != nil {
		return nil, err
	}
	if err = n.openData(context.Background()); err != nil {
		return nil, err
	}
	n.warnOfFormer(context.Background())
	openTelemetry(context.Background(), n)
	if o.Level == nil {
		o.Level = new(slog.LevelVar)
	}
	if err = n.openCluster(context.Background()); err != nil {
		return nil, err
	}
	n.ops = ops.New(ops.Self{IP: n.self, Port: set.Server.Port}, n.ready, o.Level, n.operations())
	if err = n.openNaming(); err != nil {
		return nil, err
	}
	n.openPush()
	if err = errors.Join(openIntentions(context.Background(), n), n.openHealth()); err != nil {
		return nil, err
	}
	if err = n.openDNS(context.Background()); err != nil {
		return nil, err
	}
	if err = n.openAuth(context.Background()); err != nil {
		return nil, err
	}
	if err = n.openConfig(); err != nil {
		return nil, err
	}
	n.openShared()
	n.openAgreement()
	if err = errors.Join(openBackups(n), n.openAccessLog()); err != nil {
		return nil, err
	}
	if err = n.openTLS(); err != nil {
		return nil, err
	}
	if n.site, err = n.openSite(); err != nil {
		return nil, err
	}
	n.follow()
	n.observe()
	if err = n.openDistro(); err != nil {
		return nil, err
	}
	return n, n.openAPI()
}

// openData locks the data directory and opens the databases.
func (n *Node) openData(ctx context.Context) error {
	_, err := os.Stat(filepath.Join(n.set.Data.Dir, databaseFile))
	n.used = err == nil
	db, release, err := OpenEmbedded(n.set, n.log) //nolint:contextcheck // a file is opened as a whole
	if err != nil {
		return err
	}
	n.db = db
	n.closers = append(n.closers, release) // last of all: until then no other process may use the directory
	if n.set.Config.EncryptionKey != "" || len(n.set.Config.EncryptionOldKeys) > 0 {
		n.loops = append(n.loops, n.reseal)
	}
	return n.openRows(ctx)
}

// ready returns why clients should not use the node yet, nil if they may.
func (n *Node) ready() error {
	if n.raft == nil {
		return nil
	}
	if n.members.View().Removed {
		return errRemoved
	}
	if why := n.bring.Load(); why != nil {
		return *why
	}
	return n.raft.Failure()
}

// Handler returns the HTTP interface, as Run serves it.
func (n *Node) Handler() http.Handler { return n.api }

// Run serves until ctx ends, then lets requests in progress end. The first loop that
// fails ends all of them.
func (n *Node) Run(ctx context.Context) error {
	l, err := n.listen(ctx)
	if err != nil {
		return err
	}
	calls, err := n.listenRPC(ctx)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	if err := n.listenDNS(ctx); err != nil {
		return errors.Join(err, l.Close(), calls.Close())
	}
	g, gctx := errgroup.WithContext(ctx)
	c := &crew{failed: make(chan error, 1)}
	if err := n.startCluster(gctx, g, c); err != nil {
		return errors.Join(err, l.Close(), calls.Close())
	}
	for _, loop := range n.loops {
		g.Go(func() error { return loop(gctx) })
	}
	n.serve(gctx, g, l, n.api)
	g.Go(func() error { return n.rpc.Serve(gctx, calls) })
	console := n.listenConsole(ctx)
	if console != nil {
		n.serve(gctx, g, console, n.onConsolePort(n.api))
	}
	n.announce(console)
	if n.raft == nil {
		n.announceCode()
	}
	n.greet()
	err = g.Wait()
	return errors.Join(err, n.stopCluster(c))
}

// Close releases what New opened, last opened first.
func (n *Node) Close() error {
	var err error
	for _, c := range slices.Backward(n.closers) {
		err = errors.Join(err, c())
	}
	n.closers = nil
	return err
}
