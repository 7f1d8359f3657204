package raftlog

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/stall"
)

// Kind selects the Applier for a command. Kinds are never changed or removed. A node skips an
// unknown kind that has the high bit set. Any other unknown kind stops the node, which would
// otherwise diverge.
type Kind uint8

const (
	// KindDB is a write to the database.
	KindDB Kind = 1

	ignorableBit Kind = 0x80
)

// Command is a committed command.
type Command struct {
	Index uint64 // log index; shared by the commands of one entry
	Data  []byte
}

// Answer is the result of applying a command. It is the same on every node.
type Answer struct {
	Code uint16 // 0 means that the command took effect
	Body []byte
}

// Applier is the state machine for one Kind. Applied must be safe for concurrent use; the other
// methods are called by one goroutine at a time.
type Applier interface {
	// Apply executes committed commands in order and returns one result for each.
	//
	// Commands with the same Index must be stored in one transaction, together with that index.
	// They are never split across calls, and several indexes may share a transaction. A command's
	// effect must depend only on the state and the command, not on batching.
	//
	// A rejected command is reported in its Answer. An error means that this node cannot apply the
	// commands, and stops the node. The exception is ErrAgain, which means that nothing took effect
	// and that the call should be retried.
	Apply([]Command) ([]Answer, error)
	// Applied returns the highest index that the state contains, or 0 if it contains none.
	Applied() (uint64, error)
	// Snapshot returns a point-in-time copy of the state, which is read concurrently with later
	// calls to Apply.
	Snapshot() (io.ReadCloser, error)
	// Restore atomically replaces the state with a snapshot.
	Restore(io.Reader) error
}

// Errors of Propose and Read.
var (
	// ErrNoLeader means that no leader was reachable. Nothing was written.
	ErrNoLeader = errors.New("the cluster has no leader")
	// ErrUnknown means that the write may or may not take effect. Only an idempotent write is safe
	// to retry.
	ErrUnknown = errors.New("the write may or may not have taken effect")
	// ErrTooLarge means that the command exceeds MaxCommand.
	ErrTooLarge = errors.New("the write is too large for the Raft log")
	// ErrOldMember means that a member's version does not support the command. Nothing was written.
	ErrOldMember = errors.New("a node in the cluster does not support this type of write")
	// ErrStopped means that Raft has stopped on this node.
	ErrStopped = errors.New("the Raft log has stopped on this node")
	// ErrAgain is returned by an Applier for a temporary failure, such as a full disk. The node
	// retries the commands instead of stopping.
	ErrAgain = errors.New("this node is temporarily unable to write to its database")
	// ErrForeignData means that joining the cluster would overwrite this node's existing data.
	ErrForeignData = errors.New("this node cannot join because it and the cluster each have their own data; " +
		"do not delete its data directory, which may be the only copy; to use that data, stop the other nodes, move their data directories aside, " +
		"and start this node first, without --join; to use the other data instead, move this node's data directory aside")
)

const (
	// MaxCommand is the maximum size of a command in bytes. It accommodates a 10 MB config encoded
	// as JSON.
	MaxCommand = 24 << 20

	maxPackedCommands  = 64        // per log entry
	maxPackedBytes     = 256 << 10 // per log entry; a single command may exceed it
	maxInFlightEntries = 16        // uncommitted entries from one node; further commands are batched

	// maxPackingDelay limits how long commands wait for the previous entry, so that a stalled entry
	// adds little to their own timeouts.
	maxPackingDelay = 100 * time.Millisecond
)

