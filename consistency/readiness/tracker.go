package readiness

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/backlog"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/consistency/recovery"
	"github.com/pharos-registry/pharos/consistency/stall"
)

// Database is an external database.
type Database interface {
	// IsUnreachable reports whether this node has lost the database.
	IsUnreachable() bool
}

// Options configures a Tracker.
type Options struct {
	Log      *slog.Logger
	External Database // nil with embedded storage

	FreeBytes   func() (free uint64, known bool) // returns the free space of the data directory
	StatTimeout time.Duration                    // limits the wait for FreeBytes
}

// Cluster holds what the readiness of a cluster node depends on.
type Cluster struct {
	Members  *cluster.Membership
	Raft     *raftlog.Node
	Backlog  *backlog.Backlog
	Recovery *recovery.Recovery
	Metrics  prometheus.Registerer

	DBExisted bool // the embedded database is from an earlier run
	Resumed   bool // the embedded database had applied Raft entries at startup
	Converts  bool // the embedded database is from a standalone server or a backup

	Rejoining    bool   // this node has lost its Raft log
	RejoinMarker string // the file that records the loss; removed when this node has caught up

	UsesDNS       bool // the members are discovered through DNS
	ParallelStart bool // no pod waits for another pod to be ready
}

// Tracker holds the readiness of a node.
type Tracker struct {
	o Options
	c Cluster // zero on a standalone server

	stale     staleResponses
	diskStats stall.Queue

	states []nodeState // the readiness table; the remaining fields are its inputs

	hasInstances  func() bool
	checkDiverged func() error

	starting          atomic.Pointer[error] // the current step of the startup; nil afterward
	portsClosing      atomic.Bool           // the HTTP ports accept no further requests
	stopping          atomic.Bool
	caughtUp          atomic.Bool // Raft has caught up at least once since startup
	rejoining         atomic.Bool // this node lost its Raft log and has not caught up again
	startedLeaderless atomic.Bool // no leader was found at startup
	awaitingPods      atomic.Bool // too few pods exist for a quorum
	reloadFailing     atomic.Bool // a reload after a snapshot has failed and is being retried
	drained           atomic.Bool // an operator has drained this node, or it delays its stop
	drainedByOperator atomic.Bool
	hasHealthierPeer  atomic.Bool // another node would serve this node's clients better
	evacuating        atomic.Bool // this node is moving its clients to healthier nodes
}

// New returns the Tracker of a standalone server, which is ready unless it is drained.
func New(o Options) *Tracker {
	t := &Tracker{o: o}
	t.states = []nodeState{t.drainedState()}
	t.hasInstances = func() bool { return !t.IsStarting() }
	t.checkDiverged = func() error { return nil }
	return t
}

// JoinCluster makes t the Tracker of a cluster node that is starting. It is separate from New because the
// recovery queries t.
func (t *Tracker) JoinCluster(c Cluster) {
	t.c = c
	t.stale.register(c.Metrics)
	t.states = t.memberStateTable()
	t.starting.Store(&errCatchingUp)
	t.rejoining.Store(c.Rejoining)
}

// WatchInstances registers the function that reports whether the initial load of ephemeral instances is
// complete. Without it, the load ends with the startup.
func (t *Tracker) WatchInstances(loaded func() bool) { t.hasInstances = loaded }

// WatchDivergence registers the function that returns an error while this node's data differs from all
// other nodes.
func (t *Tracker) WatchDivergence(check func() error) { t.checkDiverged = check }

// HasLog reports whether this node started with the Raft log of an earlier run.
func (t *Tracker) HasLog() bool { return t.c.Resumed }

// IsStarting reports whether BecomeReady has yet to complete. It is false on a standalone server.
func (t *Tracker) IsStarting() bool { return t.starting.Load() != nil }

// StartedLeaderless reports whether this node found no leader at startup.
func (t *Tracker) StartedLeaderless() bool { return t.startedLeaderless.Load() }

// HasCaughtUp reports whether this node has caught up with a leader since startup.
func (t *Tracker) HasCaughtUp() bool { return t.caughtUp.Load() }

// MarkReloadFailed records that the services have failed to load a snapshot. It reports whether that is the
// first failure of this reload.
func (t *Tracker) MarkReloadFailed() (first bool) { return !t.reloadFailing.Swap(true) }

// MarkReloadEnded records that no reload is being retried.
func (t *Tracker) MarkReloadEnded() { t.reloadFailing.Store(false) }

// MarkPortsClosing records that the HTTP ports accept no further requests.
func (t *Tracker) MarkPortsClosing() { t.portsClosing.Store(true) }

// MarkStopping records that this node is leaving the cluster to shut down.
func (t *Tracker) MarkStopping() { t.stopping.Store(true) }

// IsStopping reports whether MarkStopping has been called.
func (t *Tracker) IsStopping() bool { return t.stopping.Load() }
