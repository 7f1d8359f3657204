package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/service/fuzzy"
	"github.com/pharos-registry/pharos/service/lock"
	"github.com/pharos-registry/pharos/service/naming"
)

// grpcLeaveTimeout is how long gRPC clients get to reconnect elsewhere during shutdown. Clients
// reconnect immediately unless they know no other server.
const leaveTime = 2 * time.Second

// open builds the gRPC server and its handlers.
func (n *Node) openRPC() error {
	set := n.set.GRPC
	o := rpc.Options{
		Naming: n.naming, Hub: n.hub, Stats: n.pushes, Guard: n.guard, Audit: n.audit, Log: n.log,
		Metrics: rpc.NewMetrics(n.reg), Requests: n.requests, Observer: n.observer, Queries: n.queries, Intentions: n.intentions,
		Self: n.self, Ready: n.configsReady, Drained: &n.drained, Evacuating: &n.evacuating, Off: off(n.set.Server),
		MaxMessage: int(set.MaxMessage), MaxMetadata: n.set.Naming.MaxMetadataLength, NoParamCheck: !n.set.Naming.ParamCheck,
		AckTimeout: n.set.Naming.PushTimeout, Leave: min(leaveTime, n.set.Limits.Drain),
		KeepAliveTime: set.KeepAliveTime, KeepAliveTimeout: set.KeepAliveTimeout, PermitKeepAlive: set.PermitKeepAlive,
	}
	if n.members != nil {
		o.Place = func() (i, of int) {
			v := n.members.View()
			return max(0, slices.IndexFunc(v.Members, func(m cluster.Member) bool { return m.Addr == v.Self })), max(1, len(v.Members))
		}
	}
	if n.rpcTLS != nil {
		o.Credentials = rpc.TLS(n.rpcTLS, n.grpcAllowsPlaintext())
	}
	if n.grpcAllowsPlaintext() {
		n.log.Warn("TLS is enabled, but the gRPC port still accepts plaintext connections", "port", n.set.Server.GRPCPort(),
			"fix", "enable gRPC TLS in every client, then set nacos.remote.server.rpc.tls.compatibility=false")
	}
	var err error
	n.listens = rpc.NewConfigs(n.config, n.guard, n.log)
	watches, locks := n.openFuzzy(), n.openLocks()
	if n.rpc, err = rpc.New(o, slices.Concat(n.listens.Types(), watches.Types(), locks.Types())...); err != nil {
		return err
	}
	n.rpc.OnClosed(n.listens.Closed)
	n.rpc.OnClosed(watches.Closed)
	n.rpc.OnClosed(locks.Closed)
	n.reauthorizeSubscribers(watches)
	n.reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_grpc_connections", Help: "Number of open gRPC client connections.",
	}, func() float64 { return float64(n.rpc.Count()) }))
	return nil
}

// reauthorizeSubscribers rechecks subscriptions, listeners and fuzzy watches whenever permissions
// change.
func (n *Node) reauthorizeSubscribers(watches rpc.Fuzzy) {
	if !n.guard.EnforcesClients() {
		return
	}
	n.naming.AuthorizeSubscribers(func(user string, k naming.Key) bool { return n.guard.MayFollow(user, k.Resource()) })
	n.loops = append(n.loops, func(ctx context.Context) error {
		return n.auth.WatchPermissions(ctx, func() {
			n.naming.Reauthorize()
			n.listens.Reauthorize()
			watches.Configs.Reauthorize()
			watches.Services.Reauthorize()
		})
	})
}

// openFuzzyWatches builds the watches that match configs and services by pattern.
func (n *Node) openFuzzy() rpc.Fuzzy {
	const serviceBatch = 10 // not configurable in Nacos
	c, s := n.set.Config, n.set.Naming
	f := rpc.Fuzzy{
		Configs:  fuzzy.Configs(n.config.Cache(), fuzzy.Limits{Patterns: c.FuzzyPatterns, Matches: c.FuzzyMatches, Batch: c.PushBatch}),
		Services: fuzzy.Services(n.naming, fuzzy.Limits{Patterns: s.FuzzyPatterns, Matches: s.FuzzyMatches, Batch: serviceBatch}),
		Guard:    n.guard,
	}
	n.loops = append(n.loops, f.Configs.Run, f.Services.Run)
	return f
}

// openLocks builds the distributed lock service. Locks are always stored in the embedded database.
func (n *Node) openLocks() rpc.Locks {
	set := n.set.Locks
	s := lock.New(lock.Options{DB: n.db, Write: n.writer(n.db), Leads: n.leads, Elected: n.elected, Log: n.log, Lease: set.Lease, MaxLease: set.MaxLease, Max: set.Max})
	n.loops = append(n.loops, s.Run)
	return rpc.Locks{Service: s}
}

// listenRPC opens the gRPC port.
func (n *Node) listenRPC(ctx context.Context) (net.Listener, error) {
	l, err := n.network.Listen(ctx, net.JoinHostPort(n.set.Server.Bind, strconv.Itoa(n.set.Server.GRPCPort())))
	if err != nil {
		return nil, fmt.Errorf("failed to open the gRPC port (HTTP port + 1000): %w; %s", err, cure(err))
	}
	l, _ = n.budget.Limit(l, "") // no rejection message in HTTP/2; clients try the next server
	return l, nil
}
