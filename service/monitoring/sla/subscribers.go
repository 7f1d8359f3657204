package sla

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

// Subscribers counts the subscribers of services on all nodes, with one request to each node.
// The counts are incomplete if a node did not respond.
func (s *Service) Subscribers(ctx context.Context, keys []naming.Key) (map[naming.Key]int, []peers.Answer) {
	counts := make(map[naming.Key]int, len(keys))
	if len(keys) == 0 {
		return counts, nil
	}
	all, nodes := s.collectSnapshots(ctx, recordsRequest{Keys: keys, SubscribersOnly: true})
	for k := range all {
		counts[k] = all[k].Subscribers
	}
	return counts, nodes
}

// countSubscribers counts this node's subscribers of a service into its snapshot x.
func (s *Service) countSubscribers(x *snapshot) {
	s.o.Naming.Followers(x.Key, func(f naming.Follower) {
		x.Subscribers++
		if strings.Contains(f.ClientID, "#") { // an HTTP client's ID is ip:port#true
			x.Pollers = append(x.Pollers, f.ClientID)
		}
	})
}

// mergeSubscribers adds the subscribers of another node. An HTTP client subscribes on each node
// that it polls, but counts once.
func (s *snapshot) mergeSubscribers(other *snapshot) {
	all := slices.Concat(s.Pollers, other.Pollers)
	slices.Sort(all)
	s.Pollers = slices.Compact(all)
	s.Subscribers += other.Subscribers - (len(all) - len(s.Pollers))
}
