package intention

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

const rpcDenied = "denied"

// Report lists the callers that a service's current policy denies, or would deny if it were
// enforced.
type Report struct {
	Callers  []Denial       `json:"callers"`
	Lossy    bool           `json:"lossy"`    // the list is truncated
	Answered []peers.Answer `json:"answered"` // the response status of each node
}

// Denied returns the merged report from all nodes.
func (s *Service) Denied(ctx context.Context, k naming.Key) Report {
	responses, statuses := s.denials.All(ctx, k)
	r := Report{Answered: statuses}
	for _, x := range responses {
		r.Callers = append(r.Callers, x.Value.Callers...)
		r.Lossy = r.Lossy || x.Value.Lossy
	}
	return r.merged()
}

// localDenials returns this node's report. It includes denied subscribers, because a client that
// subscribed before the policy existed may never make another lookup.
func (s *Service) localDenials(k naming.Key) Report {
	r, p, now := s.gate.recordedDenials(k), s.gate.policyOf(k), time.Now().UnixMilli()
	s.naming.Followers(k, func(f naming.Follower) {
		if p != nil && p.denies(f.By) {
			r.Callers = append(r.Callers, Denial{Caller: truncateAppName(f.By), Subscribed: true, Last: now})
		}
	})
	return r.merged()
}

// merged returns r with one entry per caller, sorted and limited to maxDenials.
func (r Report) merged() Report {
	sums := map[naming.Caller]Denial{}
	for _, d := range r.Callers {
		sum := sums[d.Caller]
		sums[d.Caller] = Denial{d.Caller, sum.Lookups + d.Lookups, sum.Subscribed || d.Subscribed, max(sum.Last, d.Last)}
	}
	all := slices.SortedFunc(maps.Values(sums), func(a, b Denial) int {
		return cmp.Or(cmp.Compare(a.App, b.App), cmp.Compare(a.User, b.User), cmp.Compare(a.Address, b.Address))
	})
	return Report{append([]Denial{}, all[:min(len(all), maxDenials)]...), r.Lossy || len(all) > maxDenials, r.Answered}
}
