package rollout

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

const rpcGaps = "drain gaps"

// gap describes the clusters of a service that an address drain or a plan leaves without a serving
// instance.
type gap struct {
	Key     naming.Key
	Emptied map[string]bool // clusters in which only the leaving instances can serve
	Covered map[string]bool // clusters in which another instance serves
}

// findGap returns the gap that the leaving instances of v cause. restored returns the view in which
// they are not drained; it is called only if one of their clusters has no replacement.
func findGap(v *naming.View, leaves func(*naming.Instance) bool, restored func() *naming.View) gap {
	g := gap{Key: v.Key, Emptied: map[string]bool{}, Covered: map[string]bool{}}
	for _, in := range v.Instances { // not v.Served, because an instance that a rollout excludes takes over
		if in.Serving() && !leaves(in) {
			g.Covered[in.Cluster] = true
		}
	}
	isUncovered := func(in *naming.Instance) bool { return !g.Covered[in.Cluster] && leaves(in) }
	if !slices.ContainsFunc(v.Instances, isUncovered) {
		return g
	}
	v = restored()
	for i, in := range v.Instances {
		if isUncovered(in) && (in.Serving() || v.Served().Instances[i].Serving()) {
			g.Emptied[in.Cluster] = true
		}
	}
	return g
}

// emptiesService reports whether no cluster retains a serving instance.
func (g gap) emptiesService() bool { return len(g.Emptied) > 0 && len(g.Covered) == 0 }

// emptiesClusters reports whether a subscriber to the comma-separated clusters loses its last
// serving instance.
func (g gap) emptiesClusters(clusters string) (emptied bool) {
	for c := range strings.SplitSeq(clusters, ",") {
		if g.Covered[c] {
			return false
		}
		emptied = emptied || g.Emptied[c]
	}
	return emptied
}

// gapImpact is the effect of a gap on the callers of its service.
type gapImpact int

const (
	impactNone    gapImpact = iota
	impactUnknown           // a node that may have affected subscribers did not respond
	impactOutage            // the service, or a subscriber on some node, has no serving instance
)

// keysWithImpact returns the sorted services that have the given impact.
func keysWithImpact(impacts map[naming.Key]gapImpact, want gapImpact) (keys []naming.Key) {
	for k, impact := range impacts {
		if impact == want {
			keys = append(keys, k)
		}
	}
	return sortedKeys(keys)
}

// queryImpact evaluates gaps with at most one request to each node.
func (s *Service) queryImpact(ctx context.Context, gaps ...gap) map[naming.Key]gapImpact {
	impacts := map[naming.Key]gapImpact{}
	var partial []gap
	for _, g := range gaps {
		if g.emptiesService() {
			impacts[g.Key] = impactOutage
		} else if len(g.Emptied) > 0 {
			partial = append(partial, g)
		}
	}
	if len(partial) == 0 {
		return impacts
	}
	responses, statuses := s.gapsQuery.All(ctx, partial)
	if statuses.Unresponsive() > 0 { // the subscribers of a node that is down count once they have reconnected
		for _, g := range partial {
			impacts[g.Key] = impactUnknown
		}
	}
	for _, k := range peers.Concat(responses) {
		impacts[k] = impactOutage
	}
	return impacts
}

// localOutages returns the services whose gap affects a subscriber on this node.
func (s *Service) localOutages(gaps []gap) (keys []naming.Key) {
	for _, g := range gaps {
		affected := false
		s.o.Naming.Followers(g.Key, func(f naming.Follower) { affected = affected || (!f.Denied && g.emptiesClusters(f.Clusters)) })
		if affected {
			keys = append(keys, g.Key)
		}
	}
	return keys
}
