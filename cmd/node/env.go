package node

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/bundle"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/fleet"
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
	egress   egress.Rule    // restricts outgoing connections made on behalf of clients
	limiter  *fleet.Limiter // counts and limits each client's HTTP and gRPC requests

	loops         []func(context.Context) error // run from Node.Run until shutdown begins
	clusterLoops  []func(context.Context) error // cluster only: run until the last request completes
	reloadHooks   []func(context.Context) error // run after a Raft snapshot replaces the database
	warmUpHooks   []func(context.Context) error // run after Raft catches up, before the node is ready
	handoverHooks []func(context.Context)       // run before the node announces its departure
	closers       []func() error                // run by Node.Close, in reverse order
}

// newEnv validates and adjusts the settings. It leaves nothing open.
func newEnv(ctx context.Context, set *settings.Settings, o *Options) (e *env, err error) {
	e = &env{settings: *set, loaded: o.Loaded, version: o.Version, metrics: prometheus.NewRegistry(), network: o.Network}
	e.log, e.level = e.warnings.Tee(o.Log), cmp.Or(o.Level, new(slog.LevelVar))
	if e.network == nil {
		e.network = peer.TCP{}
	}
	if err = checkNacosSettings(e.loaded); err != nil {
		return nil, err
	}
	if err = e.preserveStandaloneMode(ctx); err != nil {
		return nil, err
	}
	if e.limiter, err = newLimiter(e); err != nil {
		return nil, err
	}
	e.egress, err = egress.New(e.settings.Outbound.Allow, e.settings.Outbound.Deny)
	return e, err
}

// mode returns the name of the server's mode, standalone or cluster.
func (e *env) mode() string {
	if e.settings.Cluster.Standalone {
		return settings.ModeStandalone
	}
	return settings.ModeCluster
}
