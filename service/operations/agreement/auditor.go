// Package agreement implements the consistency check between the nodes of a cluster. Nodes compare
// a checksum per bucket of keys, and then compare the mismatched buckets key by key.
//
// Data changes during a comparison, so a difference is confirmed only when two consecutive
// comparisons find the same pair of digests. Confirmed differences are reported, and repaired where
// possible.
package agreement

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	// DefaultEvery is the default interval between comparisons. It equals the anti-entropy interval
	// of instances, so the check rarely sees differences that anti-entropy repairs.
	DefaultEvery = 5 * time.Second
	// Patience is the grace period for which a node may differ from all other nodes before it
	// reports itself as not ready. At the default interval it spans twelve comparisons, ten of
	// which follow a repair attempt.
	Patience = time.Minute

	// escalationRounds is the number of comparisons after which a lasting difference is logged
	// again, as an error.
	escalationRounds = 12

	// A comparison can read every key. While the nodes agree, the delay between comparisons grows by
	// one interval per keysPerInterval keys, up to maxIntervals intervals, so that a large
	// node spends no more time on the check than a small one.
	keysPerInterval = 20_000
	maxIntervals    = 12

	comparisonTimeout = 5 * time.Second
	// maxDifferences limits the differences recorded per kind and peer.
	maxDifferences = 1000
)

// Source is one kind of replicated data that the check compares.
type Source struct {
	Kind string
	// Each calls yield with every key and the nonzero digest of its state, until yield returns
	// false. Nodes that would serve the same responses must yield the same digests.
	Each func(yield func(key string, digest uint64) bool)
	// Kept is an optional set of incrementally maintained checksums of the keys that Each yields.
	// If it is set, Each is called only after a checksum mismatch.
	Kept *Kept
	// Changed optionally reports whether a digest may have changed since its previous call. While it
	// returns false, the checksums of the last scan are reused.
	Changed func() bool
	// Off optionally reports whether the check is suspended because nodes are currently allowed to
	// differ.
	Off func() bool
	// Repair tries to repair keys that differ from the member at addr, and returns the number
	// repaired. It receives only confirmed differences.
	Repair func(ctx context.Context, addr string, keys []string) (int, error)
}

// Options configures an Auditor.
type Options struct {
	Peer    *peer.Node
	Members *cluster.Membership
	Sources []Source
	Ready   func() bool // reports whether the initial load is done; the node is not compared before then
	Log     *slog.Logger
	Every   time.Duration // comparison interval; 0 means DefaultEvery
}

// Auditor runs the consistency check between this node and its peers.
type Auditor struct {
	o Options

	rounds  atomic.Int64
	repairs map[string]*atomic.Int64 // repaired keys per source kind
	caches  []checksumCache          // indexed like o.Sources

	mu    sync.Mutex // guards the following fields
	peers map[string]*peerState
}

// peerState holds the results of the latest comparisons with one peer.
type peerState struct {
	lastSuccess time.Time // time of the last successful comparison
	err         error     // error of the last comparison, if it failed
	diffs       map[diffKey]*Difference
	truncated   bool // diffs omits differences beyond a size limit
}

type diffKey struct{ kind, key string }

// Difference is a key whose state differs on another node. It is reported once at least two
// consecutive comparisons have found the same pair of digests.
type Difference struct {
	Kind   string
	Key    string
	Addr   string    // address of the peer
	Mine   uint64    // local digest; 0 if this node lacks the key
	Theirs uint64    // remote digest; 0 if the peer lacks the key
	Since  time.Time // when this pair of digests was first found
	Looks  int       // number of consecutive comparisons that found this pair of digests
}

// isConfirmed reports whether at least two consecutive comparisons found d.
func (d *Difference) isConfirmed() bool { return d.Looks >= 2 }

// New returns an Auditor, which serves requests from other nodes as soon as o.Peer runs.
func New(o Options) *Auditor {
	if o.Every == 0 {
		o.Every = DefaultEvery
	}
	a := &Auditor{o: o, repairs: map[string]*atomic.Int64{}, caches: make([]checksumCache, len(o.Sources)), peers: map[string]*peerState{}}
	for _, s := range o.Sources {
		a.repairs[s.Kind] = &atomic.Int64{}
	}
	peer.Handle(o.Peer, rpcSums, a.handleSums)
	peer.Handle(o.Peer, rpcKeys, a.handleKeys)
	return a
}

// Run compares this node with its peers periodically until ctx is canceled.
func (a *Auditor) Run(ctx context.Context) error {
	// A ticker could fire twice in quick succession after the process stalls, and back-to-back
	// comparisons would confirm a transient difference. A timer guarantees a full delay between
	// them.
	timer := time.NewTimer(a.o.Every)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
			a.runRound(ctx, time.Now())
			timer.Reset(a.nextDelay())
		}
	}
}

