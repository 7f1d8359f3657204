package readiness

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/pharos-registry/pharos/consistency/barrier"
	"github.com/pharos-registry/pharos/consistency/cluster"
)

const (
	// voterTimeout limits how long a starting node waits to become a Raft voter.
	voterTimeout = 15 * time.Second
	// podVoterTimeout applies instead with DNS discovery, where readiness lets Kubernetes delete the
	// next voter.
	podVoterTimeout = 5 * time.Minute
)

// Steps holds the steps of the startup that belong to the other parts of a node.
type Steps struct {
	Barrier *barrier.Member
	// Prepare runs once this node has caught up, and the writes of its peers wait for it.
	Prepare func(context.Context) error
	// WarmUp loads the data that is not in the Raft log. The functions run in order, after Prepare.
	WarmUp []func(context.Context) error
	// Finish runs just before this node becomes ready.
	Finish func()
}

// BecomeReady waits until this cluster node has caught up with the Raft log, is a voter, has entered the write
// barrier of its peers, and has completed the steps. It then marks the node as ready. It returns false
// without an error if the node shuts down first.
func (t *Tracker) BecomeReady(ctx context.Context, steps Steps) (ready bool, err error) {
	for since := time.Now(); !t.catchUp(ctx, since); {
		t.startedLeaderless.Store(true)
		_, _, elected := t.c.Raft.Leader()
		t.checkMissingPods(ctx)
		select {
		case <-elected:
		case <-ctx.Done():
			return false, nil
		case <-time.After(time.Second):
		}
	}
	t.caughtUp.Store(true)
	if t.rejoining.Swap(false) {
		_ = os.Remove(t.c.RejoinMarker) // it has no effect while there is a log
	}
	t.awaitingPods.Store(false)
	t.awaitVoter(ctx)
	steps.Barrier.Announce(ctx)
	if err := steps.Prepare(ctx); err != nil && ctx.Err() == nil {
		return false, err
	}
	if t.stopping.Load() {
		return false, nil
	}
	t.starting.Store(&errLoading)
	for _, fn := range steps.WarmUp {
		if err := fn(ctx); err != nil {
			return false, err
		}
	}
	steps.Barrier.KeepUp(ctx)
	if t.stopping.Load() || ctx.Err() != nil {
		return false, nil //nolint:nilerr // a shutdown is not a failure
	}
	steps.Finish()
	t.starting.Store(nil)
	t.c.Members.SetState(cluster.Up)
	return true, nil
}

// catchUp waits until this node has applied every write committed before the call, and reports
// whether it succeeded. since is the time of the first attempt.
func (t *Tracker) catchUp(ctx context.Context, since time.Time) bool {
	const usualWait = 30 * time.Second // nodes that start together wait for each other
	err := t.c.Raft.Read(ctx)
	if err != nil && ctx.Err() == nil {
		level := slog.LevelInfo
		if time.Since(since) > usualWait || t.c.Recovery.IsForeign() || t.rejoining.Load() {
			level = slog.LevelWarn
		}
		cause := cmp.Or(errorIf(t.c.Recovery.IsForeign(), errForeignData), t.withRejoinAdvice(t.withUnreachablePeers(err)))
		t.o.Log.Log(ctx, level, "waiting for a reachable Raft leader", "error", cause)
	}
	return err == nil
}

// awaitVoter waits until this node counts toward the quorum, because an operator may remove another
// node as soon as this node reports ready. The wait is limited, because a nonvoter
// can still serve clients. A learner does not wait for a vote.
func (t *Tracker) awaitVoter(ctx context.Context) {
	limit := voterTimeout
	if t.c.UsesDNS {
		limit = podVoterTimeout
	}
	wait, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := t.c.Raft.AwaitVote(wait); err != nil && ctx.Err() == nil {
		t.o.Log.Warn("node is not a Raft voter yet", "error", err)
	}
}

// UpdateMemberState sets this node's member state, which determines whether it owns Distro records. The
// state is Up if the node serves discovery, and has either completed its startup or started without a
// leader. Otherwise it is Starting. UpdateMemberState must not run concurrently with Membership.Leave.
func (t *Tracker) UpdateMemberState() {
	self, _ := t.c.Members.View().Member(t.c.Members.Self()) // read first, because BecomeReady also sets the state
	want := cluster.Starting
	if (t.starting.Load() == nil || t.startedLeaderless.Load()) && t.Check(NoDiscovery) == nil {
		want = cluster.Up
	}
	if self.State != want && !t.c.Members.View().Removed {
		t.c.Members.SetState(want)
	}
}
