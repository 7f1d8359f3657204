package listeners

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
)

// Counts holds listener counts per config. All counts every listener, and Behind counts the
// outdated listeners.
type Counts struct{ All, Behind map[config.Key]int }

// CountsHere counts this node's listeners, including clients that were notified of a change and
// have not yet resumed listening.
func (s *Service) CountsHere() Counts {
	cache, lags := s.configs.Cache(), s.configs.Lags()
	n := Counts{cache.Watching(), map[config.Key]int{}}
	for k, behind := range lags.Count() {
		n.All[k], n.Behind[k] = s.countWithOutdated(k, behind), behind
	}
	return n
}

// CountsOf counts this node's listeners of the given configs, including clients that were notified
// of a change and have not yet resumed listening.
func (s *Service) CountsOf(keys []config.Key) Counts {
	cache, lags := s.configs.Cache(), s.configs.Lags()
	n := Counts{map[config.Key]int{}, map[config.Key]int{}}
	lagging := lags.Count()
	for _, k := range keys {
		if behind, ok := lagging[k]; ok {
			n.All[k], n.Behind[k] = s.countWithOutdated(k, behind), behind
		} else if all := cache.WatchingOf(k); all > 0 {
			n.All[k] = all
		}
	}
	return n
}

// countWithOutdated counts the listeners of config k: the clients that wait for a change, plus the outdated
// clients that have not resumed listening. A client that catches up during the count can be missed in both
// groups, so the result is at least behind, the caller's count of outdated listeners.
func (s *Service) countWithOutdated(k config.Key, behind int) int {
	waiting := s.configs.Cache().WatchersOf(k)
	return max(len(waiting)+s.configs.Lags().Away(k, waiting), behind)
}

// countsRequest requests a node's listener counts for Keys. If Keys is empty, it requests the
// counts of all configs in Config's namespace.
type countsRequest struct {
	Config config.Key   `json:"config"`
	Keys   []config.Key `json:"keys,omitempty"`
}

// configCounts holds the listener counts of one config.
type configCounts struct {
	Key    config.Key `json:"key"`
	All    int        `json:"all"`
	Behind int        `json:"behind"`

	Disconnected int `json:"disconnected,omitempty"` // included in All and Behind
}

// AddOthers adds the other nodes' listener counts for keys to n. If keys is empty, it adds the
// counts of all configs in the namespace. It returns which nodes responded.
func (s *Service) AddOthers(ctx context.Context, n Counts, tenant string, keys []config.Key) []peers.Answer {
	responses, nodes := s.countsQuery.Others(ctx, countsRequest{config.Key{Tenant: tenant}, keys})
	for _, x := range peers.Concat(responses) {
		n.All[x.Key] += x.All
		n.Behind[x.Key] += x.Behind
	}
	s.recount(ctx, n, nodes, func(k config.Key, lines []Line) {
		n.All[k] = len(lines)
		n.Behind[k] = len(slices.DeleteFunc(lines, func(l Line) bool { return l.State != Behind }))
	})
	return nodes
}

// Limits on the work of recount for one request.
const (
	maxRecountedConfigs   = 8
	maxRecountedListeners = 2000
)

// recount corrects the sums in n, which can count a client twice if it has just moved to another node. For
// each config with outdated listeners, up to the limits above, it calls set with the merged listeners of all
// nodes. It does nothing on a single server, or if a node did not respond and might delay each further
// request.
func (s *Service) recount(ctx context.Context, n Counts, nodes peers.Statuses, set func(config.Key, []Line)) {
	if len(nodes) == 1 || len(nodes.Missing()) > 0 {
		return
	}
	configsLeft, listenersLeft := maxRecountedConfigs, maxRecountedListeners
	for k, behind := range n.Behind {
		if behind == 0 || configsLeft == 0 || n.All[k] > listenersLeft {
			continue
		}
		configsLeft--
		listenersLeft -= n.All[k]
		lines, statuses := s.Of(ctx, k)
		if len(statuses.Missing()) > 0 { // the sums are closer to the truth than a partial list
			return
		}
		set(k, lines)
	}
}

// CountConnected returns the number of listeners on all nodes that a change to each config would
// reach, and which nodes responded.
func (s *Service) CountConnected(ctx context.Context, keys []config.Key) (map[config.Key]int, []peers.Answer) {
	if len(keys) == 0 {
		return nil, nil
	}
	counts := map[config.Key]int{}
	behind := map[config.Key]int{}
	responses, nodes := s.countsQuery.All(ctx, countsRequest{Keys: keys})
	for _, x := range peers.Concat(responses) {
		counts[x.Key] += max(x.All-x.Disconnected, 0)
		behind[x.Key] += x.Behind
	}
	s.recount(ctx, Counts{counts, behind}, nodes, func(k config.Key, lines []Line) {
		counts[k] = len(slices.DeleteFunc(lines, func(l Line) bool { return l.Disconnected }))
	})
	return counts, nodes
}

// countsFor returns this node's nonzero listener counts for keys, or for all configs of tenant if
// keys is empty.
func (s *Service) countsFor(tenant string, keys []config.Key) []configCounts {
	n := s.CountsOf(keys)
	disconnected := s.configs.Lags().Disconnected()
	out := []configCounts{}
	if len(keys) == 0 {
		n = s.CountsHere()
		for k := range n.All {
			if k.Tenant == tenant {
				keys = append(keys, k)
			}
		}
	}
	for _, k := range keys {
		if n.All[k] > 0 {
			out = append(out, configCounts{k, n.All[k], n.Behind[k], disconnected[k]})
		}
	}
	return out
}
