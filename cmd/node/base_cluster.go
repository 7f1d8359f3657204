package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/ops"
	"github.com/pharos-registry/pharos/service/peers"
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

// clusterPart holds this node's cluster membership, its Raft log and its readiness. It also exists
// on a standalone server, which is always ready and always the leader.
type clusterPart struct {
	env  *env
	db   *persistence.DB // the Raft state machine
	rows *persistence.DB // stores configs; replicated by Raft only if it is the embedded database

	self   string // the address or host name that other nodes use
	ops    *ops.Service
	others *peers.Nodes // sends a request to every node

	// These fields are zero on a standalone server.
	id          string
	peer        *peer.Node
	members     *cluster.Membership
	raft        *raftlog.Node
	stopReloads func()

	notReady   atomic.Pointer[error] // the startup or shutdown phase; nil when ready
	synced     atomic.Bool           // Raft has caught up at least once since startup
	cutOff     atomic.Bool           // no leader was found at startup; see checkConfigsReady
	uncreated  atomic.Bool           // too few members exist for a quorum; see readinessProbe
	reloading  atomic.Bool           // a reload after a snapshot has failed and is being retried
	drained    atomic.Bool           // an operator has drained this node
	evacuating atomic.Bool           // this node is moving its clients to healthier nodes
}

// newCluster returns a clusterPart that is not open yet. Opening is a separate step because Raft
// is seeded from the recovery copy, which in turn writes through Raft.
func newCluster(e *env, db, rows *persistence.DB) *clusterPart {
	return &clusterPart{env: e, db: db, rows: rows}
}

// open determines this node's address and, in cluster mode, opens the membership and Raft.
func (n *clusterPart) open(ctx context.Context, seed func(context.Context) error) error {
	if err := n.openCluster(ctx, seed); err != nil {
		return err
	}
	n.ops = ops.New(ops.Self{IP: n.self, Port: n.env.set.Server.Port}, n.ready, n.env.level, n.operations())
	n.others = peers.Alone(n.ops.Address())
	if n.peer != nil {
		n.others = peers.New(n.ops.Address(), n.members, n.peer)
	}
	return nil
}

// openMember creates the node ID, the peer transport, the membership and the Raft log. On a
// standalone server they all stay nil. Other parts must register their peer handlers before
// Node.Run starts the transport.
func (n *clusterPart) openCluster(ctx context.Context, seed func(context.Context) error) error {
	if n.env.set.Cluster.Standalone {
		return n.alone()
	}
	src, join, err := source(n.env.set)
	if err != nil {
		return err
	}
	credentials, err := trust(n.env.set)
	if err != nil {
		return err
	}
	if n.self, err = ownAddress(ctx, n.env.set, src, join); err != nil {
		return err
	}
	if n.id, err = nodeID(n.env.set.Data.Dir); err != nil {
		return err
	}
	s := n.env.set.Server
	addr := net.JoinHostPort(n.self, strconv.Itoa(s.Port))
	n.peer, err = peer.New(peer.Options{
		Self:        peer.Ident{ID: n.id, Member: addr},
		Listen:      net.JoinHostPort(s.Bind, strconv.Itoa(s.PeerPort())),
		Credentials: credentials, Transport: n.env.network, Logger: n.env.log, Tracer: peerTracer(n.env.observer.Tracer),
	})
	if err != nil {
		return err
	}
	n.env.closers = append(n.env.closers, n.peer.Close)
	n.members, err = cluster.New(cluster.Options{
		ID: n.id, Self: addr, Peer: n.peer, Source: src, Join: join, Roster: filepath.Join(n.env.set.Data.Dir, rosterFile),
		Meta: n.meta, Logger: n.env.log, Relay: true, FailLimit: n.env.set.Cluster.FailAccess, FirstLoads: firstLoads(n.env.set.Cluster),
	})
	if err != nil {
		return err
	}
	n.notReady.Store(&errCatchingUp)
	n.followSnapshots() //nolint:contextcheck // reloads continue after startup
	return n.openLog(ctx, len(join) > 0, seed)
}

// openStandalone determines the address of a standalone server. It rejects the data directory of a
// cluster member, because standalone writes would bypass the Raft log.
func (n *clusterPart) alone() (err error) {
	dir := filepath.Join(n.env.set.Data.Dir, raftDir)
	member, err := raftlog.HasLog(dir)
	if err != nil {
		return err
	}
	if member {
		return fmt.Errorf("data directory %s belongs to a cluster node; start the server with --mode cluster and the member list, "+
			"or delete %s to convert it permanently to a standalone server with its current data", n.env.set.Data.Dir, dir)
	}
	n.self, err = selfAddress(n.env.set.Cluster)
	return err
}

// reloadOnSnapshot runs the reload hooks whenever a snapshot replaces the database, and retries
// until they succeed. Raft waits for the hooks, so in-memory state is current by the time the
// snapshot counts as applied.
func (n *clusterPart) followSnapshots() {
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
				n.env.log.Error("failed to load data from Raft snapshot; node is not ready and will retry", "error", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
}

func (n *clusterPart) reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reloadTime)
	defer cancel()
	for _, read := range n.env.reloads {
		if err := read(ctx); err != nil {
			return err
		}
	}
	return nil
}

// memberMeta returns the metadata that this node advertises to other members.
func (n *clusterPart) meta() cluster.Meta {
	m := cluster.Meta{Version: n.env.version, LogVersion: persistence.LogVersion, GRPCPort: n.env.set.Server.GRPCPort(), Extra: map[string]string{}}
	if n.env.set.Cluster.Learner {
		m.Extra[raftlog.LearnerKey] = "true"
	}
	return m
}

// isLeader reports whether this node runs leader-only tasks. A standalone server always does.
func (n *clusterPart) leads() bool { return n.raft == nil || n.raft.Leads() }

// leaderChanged returns a channel that is closed when the leader may have changed. The channel is
// nil on a standalone server.
func (n *clusterPart) elected() (changed <-chan struct{}) {
	if n.raft != nil {
		_, _, changed = n.raft.Leader()
	}
	return changed
}

// adminOptions returns the cluster components that the operator endpoints use, or nil on a
// standalone server.
func (n *clusterPart) operations() *ops.Cluster {
	if n.raft == nil {
		return nil
	}
	return &ops.Cluster{
		Peer: n.peer, Members: n.members, Log: n.raft, Version: n.env.version, Configs: n.rows == n.db,
		Lookup: func(kind string) (cluster.Source, error) {
			if kind == "address-server" {
				return addressServer(n.env.set)
			}
			src, _, err := source(n.env.set)
			return src, err
		},
	}
}

// peerAddresses returns the peer addresses of all other members. It includes unresponsive members,
// which may recover at any time.
func (n *clusterPart) peers() []string {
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
func (n *clusterPart) memberStates() []nodes.State {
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
func (n *clusterPart) leadership() live.Leadership {
	addr, term, changed := n.raft.Leader()
	l := live.Leadership{Term: term, All: n.rows == n.db, Changed: changed}
	if member, err := peer.MemberOf(addr); err == nil {
		l.Address = member
	}
	return l
}

// awaitJoin waits until a node started with --join has been admitted. Before that, the node does
// not know the other members.
func (n *clusterPart) joined(ctx context.Context) error {
	if len(n.env.set.Cluster.Join) == 0 {
		return nil
	}
	_, err := n.members.Wait(ctx, func(v *cluster.View) bool { return len(v.Members) > 1 })
	return err
}
