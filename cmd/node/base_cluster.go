package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/drain"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/ops"
)

const (
	raftDir = "raft" // subdirectory for the Raft log and snapshots

	leaveNotice = 2 * time.Second // limits the handover and leave announcement

	// voterTimeout limits how long a starting node waits to become a Raft voter.
	voteTime = 15 * time.Second

	// reloadTimeout limits one attempt to reload all services after a snapshot is restored.
	reloadTime = time.Minute
)

// Reasons why a cluster node is not ready. clusterPart.notReady points to these variables, so the
// code compares their addresses.
var (
	errCatchingUp = errors.New("this node has not caught up with the cluster's Raft log yet")
	errLoading    = errors.New("this node is still loading service instances from the other nodes")
	errReloading  = errors.New("this node failed to load data from a Raft snapshot; see the server log")
	errRemoved    = errors.New("this node was removed from the cluster; restart it with --join to rejoin")
	errStopping   = errors.New("this server is shutting down")
)

// openMember creates the node ID, the peer transport, the membership and the Raft log. On a
// standalone server they all stay nil. Other parts must register their peer handlers before
// Node.Run starts the transport.
func (n *storagePart) openCluster(ctx context.Context) error {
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
		Meta: n.meta, Logger: n.log, Relay: true, FailLimit: n.set.Cluster.FailAccess, FirstLoads: firstLoads(n.set.Cluster),
	})
	if err != nil {
		return err
	}
	n.notReady.Store(&errCatchingUp)
	n.followSnapshots() //nolint:contextcheck // reloads continue after startup
	return n.openLog(ctx, len(join) > 0)
}

// openStandalone determines the address of a standalone server. It rejects the data directory of a
// cluster member, because standalone writes would bypass the Raft log.
func (n *storagePart) alone() (err error) {
	dir := filepath.Join(n.set.Data.Dir, raftDir)
	member, err := raftlog.HasLog(dir)
	if err != nil {
		return err
	}
	if member {
		return fmt.Errorf("data directory %s belongs to a cluster node; start the server with --mode cluster and the member list, "+
			"or delete %s to convert it permanently to a standalone server with its current data", n.set.Data.Dir, dir)
	}
	n.self, err = selfAddress(n.set.Cluster)
	return err
}

