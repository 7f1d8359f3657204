package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/cmd/node/internal/retention"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/monitoring/bundle"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// env holds the process-wide values that every part shares, and the lifecycle hooks that the
// parts register. It holds no services. The hook lists are not locked: they are complete before
// Node.Run starts any goroutine that reads them.
type env struct {
	settings settings.Settings
	loaded   *settings.Loaded // source of each setting; nil if unknown
	version  string
	log      *slog.Logger
	level    *slog.LevelVar
	warnings bundle.Tail // recent log warnings, for support bundles
	metrics  *prometheus.Registry
	observer middleware.Observer // slow request log and tracer; see openTelemetry
	network  peer.Transport
	dev      *Dev             // nil for a regular server
	egress   egress.Rule      // restricts outgoing connections made on behalf of clients
	limiter  *clients.Limiter // counts and limits each client's HTTP and gRPC requests
	memory   *conn.Memory     // limits the HTTP and gRPC requests in progress
	inputs   inputs           // built from the settings by the startup checks

	delaysStop bool // see Options.DelayStop

	retention *retention.Clock // the clock for deleting old data

	unsupported doctor.Unsupported // requests for missing features, over HTTP and gRPC

	loops         []func(context.Context) error // run from Node.Run until shutdown begins
	clusterLoops  []func(context.Context) error // cluster only: run until the last request completes
	reloadHooks   []func(context.Context) error // run after a Raft snapshot replaces the database
	warmUpHooks   []func(context.Context) error // run after Raft catches up, before the node is ready
	handoverHooks []func(context.Context)       // run before the node announces its departure
	closers       []func() error                // run by Node.Close, in reverse order

	leases lease.Clock   // omits the pauses of this process from timeouts
	disk   stall.Monitor // detects a stall of the data directory
}

// newEnv returns an env for the startup checks, which complete it.
func newEnv(set *settings.Settings, o *Options) *env {
	e := &env{settings: *set, loaded: o.Loaded, version: o.Version, metrics: prometheus.NewRegistry(), network: o.Network, dev: o.Dev}
	e.log, e.level = e.warnings.Tee(o.Log), cmp.Or(o.Level, new(slog.LevelVar))
	e.delaysStop = o.DelayStop
	e.memory = conn.NewMemory(doctor.UsableMemory(), set.Limits.Upload)
	if e.network == nil {
		e.network = peer.TCP{}
	}
	return e
}

// mode returns the name of the server's mode, standalone or cluster.
func (e *env) mode() string {
	if e.settings.Cluster.Standalone {
		return settings.ModeStandalone
	}
	return settings.ModeCluster
}

// close runs the closers in reverse order.
func (e *env) close() error {
	var err error
	for _, c := range slices.Backward(e.closers) {
		err = errors.Join(err, c())
	}
	e.closers = nil
	return err
}
