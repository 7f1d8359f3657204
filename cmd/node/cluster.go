package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/ops"
)

const (
	raftDir = "raft" // in the data directory: the log and its snapshots

	farewell = 2 * time.Second // for announcing to the others that this node leaves

	// voteTime is how long a node that could serve clients waits for its vote.
	voteTime = 15 * time.Second

	// reloadTime limits the reading of all rows after a snapshot has replaced them.
	reloadTime = time.Minute
)

// The reasons why a node of a cluster is not ready, in their order.
var (
	errUnfounded = errors.New("the log of the cluster is not caught up yet")
	errCold      = errors.New("the instances that the other nodes hold are not here yet")
	errRemoved   = errors.New("this node was taken out of its cluster; start it with --join to bring it back")
	errStopping  = errors.New("this server is stopping")
)

// openCluster builds the additional parts of a member of a cluster: its id, its peer, the
// membership and the replicated log. On a standalone server all of them stay nil.
//
// Parts that call other nodes register their calls between here and Run.
func (n *Node) openCluster(ctx context.Context) error {
	if n.set.Cluster.Standalone {
		return n.alone()
	}
	src, join, err := source(n.set)
	if err != nil {
		return err
	}
	credentials, err := trust(n.set)
	if err != nil {
		return err
	}
	if n.self, err = ownAddress(ctx, n.set, src, join); err != nil {
		return err
	}
	if n.id, err = nodeID(n.set.Data.Dir); err != nil {
		return err
	}
	s := n.set.Server
	addr := net.JoinHostPort(n.self, strconv.Itoa(s.Port))
	n.peer, err = peer.New(peer.Options{
		Self:        peer.Ident{ID: n.id, Member: addr},
		Listen:      net.JoinHostPort(s.Bind, strconv.Itoa(s.PeerPort())),
		Credentials: credentials, Transport: n.network, Logger: n.log, Tracer: peerTracer(n.observer.Tracer),
	})
	if err != nil {
		return err
	}
	n.closers = append(n.closers, n.peer.Close)
	n.members, err = cluster.New(cluster.Options{
		ID: n.id, Self: addr, Peer: n.peer, Source: src, Join: join, Roster: filepath.Join(n.set.Data.Dir, rosterFile),
		Meta: n.meta, Logger: n.log, FailLimit: n.set.Cluster.FailAccess, FirstLoads: firstLoads(n.set.Cluster),
	})
	if err != nil {
		return err
	}
	n.bring.Store(&errUnfounded)
	return n.openLog(ctx, len(join) > 0)
}

// alone refuses the data directory of a member of a cluster: the writes of a standalone
// server would not be in the log.
func (n *Node) alone() (err error) {
	dir := filepath.Join(n.set.Data.Dir, raftDir)
	member, err := raftlog.HasLog(dir)
	if err != nil {
		return err
	}
	if member {
		return fmt.Errorf("the data directory %s belongs to a member of a cluster: start it with --mode cluster and its members; "+
			"or, to have it stand alone for good with the data it has, remove %s first", n.set.Data.Dir, dir)
	}
	n.self, err = selfAddress(n.set.Cluster)
	return err
}

// follow makes the services observe what the log writes to the embedded database, from
// whichever node. Their memory is as new as the rows when a write, or a snapshot, counts
// as applied.
func (n *Node) follow() {
	if n.raft == nil {
		return
	}
	n.db.ObserveRestore(func() {
		ctx, cancel := context.WithTimeout(context.Background(), reloadTime)
		defer cancel()
		err := errors.Join(n.naming.Reload(ctx), n.domains.Zones.Reload(ctx), n.cards.Reload(ctx), n.intentions.Reload(ctx), n.plans.Reload(ctx))
		err = errors.Join(err, n.drafts.Reload(ctx))
		if n.rows == n.db {
			err = errors.Join(err, n.config.Load(ctx), n.auth.Reload(ctx))
		}
		err = errors.Join(err, n.reliability.SLA.Reload(ctx), n.reliability.Alarms.Reload(ctx))
		if err != nil {
			n.log.Error("what a snapshot brought cannot be read and is tried again", "error", err)
			n.config.Reload()
			n.auth.Stale()
		}
	})
	if n.rows != n.db {
		return
	}
	n.db.Observe(func(op persistence.Op, _ persistence.Result) {
		switch op.(type) {
		case persistence.CreateUser, persistence.UpdatePassword, persistence.RemoveUser, persistence.AddRole, persistence.RemoveRole,
			persistence.AddPermission, persistence.RemovePermission, persistence.RevokeTokens, persistence.EndSession:
			n.auth.Stale()
		}
	})
}

// meta returns the description of this node for the others.
func (n *Node) meta() cluster.Meta {
	m := cluster.Meta{Version: n.version, LogVersion: persistence.LogVersion, GRPCPort: n.set.Server.GRPCPort(), Extra: map[string]string{}}
	if n.set.Cluster.Learner {
		m.Extra[raftlog.LearnerKey] = "true"
	}
	return m
}

// leads reports whether this node does the tasks that only one node may do.
func (n *Node) leads() bool { return n.raft == nil || n.raft.Leads() }

// Leads reports whether this node is the leader of its cluster, or standalone.
func (n *Node) Leads() bool { return n.leads() }