func (a *Auditor) nextDelay() time.Duration {
	keys := 0
	for i := range a.caches {
		keys += int(a.caches[i].keyCount.Load())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.peers {
		if c.err != nil || len(c.diffs) > 0 {
			return a.o.Every
		}
	}
	return a.o.Every * time.Duration(min(1+keys/keysPerInterval, maxIntervals))
}

// runRound compares this node with all peers that are up, in parallel. Until this node's initial
// load is done, it only discards earlier results.
func (a *Auditor) runRound(ctx context.Context, now time.Time) {
	if !a.o.Ready() {
		a.prunePeers(nil)
		return
	}
	v := a.o.Members.View()
	var up []cluster.Member
	for _, m := range v.Peers() {
		if m.State == cluster.Up {
			up = append(up, m)
		}
	}
	a.prunePeers(up)
	var group sync.WaitGroup
	for i := range up {
		group.Go(func() { a.comparePeer(ctx, &up[i], now) })
	}
	group.Wait()
	a.rounds.Add(1)
}

// prunePeers discards the results of the peers that are not in active, because those results may be
// stale.
func (a *Auditor) prunePeers(active []cluster.Member) {
	isActive := make(map[string]bool, len(active))
	for i := range active {
		isActive[active[i].Addr] = true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for addr := range a.peers {
		if !isActive[addr] {
			delete(a.peers, addr)
		}
	}
}

// comparePeer compares this node with m, records the result, and repairs confirmed differences.
func (a *Auditor) comparePeer(ctx context.Context, m *cluster.Member, now time.Time) {
	found, err := a.findDifferences(ctx, m)
	if ctx.Err() != nil {
		return
	}
	var toRepair map[string][]string
	a.mu.Lock()
	c := a.peers[m.Addr]
	if c == nil {
		c = &peerState{}
		a.peers[m.Addr] = c
	}
	c.err = err
	if err == nil {
		c.lastSuccess, c.truncated = now, found.truncated
		c.diffs, toRepair = a.mergeDifferences(m.Addr, c.diffs, found.diffs, now)
	} else {
		c.diffs = nil // a failure restarts confirmation, which needs two consecutive comparisons
	}
	a.mu.Unlock()
	for kind, keys := range toRepair {
		a.repair(ctx, kind, m.Addr, keys)
	}
}

// mergeDifferences carries over the age of each difference that was found again unchanged. It
// returns the new set of differences, and the confirmed keys to repair, by kind.
func (a *Auditor) mergeDifferences(addr string, before map[diffKey]*Difference, found []Difference, now time.Time) (after map[diffKey]*Difference, toRepair map[string][]string) {
	after, toRepair = make(map[diffKey]*Difference, len(found)), map[string][]string{}
	newlyConfirmed, escalated := map[string][]*Difference{}, map[string][]*Difference{}
	for i := range found {
		d := &found[i]
		k := diffKey{d.Kind, d.Key}
		d.Addr, d.Since, d.Looks = addr, now, 1
		if b := before[k]; b != nil && b.Mine == d.Mine && b.Theirs == d.Theirs {
			d.Since, d.Looks = b.Since, b.Looks+1
		}
		after[k] = d
		if d.isConfirmed() {
			toRepair[d.Kind] = append(toRepair[d.Kind], d.Key)
		}
		switch d.Looks {
		case 2:
			newlyConfirmed[d.Kind] = append(newlyConfirmed[d.Kind], d)
		case escalationRounds:
			escalated[d.Kind] = append(escalated[d.Kind], d)
		}
	}
	for kind, all := range newlyConfirmed {
		a.o.Log.Warn("replicas diverged; repairing", "kind", kind, "member", addr, "keys", len(all), "one", all[0].Key)
	}
	for kind, all := range escalated {
		a.o.Log.Error("replicas diverged; automatic repair failed", "kind", kind, "member", addr, "keys", len(all),
			"one", all[0].Key, "mine", all[0].Mine, "theirs", all[0].Theirs, "since", all[0].Since)
	}
	return after, toRepair
}

func (a *Auditor) repair(ctx context.Context, kind, addr string, keys []string) {
	for i := range a.o.Sources {
		s := &a.o.Sources[i]
		if s.Kind != kind || s.Repair == nil {
			continue
		}
		n, err := s.Repair(ctx, addr, keys)
		a.repairs[kind].Add(int64(n))
		if err != nil && ctx.Err() == nil {
			a.o.Log.Warn("failed to repair diverged replicas; will retry", "kind", kind, "member", addr, "error", err)
		}
	}
}
