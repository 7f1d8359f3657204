package readiness

import (
	"context"
	"time"
)

// checkMissingPods prevents a deadlock in a StatefulSet. Under the OrderedReady policy, Kubernetes creates
// the next pod only after this pod is ready, but this pod needs the other pods to elect a leader. While no
// node has a leader and pods are missing from DNS, checkMissingPods therefore sets t.awaitingPods, which
// lets this pod pass its readiness probes.
//
// If the pods start in parallel, no pod waits for this one, and the check is skipped. A missing name is
// then only a stale entry in a DNS cache.
func (t *Tracker) checkMissingPods(ctx context.Context) {
	if t.c.ParallelStart {
		return
	}
	existing, memberCount := t.c.Members.Existing(ctx)
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	lacksQuorum := existing <= memberCount/2
	// The member list forgets deleted pods, but the Raft log does not. Even one missing voter counts, because
	// a cluster that has lost its quorum is rebuilt only once every pod exists.
	lacksVoter := existing < t.c.Recovery.VoterCount()
	// A new cluster with embedded storage forms only once every listed pod exists. If an existing pod does not
	// respond, creating the others would not help.
	awaited := t.c.Raft.Awaited()
	lacksMember := awaited > 0 && awaited <= memberCount-existing
	missing := lacksQuorum || lacksVoter || lacksMember
	for _, a := range t.c.Recovery.AskQuorum(ctx) {
		// With a leader, there is no deadlock. This pod must then stay unready until it is a voter, so that a
		// rolling update does not replace the next pod too early.
		if a.Value.HasLeader {
			missing = false
			break
		}
		// A node with a new disk has no vote and knows no voters, so use the peer's voter count too.
		missing = missing || existing < a.Value.Voters
	}
	wasMissing := t.awaitingPods.Swap(missing)
	if missing && !wasMissing {
		t.o.Log.Info("passing readiness probes without a quorum, so that the remaining pods are created", "exist", existing, "members", memberCount)
	}
}

func (t *Tracker) isAwaitingPods() bool { return t.awaitingPods.Load() && !t.c.Raft.HasLeader() }