// reloadOnSnapshot runs the reload hooks whenever a snapshot replaces the database, and retries
// until they succeed. Raft waits for the hooks, so in-memory state is current by the time the
// snapshot counts as applied.
func (n *storagePart) followSnapshots() {
	ctx, cancel := context.WithCancel(context.Background())
	n.stopReloads = cancel
	n.db.ObserveRestore(func() {
		defer n.reloading.Store(false)
		for {
			err := n.reload(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			if !n.reloading.Swap(true) {
				n.log.Error("failed to load data from Raft snapshot; node is not ready and will retry", "error", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
}

func (n *storagePart) reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reloadTime)
	defer cancel()
	for _, read := range n.reloads {
		if err := read(ctx); err != nil {
			return err
		}
	}
	return nil
}

// memberMeta returns the metadata that this node advertises to other members.
func (n *storagePart) meta() cluster.Meta {
	m := cluster.Meta{Version: n.version, LogVersion: persistence.LogVersion, GRPCPort: n.set.Server.GRPCPort(), Extra: map[string]string{}}
	if n.set.Cluster.Learner {
		m.Extra[raftlog.LearnerKey] = "true"
	}
	return m
}

// isLeader reports whether this node runs leader-only tasks. A standalone server always does.
func (n *storagePart) leads() bool { return n.raft == nil || n.raft.Leads() }

// leaderChanged returns a channel that is closed when the leader may have changed. The channel is
// nil on a standalone server.
func (n *storagePart) elected() (changed <-chan struct{}) {
	if n.raft != nil {
		_, _, changed = n.raft.Leader()
	}
	return changed
}

// adminOptions returns the cluster components that the operator endpoints use, or nil on a
// standalone server.
func (n *storagePart) operations() *ops.Cluster {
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

// checkConfigsReady returns an error if this node cannot serve configs yet. Configs in an external
// database do not depend on Raft, so a node that found no leader at startup serves them anyway.
func (n *storagePart) configsReady() error {
	err := n.serving()
	if n.rows != n.db && n.cutOff.Load() && (errors.Is(err, errCatchingUp) || errors.Is(err, errLoading)) {
		return nil
	}
	if errors.Is(err, raftlog.ErrAgain) && !n.evacuating.Load() { // the disk is full, possibly on every node
		return nil
	}
	return err
}

// checkPoliciesLoaded rejects writes to an external database until this node has caught up with the
// Raft log. Approval policies are stored in the log, and a policy may have been added while this
// node was down.
func (n *storagePart) knowsPolicies() error {
	if n.raft == nil || n.rows == n.db || n.synced.Load() {
		return nil
	}
	return service.Errorf(service.Unavailable,
		"this node has not reached a quorum since startup, so it cannot determine which changes require approval; nothing was written; start the other nodes")
}

// awaitVoter waits until this node counts toward the quorum, because an operator may remove another
// node as soon as this node reports ready. The wait is limited, because a nonvoter can still serve
// clients.
func (n *storagePart) awaitVote(ctx context.Context) {
	wait, cancel := context.WithTimeout(ctx, voteTime)
	defer cancel()
	if err := n.raft.AwaitVote(wait); err != nil && ctx.Err() == nil {
		n.log.Warn("node is not a Raft voter yet", "error", err)
	}
}

// catchUp waits until this node has applied every write committed before the call, and reports
// whether it succeeded.
func (n *storagePart) caughtUp(ctx context.Context) bool {
	err := n.raft.Read(ctx)
	if err != nil && ctx.Err() == nil {
		n.log.Warn("waiting for a reachable Raft leader", "error", err)
	}
	return err == nil
}

// checkReady returns the reason why this node cannot serve clients, or nil if it can.
func (n *storagePart) ready() error {
	if n.raft == nil {
		return nil
	}
	if n.members.View().Removed {
		return errRemoved
	}
	if n.reloading.Load() {
		return errReloading
	}
	if why := n.notReady.Load(); why != nil {
		return *why
	}
	return n.raft.Failure()
}

// checkServing is like checkReady, but also fails while this node is moving its clients to
// healthier nodes.
func (n *storagePart) serving() error {
	err := n.ready()
	if err == nil && n.evacuating.Load() {
		return drain.ErrEvacuating
	}
	return err
}

// peerAddresses returns the peer addresses of all other members. It includes unresponsive members,
// which may recover at any time.
func (n *storagePart) peers() []string {
	v := n.members.View()
	var all []string
	for i := range v.Members {
		if m := &v.Members[i]; m.Addr != v.Self {
			all = append(all, m.PeerAddr())
		}
	}
	return all
}

// memberStates returns this node's view of every member, including itself.
func (n *storagePart) memberStates() []nodes.State {
	v := n.members.View()
	out := make([]nodes.State, 0, len(v.Members))
	for i := range v.Members {
		m := &v.Members[i]
		s := nodes.State{Address: m.Addr, State: m.State.String(), Self: m.Addr == v.Self, Version: m.Meta.Version}
		if !m.Refresh.IsZero() {
			s.Seen = m.Refresh.UnixMilli()
		}
		if s.Self {
			s.State = n.ops.State()
		}
		out = append(out, s)
	}
	return out
}

// leadership returns the current Raft leader and term for the console.
func (n *storagePart) leadership() live.Leadership {
	addr, term, changed := n.raft.Leader()
	l := live.Leadership{Term: term, All: n.rows == n.db, Changed: changed}
	if member, err := peer.MemberOf(addr); err == nil {
		l.Address = member
	}
	return l
}
