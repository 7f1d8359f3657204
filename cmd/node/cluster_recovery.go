package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// A cluster on an external database that has lost most of its disks is rebuilt in three steps:
//
//  1. The survivors, which still have their disks, find that a replacement node responds for each
//     missing voter. They stop sending the heartbeat that marks the recovery copy as in use.
//  2. If no other node sends a heartbeat either, the newest survivor updates the recovery copy and
//     raises its epoch. This fences the old cluster.
//  3. Each node of the old cluster finds that it is fenced, sets its data aside, and restarts. The
//     empty nodes then bootstrap from the copy, as they do after the loss of all disks.

const (
	recoveryInterval = time.Second
	// epochCheckInterval is how often the leader checks whether its cluster is fenced.
	epochCheckInterval = 5 * time.Second
	// followerCheckInterval applies to a follower. A fenced leader exits, and a node without a leader checks
	// every recoveryInterval.
	followerCheckInterval = 3 * epochCheckInterval
	// confirmations is how many consecutive diagnoses must agree before a node acts.
	confirmations = 3

	rebuildAdvice = "the cluster is rebuilt once the database is available, no dump is loading, and no old node sends heartbeats to it; " +
		"stop any replaced node that is still running, and see the server log"
)

var (
	errClusterEnded = errors.New("this node's cluster no longer exists")
	errForeignData  = errors.New("this node's data directory belongs to a different cluster than the other nodes; do not delete it, because it may be the only copy of that data; to join them, stop this node and move the directory aside")
)

// clusterRecovery maintains the cluster's identity, and rebuilds the cluster from the recovery copy.
type clusterRecovery struct {
	env     *env
	cluster *clusterPart

	// These fields are nil with embedded storage, where recovery is the operator's decision.
	recoveryCopy *recoverycopy.Copy
	arbiter      *recoverycopy.Arbiter

	foreign  atomic.Bool // the other members have formed a different cluster
	lost     atomic.Bool // this node has proof that the quorum is lost
	borrowed atomic.Bool // this node has no Raft log, but has loaded the recovery copy or found none
	standby  standby

	lastWait atomic.Pointer[string] // the last reason for waiting that was logged
	flushed  uint64                 // the applied index at the last successful flush; used only by run
}

