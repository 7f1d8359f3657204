package agreement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// errNotReady means that a node has not finished its initial load.
var errNotReady = errors.New("the peer is not ready")

// Compared is the status of the comparison with one peer.
type Compared struct {
	Addr string
	At   time.Time // time of the last successful comparison; zero if there was none
	Err  error     // error of the last comparison, if it failed
}

// Report holds the results of the latest comparisons.
type Report struct {
	Rounds      int64            // number of comparison rounds since startup
	Peers       []Compared       // sorted by address
	Differences []Difference     // confirmed differences, sorted by kind, key and address
	More        bool             // Differences is truncated
	Repairs     map[string]int64 // number of repaired keys per kind
}

// Report returns the results of the last comparisons.
func (a *Auditor) Report() Report {
	r := Report{Rounds: a.rounds.Load(), Repairs: map[string]int64{}, Peers: []Compared{}, Differences: []Difference{}}
	for kind, n := range a.repairs {
		r.Repairs[kind] = n.Load()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for addr, c := range a.peers {
		r.Peers = append(r.Peers, Compared{addr, c.lastSuccess, c.err})
		r.More = r.More || c.truncated
		for _, d := range c.diffs {
			if d.isConfirmed() {
				r.Differences = append(r.Differences, *d)
			}
		}
	}
	slices.SortFunc(r.Peers, func(x, y Compared) int { return cmp.Compare(x.Addr, y.Addr) })
	slices.SortFunc(r.Differences, func(x, y Difference) int {
		return cmp.Or(cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Key, y.Key), cmp.Compare(x.Addr, y.Addr))
	})
	return r
}

// Odd is the outlier check. It returns an error if clients should avoid this node: there are at
// least two peers, and for the grace period Patience all of them have had the same digest for a key
// that differs on this node.
//
// Otherwise, or if the last comparison with any peer failed, no node is known to be correct and all
// continue to serve, because a possibly stale response is better than none.
func (a *Auditor) Odd(now time.Time) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var first *peerState
	for _, c := range a.peers {
		if c.err != nil || c.lastSuccess.IsZero() {
			return nil // a peer did not respond
		}
		first = c
	}
	if len(a.peers) < 2 {
		return nil
	}
	for k, d := range first.diffs {
		if now.Sub(d.Since) >= Patience && a.isOutlier(k, d, now) {
			return fmt.Errorf("%s entry %q on this node has differed from all other nodes for %d s", k.kind, k.key, int(now.Sub(d.Since).Seconds()))
		}
	}
	return nil
}

// isOutlier reports whether every peer has shown the same difference d for at least Patience. The
// caller must hold a.mu.
func (a *Auditor) isOutlier(k diffKey, d *Difference, now time.Time) bool {
	for _, c := range a.peers {
		x := c.diffs[k]
		if x == nil || x.Theirs != d.Theirs || x.Mine != d.Mine || now.Sub(x.Since) < Patience {
			return false
		}
	}
	return true
}
