package agreement

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// confirmDelay is the delay between the two comparisons that Auditor.Now runs. It lets in-flight
// changes arrive and the cached checksums expire.
const confirmDelay = checksumTTL + checksumTTL/4

// errDown is reported for a peer that was skipped because it is down.
var errDown = errors.New("the peer is unreachable")

// Now runs an on-demand check against all peers in parallel. It returns the differences that
// persist across two comparisons about a second apart. It repairs nothing and does not affect the
// results of Run.
func (a *Auditor) Now(ctx context.Context) Report {
	peers := slices.DeleteFunc(slices.Clone(a.o.Members.View().Members), func(m cluster.Member) bool { return m.Addr == a.o.Members.Self() })
	found := make([]diffResult, len(peers))
	r := Report{Peers: make([]Compared, len(peers)), Differences: []Difference{}}
	var group sync.WaitGroup
	for i := range peers {
		group.Go(func() {
			r.Peers[i].Addr = peers[i].Addr
			found[i], r.Peers[i].Err = a.compareTwice(ctx, &peers[i])
			if r.Peers[i].Err == nil {
				r.Peers[i].At = time.Now()
			}
		})
	}
	group.Wait()
	for _, f := range found {
		r.Differences, r.More = append(r.Differences, f.diffs...), r.More || f.truncated
	}
	slices.SortFunc(r.Differences, func(x, y Difference) int {
		return cmp.Or(cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Key, y.Key), cmp.Compare(x.Addr, y.Addr))
	})
	return r
}

// compareTwice returns the differences with m that two successive comparisons both find.
func (a *Auditor) compareTwice(ctx context.Context, m *cluster.Member) (diffResult, error) {
	switch {
	case !a.o.Ready():
		return diffResult{}, errNotReady
	case m.State != cluster.Up && m.State != cluster.Suspicious:
		return diffResult{}, errDown
	}
	first, err := a.findDifferences(ctx, m)
	if err != nil || len(first.diffs) == 0 {
		return first, err
	}
	wait := time.NewTimer(confirmDelay)
	defer wait.Stop()
	select {
	case <-ctx.Done():
		return diffResult{}, ctx.Err()
	case <-wait.C:
	}
	secondStart := time.Now()
	second, err := a.findDifferences(ctx, m)
	if err != nil {
		return diffResult{}, err
	}
	before := make(map[diffKey]Difference, len(first.diffs))
	for _, d := range first.diffs {
		before[diffKey{d.Kind, d.Key}] = d
	}
	confirmed := diffResult{truncated: second.truncated}
	for _, d := range second.diffs {
		if b, ok := before[diffKey{d.Kind, d.Key}]; ok && b.Mine == d.Mine && b.Theirs == d.Theirs {
			d.Addr, d.Since, d.Looks = m.Addr, secondStart, 2
			confirmed.diffs = append(confirmed.diffs, d)
		}
	}
	return confirmed, nil
}