// operations returns what operators can query and change of the cluster, nil on a
// standalone server.
func (n *Node) operations() *ops.Cluster {
	if n.raft == nil {
		return nil
	}
	return &ops.Cluster{
		Peer: n.peer, Members: n.members, Log: n.raft, Version: n.version, Configs: n.rows == n.db,
		Lookup: func(kind string) (cluster.Source, error) {
			if kind == "address-server" {
				return addressServer(n.set)
			}
			src, _, err := source(n.set)
			return src, err
		},
	}
}

// crew has the loops that run from before the first request until after the last one.
// They are ended in reverse order, one after the other.
type crew struct {
	failed chan error
	stops  []func()
}

func (c *crew) start(ctx context.Context, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() { // ended by stop
		defer close(done)
		if err := run(ctx); err != nil {
			select {
			case c.failed <- err:
			default: // another one has ended before
			}
		}
	}()
	c.stops = append(c.stops, func() { cancel(); <-done })
}

func (c *crew) stop() {
	for _, stop := range slices.Backward(c.stops) {
		stop()
	}
}

// startCluster starts this node's part in its cluster. The goroutines in g end first,
// then those that stopCluster ends. It does nothing on a standalone server.
func (n *Node) startCluster(ctx context.Context, g *errgroup.Group, c *crew) error {
	if n.peer == nil {
		return nil
	}
	if _, err := n.peer.Listen(ctx); err != nil {
		return fmt.Errorf("%w; %s", err, cure(err))
	}
	if err := n.members.Load(ctx); err != nil {
		return err
	}
	c.start(ctx, n.peer.Run)
	c.start(ctx, n.members.Run)
	c.start(ctx, n.raft.Run)
	for _, run := range n.crew {
		c.start(ctx, run)
	}
	g.Go(func() error {
		var err error
		select {
		case err = <-c.failed:
		case <-ctx.Done():
		}
		n.sayGoodbye(ctx)
		return err
	})
	g.Go(func() error { return n.bringUp(ctx) })
	return nil
}

// sayGoodbye hands over this node's records and announces to the others that it leaves,
// while requests in progress are still answered. New ones are forwarded to the other
// nodes.
func (n *Node) sayGoodbye(ctx context.Context) {
	n.bring.Store(&errStopping)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewell)
	defer cancel()
	for _, fn := range n.handover {
		fn(ctx)
	}
	n.members.Leave(ctx)
}

// stopCluster ends what requests depend on, after the last one: first what feeds the log,
// then the log, and the peer last.
func (*Node) stopCluster(c *crew) error {
	c.stop()
	select {
	case err := <-c.failed:
		return err
	default:
		return nil
	}
}

// bringUp makes this node ready: it waits until the log has caught up with what the
// cluster had written, then for the data that is not in the log.
func (n *Node) bringUp(ctx context.Context) error {
	for !n.caughtUp(ctx) {
		n.cutOff.Store(true)
		n.seeUncreated(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
	n.founded.Store(true)
	n.uncreated.Store(false)
	n.awaitVote(ctx)
	if err := n.auth.Reload(ctx); err != nil {
		n.log.Warn("users and permissions cannot be read yet", "error", err)
	}
	if err := n.firstAdmin(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	if !n.bring.CompareAndSwap(&errUnfounded, &errCold) {
		return nil
	}
	for _, fn := range n.warmUp {
		if err := fn(ctx); err != nil {
			return err
		}
	}
	if !n.bring.CompareAndSwap(&errCold, nil) { // it is stopping already
		return nil
	}
	n.members.SetState(cluster.Up)
	n.log.Info("this node is ready", "id", n.id, "addr", n.members.Self(), "members", len(n.members.View().Members))
	n.announceCode()
	return nil
}

// configsReady returns why clients should not use the configs of this node yet, nil if they may.
// Those in a MySQL do not need the log, so a node that finds no leader does not wait for one.
func (n *Node) configsReady() error {
	err := n.ready()
	if n.rows != n.db && n.cutOff.Load() && (errors.Is(err, errUnfounded) || errors.Is(err, errCold)) {
		return nil
	}
	return err
}

// knowsPolicies refuses a write to a MySQL that a review policy may forbid. Policies are in the
// log, and one may have been set while this node was down.
func (n *Node) knowsPolicies() error {
	if n.raft == nil || n.rows == n.db || n.founded.Load() {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"this node has not reached a majority of its cluster since its start, so it does not know which changes need a review: nothing was written, start the other nodes")
}

// admit is the gate before each direct change of a config.
func (n *Node) admit(k persistence.ConfigKey) error {
	return cmp.Or(n.knowsPolicies(), n.gate.Admit(k))
}

// awaitVote waits until this node counts for the majority, as an operator who sees that
// it is ready may remove another one. The wait is limited, because the node can serve
// clients without a vote.
func (n *Node) awaitVote(ctx context.Context) {
	wait, cancel := context.WithTimeout(ctx, voteTime)
	defer cancel()
	if err := n.raft.AwaitVote(wait); err != nil && ctx.Err() == nil {
		n.log.Warn("this node has no vote in the log yet", "error", err)
	}
}

// caughtUp reports whether this node's rows include all that the cluster had written at
// the time of the call.
func (n *Node) caughtUp(ctx context.Context) bool {
	err := n.raft.Read(ctx)
	if err != nil && ctx.Err() == nil {
		n.log.Warn("the cluster has no leader yet, or none that this node reaches", "error", err)
	}
	return err == nil
}
