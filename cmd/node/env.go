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
)

// env holds the process-wide values that every part shares, and the lifecycle hooks that the
// parts register. It holds no services. The hook lists are not locked: they are complete before
// Node.Run starts any goroutine that reads them.
type env struct {
	set      settings.Settings
	loaded   *settings.Loaded // source of each setting; nil if unknown
	version  string
	log      *slog.Logger
	level    *slog.LevelVar
	warnings bundle.Tail // recent log warnings, for support bundles
	reg      *prometheus.Registry
	observer middleware.Observer // slow request log and tracer; see openTelemetry
	network  peer.Transport
	egress   egress.Rule // restricts outgoing connections made on behalf of clients

	loops    []func(context.Context) error // run from Node.Run until shutdown begins
	lasting  []func(context.Context) error // cluster only: run until the last request completes
	reloads  []func(context.Context) error // run after a Raft snapshot replaces the database
	warmUp   []func(context.Context) error // run after Raft catches up, before the node is ready
	handover []func(context.Context)       // run before the node announces its departure
	closers  []func() error                // run by Node.Close, in reverse order
}

// newEnv validates and adjusts the settings. It leaves nothing open.
func newEnv(ctx context.Context, set *settings.Settings, o *Options) (n *env, err error) {
	n = &env{set: *set, loaded: o.Loaded, version: o.Version, reg: prometheus.NewRegistry(), network: o.Network}
	n.log, n.level = n.warnings.Tee(o.Log), cmp.Or(o.Level, new(slog.LevelVar))
	if n.network == nil {
		n.network = peer.TCP{}
	}
	if err = refuseFormer(n.loaded); err != nil {
		return nil, err
	}
	if err = n.settlePods(ctx); err != nil {
		return nil, err
	}
	n.egress, err = egress.New(n.set.Outbound.Allow, n.set.Outbound.Deny)
	return n, err
}

// mode returns the name of the server's mode, standalone or cluster.
func (n *env) mode() string {
	if n.set.Cluster.Standalone {
		return settings.ModeStandalone
	}
	return settings.ModeCluster
}