// Options configures a Node. Dir, Peer, Members, Appliers, Logger and Fatal are required.
type Options struct {
	Dir      string // directory for the log and snapshots
	Peer     *peer.Node
	Members  *cluster.Membership
	Appliers map[Kind]Applier
	Logger   *slog.Logger

	// Since returns the log version that introduced a command, or an error if this node does not
	// support the command. The leader calls it before it appends an entry, to check that every
	// server can apply the command. If Since is nil, all commands have version 1.
	Since func(Kind, []byte) (int, error)
	// Fatal is called once, on a separate goroutine, if this node cannot apply a committed command.
	// The node has already stopped by then.
	Fatal func(error)
	// OwnData indicates that the state was written before the node belonged to a cluster. Such a
	// node can bootstrap a cluster, with its state as the first snapshot, but cannot join one.
	OwnData bool
	// AwaitAll indicates that the members hold the only copies of the state. Nodes without data then
	// bootstrap a cluster only after every listed member has reported that it is empty. It has no
	// effect with DNS discovery.
	AwaitAll bool
	// Seed, if not nil, populates the state of a node without OwnData just before it bootstraps a
	// cluster. It can be called more than once. ErrAgain postpones the bootstrap.
	Seed func(context.Context) error
	// Waiting, if not nil, is called repeatedly while a node without OwnData can neither join nor
	// bootstrap a cluster. It may change the state, which the first snapshot replaces.
	Waiting func(context.Context)
	// Identity stores the cluster's ID. If it is nil, clusters are told apart by their log entries.
	Identity Identity
	// Arbiter is nil unless Seed can rebuild a cluster. Empty nodes do not commit to such a cluster
	// while it has no leader; see [Node.Diagnose].
	Arbiter Arbiter
	// Joining makes the node wait to be added to an existing cluster. It takes no part in a
	// bootstrap.
	Joining bool
	// Follows bars the node from being the bootstrap candidate. It can still be an initial voter.
	Follows bool
	// Learner makes the node replicate the log as a non-voter.
	Learner bool
	// Disk times the writes to the log and to the state. If it is nil, stalls are not detected.
	Disk *stall.Monitor

	ProposeTimeout    time.Duration // limits a write or a read barrier; default 10 s
	LeaderTimeout     time.Duration // time within ProposeTimeout to find a leader; default ProposeTimeout
	ElectionTimeout   time.Duration // default 500 ms; the leader lease is half as long
	CommitTimeout     time.Duration // idle time before the leader sends its commit index; default 50 ms
	SnapshotEvery     time.Duration // interval between checks of SnapshotThreshold; default 30 s
	SnapshotThreshold uint64        // number of new entries that triggers a snapshot; default 8192
	TrailingLogs      uint64        // entries retained after compaction; default 10240
	NoSync            bool          // skips fsync; for tests only
}

// Node is one server of a Raft group.
type Node struct {
	opt       Options
	kinds     []Kind // the keys of opt.Appliers, sorted
	stream    *peer.Stream
	queue     chan *proposal
	inFlight  chan struct{} // semaphore for uncommitted entries
	committed chan struct{} // wakes runCommitNotifier
	started   chan struct{} // closed once Raft has started
	stopped   chan struct{} // closed when the node stops
	stopOnce  sync.Once

	raft         *raft.Raft // set before started is closed
	startedEmpty bool       // this run began without a log; set before started is closed
	transport    transport
	inbound      inboundSet
	logs         *lazyLogStore
	barrierTerm  atomic.Uint64 // the last term in which this node committed a barrier
	counters     counters
	failure      atomic.Pointer[error] // the apply error that stopped the node, or nil
	retryErr     atomic.Pointer[error] // the error that applyWithRetry is retrying, or nil
	configMu     sync.Mutex            // serializes updateConfig

	stalled atomic.Pointer[stallState] // nil unless the disk is stalled

	versionDeadlines sync.Map      // by member address, until when a write waits for that member's version
	resignedTerm     atomic.Uint64 // see hasResigned
	firstIndex       atomic.Uint64 // the first index in the log

	grant   bootstrapGrant
	awaited atomic.Int64 // see Awaited
	binding binding

	loggedForeign map[string]bool      // IDs of nodes logged as foreign; used only by reconcile
	loggedTooOld  map[string]bool      // IDs of nodes logged as too old; used only by reconcile
	downSince     map[string]time.Time // when each member outside the Raft group was first seen down; used only by reconcile

	mu              sync.Mutex      // guards the following fields
	store           *store          // nil while the log is closed
	appliedIndex    uint64          // index of the last applied command
	appliedByKind   map[Kind]uint64 // applied index of each Applier
	waiters         map[*waiter]struct{}
	leaderCh        chan struct{} // closed and replaced when the leader changes
	draining        bool          // true once shutdown has begun; Node.submit then rejects requests
	pendingRequests sync.WaitGroup
}

