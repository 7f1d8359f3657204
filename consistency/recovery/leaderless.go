package recovery

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// proofInterval is the time between two comparisons of this node's data with the recovery copy.
	proofInterval = 500 * time.Millisecond
	// proofLifetime is how long a comparison with the recovery copy is valid if the next one hangs.
	proofLifetime = 5 * time.Second
	// rebuildGracePeriod is how long the rebuilding flag stays set after its last renewal. It covers the
	// restart of the survivors (the nodes that still have their Raft log) and the startup of the new cluster.
	rebuildGracePeriod = 30 * time.Second
)

// expiringFlag is a flag that clears itself.
type expiringFlag struct{ until atomic.Pointer[time.Time] }

func (f *expiringFlag) setUntil(t time.Time) { f.until.Store(&t) }

func (f *expiringFlag) reset() { f.until.Store(nil) }

func (f *expiringFlag) isSet() bool {
	until := f.until.Load()
	return until != nil && time.Now().Before(*until)
}

// leaderlessStart determines what a node on an external database may do before it has found a leader.
// The node's disk may lack an approval policy, so it relies on the recovery copy instead. With embedded
// storage, no flag is ever set.
type leaderlessStart struct {
	recovery *Recovery

	borrowed   atomic.Pointer[string] // the version of the copy that an empty node has loaded
	current    expiringFlag           // this node has everything that is in its cluster's copy
	rebuilding expiringFlag           // this node serves while the surviving nodes restart
}

// borrow implements raftlog.Options.Waiting.
func (s *leaderlessStart) borrow(ctx context.Context) {
	s.recovery.borrow(ctx)
	s.borrowed.Store(new(s.recovery.arbiter.Borrowed()))
}

// run updates the flags until this node has caught up with a leader.
func (s *leaderlessStart) run(ctx context.Context) error {
	for sleep.For(ctx, proofInterval) && !s.recovery.o.Startup.HasCaughtUp() {
		expiry := time.Now().Add(proofLifetime)
		if !s.matchesCopy(ctx) {
			s.current.reset()
			continue
		}
		s.current.setUntil(expiry)
		if s.awaitsRebuild(ctx) {
			s.rebuilding.setUntil(time.Now().Add(rebuildGracePeriod))
		}
	}
	return nil
}

// matchesCopy reports whether this node has all content of its cluster's recovery copy. It returns false
// unless the node started without a leader, still has none, and has stored data.
func (s *leaderlessStart) matchesCopy(ctx context.Context) bool {
	r := s.recovery
	if !r.o.Startup.StartedLeaderless() || r.raft.HasLeader() || !r.o.Startup.HasStoredData() {
		return false
	}
	current, err := r.arbiter.IsCurrent(ctx, r.raft.Applied(), *s.borrowed.Load())
	if err != nil {
		r.o.Log.Debug("failed to compare this node's data with the recovery copy", "error", err)
	}
	return current
}

// KnowsPolicies reports whether the recovery copy vouches for this node's approval policies. It no
// longer does once there is a leader, whose snapshot may be older than the copy.
func (r *Recovery) KnowsPolicies() bool {
	return r.leaderless.current.isSet() && !r.raft.HasLeader()
}

// awaitsRebuild reports whether this node is waiting for the cluster to be rebuilt from the recovery copy.
// That is so if this node has no Raft log but can serve discovery, most nodes respond, and too few of them
// have a log to elect a leader. An ordinary election must not count: this node would pass its readiness
// probe, and a rolling update would delete the next voter too early.
func (s *leaderlessStart) awaitsRebuild(ctx context.Context) bool {
	r := s.recovery
	if r.VoterCount() > 0 || !r.o.Startup.ServesDiscovery() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	responding := 1 // includes this node
	survivors := 0  // peers that still have the old cluster's log
	voters := 0     // the largest voter count that a survivor reports
	for _, a := range r.AskQuorum(ctx) {
		if a.Value.HasLeader {
			return false
		}
		if a.Err == nil {
			responding++
		}
		if a.Value.Voters > 0 && !a.Value.IsNew {
			survivors++
			voters = max(voters, a.Value.Voters)
		}
	}
	existing, _ := r.o.Members.Existing(ctx)
	mostRespond := responding > existing/2
	quorumLost := survivors <= voters/2
	// The survivors restart without their data during a rebuild, so a rebuild in progress needs no survivor.
	return mostRespond && quorumLost && (survivors > 0 || s.rebuilding.isSet())
}
