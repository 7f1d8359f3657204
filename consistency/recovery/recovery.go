package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	recoveryInterval = time.Second
	// epochCheckInterval is how often the leader checks whether its cluster is fenced.
	epochCheckInterval = 5 * time.Second
	// followerCheckInterval applies to a follower. A fenced leader exits, and a node without a leader checks
	// every recoveryInterval.
	followerCheckInterval = 3 * epochCheckInterval
	// confirmations is how many consecutive diagnoses must agree before a node acts.
	confirmations = 3
	// arbiterTimeout limits the action on one diagnosis.
	arbiterTimeout = time.Minute
)

// ErrClusterEnded is the error of a loop if this node must restart without its data.
var ErrClusterEnded = errors.New("this node's cluster no longer exists")

// Startup describes how far this node's startup has come.
type Startup interface {
	// HasLog reports whether this node started with the Raft log of an earlier run.
	HasLog() bool
	// StartedLeaderless reports whether this node found no leader at startup.
	StartedLeaderless() bool
	// HasCaughtUp reports whether this node has caught up with a leader since startup.
	HasCaughtUp() bool
	// HasStoredData reports whether this node has the cluster's durable data, even if it is stale.
	HasStoredData() bool
	// ServesDiscovery reports whether this node serves service discovery.
	ServesDiscovery() bool
}

// Options configures a Recovery.
type Options struct {
	Peer    *peer.Node
	Members *cluster.Membership
	Source  cluster.Source // the source of Members
	Startup Startup
	Log     *slog.Logger

	EmbeddedDB *persistence.DB // the Raft state machine
	MainDB     *persistence.DB
	Copy       *recoverycopy.Copy // nil with embedded storage, where recovery is the operator's decision

	// EnsureClusterID commits an ID through Raft if the cluster has none.
	EnsureClusterID func(context.Context) error
}

// Recovery maintains the cluster's identity, and rebuilds the cluster from the recovery copy.
type Recovery struct {
	o       Options
	raft    *raftlog.Node
	arbiter *recoverycopy.Arbiter // nil with embedded storage

	foreign    atomic.Bool // the other members have formed a different cluster
	lost       atomic.Bool // this node has proof that the quorum is lost
	borrowed   atomic.Bool // this node has no Raft log, but has loaded the recovery copy or found none
	standby    standby
	leaderless leaderlessStart

	lastWait atomic.Pointer[string] // the last reason for waiting that was logged
	flushed  uint64                 // the applied index at the last successful flush; used only by run
}

// New returns a Recovery, and registers its peer handler. OpenLog completes it.
func New(ctx context.Context, o Options) (r *Recovery, err error) {
	r = &Recovery{o: o}
	r.leaderless.recovery = r
	r.leaderless.borrowed.Store(new(""))
	peer.Handle(o.Peer, rpcQuorum, r.handleQuorum)
	if o.Copy == nil {
		return r, nil
	}
	r.arbiter, err = recoverycopy.NewArbiter(ctx, o.Copy, describeMembers(ctx, o.Source))
	return r, err
}

// OpenLog creates the Raft log that r watches. With an external database, a new cluster starts from the
// recovery copy.
func (r *Recovery) OpenLog(o raftlog.Options) (_ *raftlog.Node, err error) {
	if r.arbiter != nil {
		o.Seed, o.Waiting, o.Arbiter = r.seed, r.leaderless.borrow, r.arbiter
	}
	r.raft, err = raftlog.New(o)
	return r.raft, err
}

// Loops returns the loops that must run while the Raft log does, in the order in which they start.
func (r *Recovery) Loops() []func(context.Context) error {
	if r.arbiter == nil {
		return []func(context.Context) error{r.run}
	}
	return []func(context.Context) error{r.run, r.heartbeat, r.leaderless.run}
}

// IsForeign reports whether the other members have formed a different cluster.
func (r *Recovery) IsForeign() bool { return r.foreign.Load() }

// HasBorrowed reports whether this node has no Raft log, but has loaded the recovery copy or found none.
func (r *Recovery) HasBorrowed() bool { return r.borrowed.Load() }

// HasWaitedForCopy reports whether this node has ever been unable to use the recovery copy.
func (r *Recovery) HasWaitedForCopy() bool { return r.lastWait.Load() != nil }

// StandsIn reports whether this node serves the recovery copy while the cluster is rebuilt, or as a standby.
func (r *Recovery) StandsIn() bool { return r.leaderless.rebuilding.isSet() || r.standby.isActive() }

// IsFirstStandby reports whether this node is the standby node with the lowest address.
func (r *Recovery) IsFirstStandby() bool { return r.standby.isActive() && r.standby.first.Load() }

// ClusterExisted reports whether a cluster has run on the external database.
func (r *Recovery) ClusterExisted(ctx context.Context) bool {
	return r.arbiter != nil && r.arbiter.Exists(ctx)
}

// describeMembers returns a description of the member source that a redeployment does not change.
func describeMembers(ctx context.Context, src cluster.Source) string {
	switch s := src.(type) {
	case cluster.DNS:
		return fmt.Sprint(s.Host, ":", s.Port)
	case *cluster.AddressServer:
		return s.URL
	}
	list, _ := src.Load(ctx) // the membership reports the error
	return strings.Join(slices.Sorted(slices.Values(list)), ",")
}