type counters struct {
	proposed, entries, forwarded, failed atomic.Uint64
}

// New returns a Node and registers its RPC handlers with o.Peer. It opens no files; Run does.
func New(o Options) (*Node, error) {
	if o.Dir == "" || o.Peer == nil || o.Members == nil || o.Logger == nil || o.Fatal == nil || len(o.Appliers) == 0 {
		return nil, errors.New("raftlog: a required option is missing")
	}
	if o.ProposeTimeout == 0 {
		o.ProposeTimeout = 10 * time.Second
	}
	if o.LeaderTimeout == 0 {
		o.LeaderTimeout = o.ProposeTimeout
	}
	if o.Disk == nil {
		o.Disk = new(stall.Monitor)
	}
	n := &Node{
		opt: o, queue: make(chan *proposal, 1024), inFlight: make(chan struct{}, maxInFlightEntries),
		committed: make(chan struct{}, 1), started: make(chan struct{}), stopped: make(chan struct{}),
		appliedByKind: map[Kind]uint64{}, waiters: map[*waiter]struct{}{}, loggedForeign: map[string]bool{}, loggedTooOld: map[string]bool{}, leaderCh: make(chan struct{}),
	}
	n.kinds = sortedKinds(o.Appliers)
	n.stream = o.Peer.Stream("raft")
	n.registerHandlers()
	return n, nil
}

// ID returns this node's Raft server ID.
func (n *Node) ID() string { return n.opt.Peer.Self().ID }

func (n *Node) stop() { n.stopOnce.Do(func() { close(n.stopped) }) }

// waitStarted blocks until Raft has started. It returns ErrStopped if the node stops first, and
// ErrNoLeader if ctx is canceled first.
func (n *Node) waitStarted(ctx context.Context) error {
	select {
	case <-n.started:
		return nil
	case <-n.stopped:
		return n.stopReason()
	case <-ctx.Done():
		return ErrNoLeader
	}
}

// submit makes a request to Raft and waits for its future. It rejects requests once shutdown has
// begun, because Raft never completes a future that is still queued when it shuts down.
func (n *Node) submit(request func() raft.Future) error {
	n.mu.Lock()
	if n.draining {
		n.mu.Unlock()
		return n.stopReason()
	}
	n.pendingRequests.Add(1)
	n.mu.Unlock()
	defer n.pendingRequests.Done()
	return request().Error()
}

// drainRequests makes submit reject new requests, and waits for the pending ones while Raft is
// still running. They complete quickly even without a quorum, but the wait is limited to
// shutdownStepTimeout.
func (n *Node) drainRequests() {
	n.mu.Lock()
	n.draining = true
	n.mu.Unlock()
	done := make(chan struct{})
	go func() {
		n.pendingRequests.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(shutdownStepTimeout):
		n.opt.Logger.Warn("timed out waiting for pending Raft requests during shutdown")
	}
}

// stopReason returns ErrStopped, joined with the apply error if one stopped the node.
func (n *Node) stopReason() error {
	if p := n.failure.Load(); p != nil {
		return errors.Join(ErrStopped, *p)
	}
	return ErrStopped
}

// AppendError returns the error from the last attempt to store log entries, or nil. A node with
// such an error still has a leader, but receives no new writes.
func (n *Node) AppendError() error {
	select {
	case <-n.started:
		if err := n.logs.appendErr.Load(); err != nil {
			return *err
		}
	default:
	}
	return nil
}

// Failure returns the error that prevents this node from applying commands, or nil. The failure is
// temporary if it wraps ErrAgain.
func (n *Node) Failure() error {
	for _, p := range []*error{n.failure.Load(), n.retryErr.Load()} {
		if p != nil {
			return *p
		}
	}
	return nil
}