func newClusterRecovery(ctx context.Context, p *clusterPart, recoveryCopy *recoverycopy.Copy) (r *clusterRecovery, err error) {
	r = &clusterRecovery{env: p.env, cluster: p, recoveryCopy: recoveryCopy}
	p.env.clusterLoops = append(p.env.clusterLoops, r.run)
	if recoveryCopy == nil {
		return r, nil
	}
	p.env.clusterLoops = append(p.env.clusterLoops, r.heartbeat)
	r.arbiter, err = recoverycopy.NewArbiter(ctx, recoveryCopy, describeMembers(ctx, p.env.inputs.memberSource))
	return r, err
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
func (r *clusterRecovery) seed(ctx context.Context) error {
	restored, err := r.arbiter.Found(ctx)
	switch {
	case errors.Is(err, persistence.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		r.logWait(ctx, err)
		return raftlog.ErrAgain
	case err != nil:
		return errRestoreCopy(err)
	case restored:
		r.env.log.Warn(msgRestoredCopy, "affected", embeddedOnlyData)
	}
	return nil
}

// borrow implements raftlog.Options.Waiting. It loads the recovery copy into a node that has no Raft log
// and found no leader at startup. During a database outage, the node keeps the data that it has loaded.
func (r *clusterRecovery) borrow(ctx context.Context) {
	if !r.cluster.startedLeaderless.Load() { // an ordinary startup ends sooner
		return
	}
	ok, err := r.arbiter.Borrow(ctx)
	if ok {
		r.standby.update(ctx, r.cluster)
	}
	if !errors.Is(err, persistence.ErrUnavailable) {
		r.borrowed.Store(ok)
	}
	r.logWait(ctx, err)
}

// logWait logs why the recovery copy cannot be used, unless err is nil or was logged last.
func (r *clusterRecovery) logWait(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	if last := r.lastWait.Swap(new(err.Error())); last == nil || *last != err.Error() {
		r.env.log.Warn("cannot create the cluster until the recovery copy can be used; will retry", "error", err)
	}
}

// heartbeat marks the recovery copy as in use while the cluster has no leader to do so, but may still
// elect one.
func (r *clusterRecovery) heartbeat(ctx context.Context) error {
	for sleep.UntilTick(ctx, recoveryInterval) {
		if r.cluster.raft.HasLeader() || r.lost.Load() {
			continue
		}
		if err := r.recoveryCopy.ShowAlive(ctx); err != nil && ctx.Err() == nil {
			r.env.log.Debug("failed to mark the copy in the external database as in use", "error", err)
		}
	}
	return nil
}

// run diagnoses the loss of the leader until ctx is canceled. It returns errClusterEnded if this node
// must restart without its data.
func (r *clusterRecovery) run(ctx context.Context) error {
	var last raftlog.Diagnosis
	var checked time.Time // when the steps after the diagnosis last ran
	// count is the number of consecutive diagnoses that were equal to last.
	for count := 0; r.awaitDiagnosis(ctx); {
		d := r.cluster.raft.Diagnose(ctx)
		count++
		if d != last {
			last, count = d, 1
		}
		r.foreign.Store(d == raftlog.Foreign && count >= confirmations)
		r.lost.Store(d == raftlog.QuorumLost || d == raftlog.NewestSurvivor)
		interval := followerCheckInterval
		if r.cluster.raft.Leads() {
			interval = epochCheckInterval
		}
		if r.cluster.raft.HasLeader() && time.Since(checked) < interval {
			continue
		}
		checked = time.Now()
		r.assignClusterID(ctx)
		if d != raftlog.Foreign && !r.cluster.raft.HasLeader() {
			r.flush(ctx)
		}
		if count < confirmations {
			d = raftlog.Inconclusive
		}
		if r.arbiter != nil && r.hasEnded(ctx, d) {
			return errClusterEnded
		}
	}
	r.flush(context.WithoutCancel(ctx))
	return nil
}

// awaitDiagnosis waits until the next diagnosis is due, and reports whether ctx is still active. Without a
// leader, the diagnoses confirm each other, so they must be a full interval apart.
func (r *clusterRecovery) awaitDiagnosis(ctx context.Context) bool {
	if r.cluster.raft.HasLeader() {
		return sleep.UntilTick(ctx, recoveryInterval)
	}
	return sleep.For(ctx, recoveryInterval)
}

// assignClusterID makes the leader give an ID to a cluster that an earlier release created.
func (r *clusterRecovery) assignClusterID(ctx context.Context) {
	if !r.cluster.raft.Leads() {
		return
	}
	if err := r.cluster.embedded.EnsureClusterID(ctx); err != nil {
		r.env.log.Debug("failed to assign the cluster ID; will retry", "error", err)
	}
}

// hasEnded acts on a confirmed diagnosis, and reports whether this node's cluster has ended.
func (r *clusterRecovery) hasEnded(ctx context.Context, d raftlog.Diagnosis) bool {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	if d == raftlog.NewestSurvivor {
		err := r.arbiter.Retire(ctx)
		r.logWait(ctx, err)
		if err == nil {
			r.env.log.Warn("rebuilding the cluster because a majority of its nodes have lost their disks; changes that reached neither this node nor the external database are lost",
				"affected", embeddedOnlyData)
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
func (r *clusterRecovery) flush(ctx context.Context) {
	applied := r.cluster.raft.Applied()
	// r.flushed starts at 0, so this also skips a node that has applied nothing. The bootstrap of such a node
	// may be using the arbiter.
	if r.arbiter == nil || applied == r.flushed || r.foreign.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, finalCopyTimeout)
	defer cancel()
	if err := r.arbiter.Flush(ctx); err != nil {
		r.env.log.Debug("failed to update the copy in the external database", "error", err)
		return
	}
	r.flushed = applied
}
