package node

import (
	"context"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/consistency/recovery"
	"github.com/pharos-registry/pharos/consistency/stopdelay"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

const (
	leaveTimeout = 2 * time.Second // limits the handover and leave announcement

	// reloadTimeout limits one attempt to reload all services after a snapshot is restored.
	reloadTimeout = time.Minute
)

// clusterPart holds this node's cluster membership, its Raft log and its readiness. It also exists
// on a standalone server, which is always ready.
type clusterPart struct {
	env        *env
	embedded   *store.Store          // writes through Raft once the cluster is open
	embeddedDB *persistence.DB       // the Raft state machine
	mainDB     *persistence.DB       // stores configs; replicated by Raft only if it is the embedded database
	external   *persistence.External // mainDB if that is external, and otherwise nil
	dbExisted  bool                  // the embedded database is from an earlier run

	readiness *readiness.Tracker
	self      string // the address or host name that other nodes use
	ops       *admin.Service
	allNodes  *peers.Nodes      // sends a request to every node
	relay     *middleware.Relay // passes a client's request to another node; nil on a standalone server

	// These fields are zero on a standalone server.
	id          string
	keys        *peerkeys.Ring // nil if the nodes use only a secret or certificates
	peer        *peer.Node
	members     *cluster.Membership
	raft        *raftlog.Node
	recovery    *recovery.Recovery
	writes      *barrier.Member
	backlog     *backlog.Backlog
	stopDelay   *stopdelay.Delay
	stopReloads func()
}

// newCluster returns a clusterPart that is not open yet. Opening is a separate step because Raft
// is seeded from the recovery copy, which in turn writes through Raft.
func newCluster(e *env, s *storagePart, embedded *store.Store) *clusterPart {
	p := &clusterPart{env: e, embedded: embedded, embeddedDB: s.embeddedDB, mainDB: s.mainDB, external: s.external, dbExisted: s.dbExisted}
	o := readiness.Options{
		Log: e.log, StatTimeout: statTimeout,
		FreeBytes: func() (uint64, bool) { return doctor.FreeBytes(e.settings.Data.Dir) },
	}
	if s.external != nil {
		o.External = s.external
	}
	p.readiness = readiness.New(o)
	return p
}

// open determines this node's address and, in cluster mode, opens the membership and Raft.
// recoveryCopy is nil with embedded storage.
func (p *clusterPart) open(ctx context.Context, recoveryCopy *recoverycopy.Copy) error {
	if err := p.openMember(ctx, recoveryCopy); err != nil {
		return err
	}
	p.ops = admin.New(admin.Self{IP: p.self, Port: p.env.settings.Server.Port}, p.readiness.Explainer(readiness.NotReady), p.env.level, p.adminOptions())
	p.allNodes = peers.Alone(p.ops.Address())
	if p.peer != nil {
		p.allNodes = peers.New(p.ops.Address(), p.members, p.peer)
		p.writes = barrier.NewMember(barrier.Options{
			Peer: p.peer, Members: p.members, Raft: p.raft, Backlog: p.backlog, External: p.mainDB != p.embeddedDB,
			IsStarting: p.readiness.IsStarting, IsOutsider: p.readiness.IsOutsider,
		})
		p.env.closers = append(p.env.closers, p.writes.Close)
		p.embedded.Replicate(store.Cluster{Log: p.raft, Members: p.members, Writes: p.writes.Log(), GatedKinds: auth.GatedKinds()})
		p.relay = middleware.NewRelay(p.members, p.peer, p.readiness, p.backlog, p.env.log)
		p.stopDelay = stopdelay.New(p.members, p.peer)
	}
	return nil
}

// openMember creates the node ID, the peer transport, the membership and the Raft log. On a
// standalone server they all stay nil. Other parts must register their peer handlers before
// Node.Run starts the transport.
func (p *clusterPart) openMember(ctx context.Context, recoveryCopy *recoverycopy.Copy) (err error) {
	in := &p.env.inputs
	p.self = in.self
	if p.env.settings.Cluster.Standalone {
		return nil
	}
	src, join := in.memberSource, in.join
	converts := p.dbExisted && !datadir.Exists(filepath.Join(p.env.settings.Data.Dir, datadir.NodeID))
	if p.id, err = datadir.LoadOrCreateNodeID(p.env.settings.Data.Dir, p.env.settings.Server.Port); err != nil {
		return err
	}
	s := p.env.settings.Server
	addr := net.JoinHostPort(p.self, strconv.Itoa(s.Port))
	credentials, err := p.openCredentials(ctx, addr)
	if err != nil {
		return err
	}
	if in.peerAuth.UsesDatabase() {
		if err = checkPeersWithNewKeys(ctx, p, credentials); err != nil {
			return err
		}
	}
	p.peer, err = peer.New(peer.Options{
		Self:        peer.Ident{ID: p.id, Member: addr},
		Listen:      net.JoinHostPort(s.Bind, strconv.Itoa(s.PeerPort())),
		Credentials: credentials, Transport: p.env.network, Logger: p.env.log, Tracer: peerTracer(p.env.observer.Tracer),
		Wrap: conn.Direct,
	})
	if err != nil {
		return err
	}
	p.env.closers = append(p.env.closers, p.peer.Close)
	p.members, err = cluster.New(cluster.Options{
		ID: p.id, Self: addr, Peer: p.peer, Source: src, Join: join, Roster: filepath.Join(p.env.settings.Data.Dir, datadir.Roster),
		Meta: p.memberMeta, Logger: p.env.log, Relay: true,
		FailLimit:  p.env.settings.Cluster.FailAccess,
		FirstLoads: peering.MaxInitialLookups(p.env.settings.Cluster),
	})
	if err != nil {
		return err
	}
	p.backlog = backlog.New()
	p.env.loops = append(p.env.loops, p.backlog.Run)
	p.reloadOnSnapshot() //nolint:contextcheck // reloads continue after startup
	return p.openLog(ctx, recoveryCopy, converts)
}

// openLog creates the recovery and the Raft log, and gives both to the readiness. converts means that the
// embedded database is older than the node ID.
func (p *clusterPart) openLog(ctx context.Context, recoveryCopy *recoverycopy.Copy, converts bool) (err error) {
	e := p.env
	marker := filepath.Join(e.settings.Data.Dir, datadir.RejoinMarker)
	rejoining := datadir.Exists(marker)
	if p.recovery, err = recovery.New(ctx, recovery.Options{
		Peer: p.peer, Members: p.members, Source: e.inputs.memberSource, Startup: p.readiness, Log: e.log,
		EmbeddedDB: p.embeddedDB, MainDB: p.mainDB, Copy: recoveryCopy, EnsureClusterID: p.embedded.EnsureClusterID,
	}); err != nil {
		return err
	}
	e.clusterLoops = append(e.clusterLoops, p.recovery.Loops()...)
	resumed, hasLocalData, err := p.openRaft(ctx, len(e.inputs.join) > 0 || rejoining)
	if err != nil {
		return err
	}
	_, usesDNS := e.inputs.memberSource.(cluster.DNS)
	p.readiness.JoinCluster(readiness.Cluster{
		Members: p.members, Raft: p.raft, Backlog: p.backlog, Recovery: p.recovery, Metrics: e.metrics,
		DBExisted: p.dbExisted, Resumed: resumed, Converts: converts || hasLocalData, Rejoining: rejoining, RejoinMarker: marker,
		UsesDNS: usesDNS, ParallelStart: e.settings.Cluster.ParallelStart,
	})
	return nil
}

// reloadOnSnapshot runs the reload hooks whenever a snapshot replaces the database, and retries
// until they succeed. Raft waits for the hooks, so in-memory state is current by the time the
// snapshot counts as applied.
func (p *clusterPart) reloadOnSnapshot() {
	ctx, cancel := context.WithCancel(context.Background())
	p.stopReloads = cancel
	p.embeddedDB.ObserveRestore(func() {
		defer p.readiness.MarkReloadEnded()
		for {
			err := p.env.runReloadHooks(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			if p.readiness.MarkReloadFailed() {
				p.env.log.Error("failed to load data from Raft snapshot; node is not ready and will retry", "error", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
}

func (e *env) runReloadHooks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	for _, reload := range e.reloadHooks {
		if err := reload(ctx); err != nil {
			return err
		}
	}
	return nil
}

// memberMeta returns the metadata that this node advertises to other members.
func (p *clusterPart) memberMeta() cluster.Meta {
	m := cluster.Meta{
		Version: p.env.version, LogVersion: persistence.LogVersion, GRPCPort: p.env.settings.Server.GRPCPort(), Extra: map[string]string{},
	}
	if p.env.settings.Cluster.Learner {
		m.Extra[raftlog.LearnerKey] = "true"
	}
	return m
}

// isLeader reports whether this node runs leader-only tasks. It is false on all nodes while this server
// or cluster only follows the recovery copy, instead of holding it.
func (p *clusterPart) isLeader() bool {
	return (p.raft == nil || p.raft.Leads()) && !p.embeddedDB.Standing().Follows()
}

// leaderChanged returns a channel that is closed when the leader may have changed. The channel is
// nil on a standalone server with embedded storage, where isLeader never changes.
func (p *clusterPart) leaderChanged() (changed <-chan struct{}) {
	if p.raft != nil {
		_, _, changed = p.raft.Leader()
	} else if p.mainDB != p.embeddedDB {
		changed = make(chan struct{}) // makes a LeaderLoop poll
	}
	return changed
}

// adminOptions returns the cluster components that the operator endpoints use, or nil on a
// standalone server.
func (p *clusterPart) adminOptions() *admin.Cluster {
	if p.raft == nil {
		return nil
	}
	return &admin.Cluster{
		Peer: p.peer, Members: p.members, Log: p.raft, Version: p.env.version, Configs: p.mainDB == p.embeddedDB,
		Lookup: func(kind string) (cluster.Source, error) {
			if kind == "address-server" {
				return peering.AddressServerSource(p.env.settings)
			}
			src, _, err := peering.MemberSource(p.env.settings)
			return src, err
		},
	}
}

// peerAddresses returns the peer addresses of all other members. It includes unresponsive members,
// which may recover at any time.
func (p *clusterPart) peerAddresses() []string {
	v := p.members.View()
	var all []string
	for i := range v.Members {
		if m := &v.Members[i]; m.Addr != v.Self {
			all = append(all, m.PeerAddr())
		}
	}
	return all
}

// memberStates returns this node's view of every member, including itself.
func (p *clusterPart) memberStates() []nodes.State {
	v := p.members.View()
	out := make([]nodes.State, 0, len(v.Members))
	for i := range v.Members {
		m := &v.Members[i]
		s := nodes.State{Address: m.Addr, State: m.State.String(), Self: m.Addr == v.Self, Version: m.Meta.Version}
		if !m.Refresh.IsZero() {
			s.Seen = m.Refresh.UnixMilli()
		}
		if s.Self {
			s.State = p.ops.State()
		}
		out = append(out, s)
	}
	return out
}

// leadership returns the current Raft leader and term for the console.
func (p *clusterPart) leadership() live.Leadership {
	addr, term, changed := p.raft.Leader()
	l := live.Leadership{Term: term, All: p.mainDB == p.embeddedDB, Changed: changed}
	if member, err := peer.MemberOf(addr); err == nil {
		l.Address = member
	}
	return l
}

// awaitJoin waits until a node started with --join has been admitted. Before that, the node does
// not know the other members.
func (p *clusterPart) awaitJoin(ctx context.Context) error {
	if len(p.env.settings.Cluster.Join) == 0 {
		return nil
	}
	_, err := p.members.Wait(ctx, func(v *cluster.View) bool { return len(v.Members) > 1 })
	return err
}