// seed implements raftlog.Options.Seed.
func (r *Recovery) seed(ctx context.Context) error {
	restored, err := r.arbiter.Found(ctx)
	switch {
	case errors.Is(err, persistence.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		r.logWait(ctx, err)
		return raftlog.ErrAgain
	case err != nil:
		return recoverycopy.RestoreError(err)
	case restored:
		recoverycopy.LogRestored(r.o.Log, "affected", recoverycopy.EmbeddedOnlyData)
	}
	return nil
}

// borrow implements raftlog.Options.Waiting. It loads the recovery copy into a node that has no Raft log
// and found no leader at startup. During a database outage, the node keeps the data that it has loaded.
func (r *Recovery) borrow(ctx context.Context) {
	if !r.o.Startup.StartedLeaderless() { // an ordinary startup ends sooner
		return
	}
	ok, err := r.arbiter.Borrow(ctx)
	if ok {
		r.standby.update(ctx, r)
	}
	if !errors.Is(err, persistence.ErrUnavailable) {
		r.borrowed.Store(ok)
	}
	r.logWait(ctx, err)
}

// logWait logs why the recovery copy cannot be used, unless err is nil or was logged last.
func (r *Recovery) logWait(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	if last := r.lastWait.Swap(new(err.Error())); last == nil || *last != err.Error() {
		r.o.Log.Warn("cannot create the cluster until the recovery copy can be used; will retry", "error", err)
	}
}

// heartbeat marks the recovery copy as in use while the cluster has no leader to do so, but may still
// elect one.
func (r *Recovery) heartbeat(ctx context.Context) error {
	for sleep.UntilTick(ctx, recoveryInterval) {
		if r.raft.HasLeader() || r.lost.Load() {
			continue
		}
		if err := r.o.Copy.ShowAlive(ctx); err != nil && ctx.Err() == nil {
			r.o.Log.Debug("failed to mark the copy in the external database as in use", "error", err)
		}
	}
	return nil
}

// run diagnoses the loss of the leader until ctx is canceled. It returns ErrClusterEnded if this node
// must restart without its data.
func (r *Recovery) run(ctx context.Context) error {
	var last raftlog.Diagnosis
	var checked time.Time // when the steps after the diagnosis last ran
	// count is the number of consecutive diagnoses that were equal to last.
	for count := 0; r.awaitDiagnosis(ctx); {
		d := r.raft.Diagnose(ctx)
		count++
		if d != last {
			last, count = d, 1
		}
		r.foreign.Store(d == raftlog.Foreign && count >= confirmations)
		r.lost.Store(d == raftlog.QuorumLost || d == raftlog.NewestSurvivor)
		interval := followerCheckInterval
		if r.raft.Leads() {
			interval = epochCheckInterval
		}
		if r.raft.HasLeader() && time.Since(checked) < interval {
			continue
		}
		checked = time.Now()
		r.assignClusterID(ctx)
		if d != raftlog.Foreign && !r.raft.HasLeader() {
			r.flush(ctx)
		}
		if count < confirmations {
			d = raftlog.Inconclusive
		}
		if r.arbiter != nil && r.hasEnded(ctx, d) {
			return ErrClusterEnded
		}
	}
	r.flush(context.WithoutCancel(ctx))
	return nil
}

// awaitDiagnosis waits until the next diagnosis is due, and reports whether ctx is still active. Without a
// leader, the diagnoses confirm each other, so they must be a full interval apart.
func (r *Recovery) awaitDiagnosis(ctx context.Context) bool {
	if r.raft.HasLeader() {
		return sleep.UntilTick(ctx, recoveryInterval)
	}
	return sleep.For(ctx, recoveryInterval)
}

// assignClusterID makes the leader give an ID to a cluster that an earlier release created.
func (r *Recovery) assignClusterID(ctx context.Context) {
	if !r.raft.Leads() {
		return
	}
	if err := r.o.EnsureClusterID(ctx); err != nil {
		r.o.Log.Debug("failed to assign the cluster ID; will retry", "error", err)
	}
}

// hasEnded acts on a confirmed diagnosis, and reports whether this node's cluster has ended.
func (r *Recovery) hasEnded(ctx context.Context, d raftlog.Diagnosis) bool {
	ctx, cancel := context.WithTimeout(ctx, arbiterTimeout)
	defer cancel()
	if d == raftlog.NewestSurvivor {
		err := r.arbiter.Retire(ctx)
		r.logWait(ctx, err)
		if err == nil {
			r.o.Log.Warn("rebuilding the cluster because a majority of its nodes have lost their disks; changes that reached neither this node nor the external database are lost",
				"affected", recoverycopy.EmbeddedOnlyData)
		}
	}
	if d == raftlog.Orphaned && r.arbiter.Exists(ctx) {
		return true // no member has a log to send to this node, but it can start again from the copy
	}
	return errors.Is(r.arbiter.Check(ctx), recoverycopy.ErrReplaced) // the cluster is fenced
}

// flush writes this node's latest changes to the recovery copy, because there may be no leader to do so.
// The disk may not outlive the process, and empty nodes that cannot reach this node rebuild the cluster
// from the copy alone.
func (r *Recovery) flush(ctx context.Context) {
	applied := r.raft.Applied()
	// r.flushed starts at 0, so this also skips a node that has applied nothing. The bootstrap of such a node
	// may be using the arbiter.
	if r.arbiter == nil || applied == r.flushed || r.foreign.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recoverycopy.FinalTimeout)
	defer cancel()
	if err := r.arbiter.Flush(ctx); err != nil {
		r.o.Log.Debug("failed to update the copy in the external database", "error", err)
		return
	}
	r.flushed = applied
}
