package rollout

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	rpcExits = "rollout.exits"
	maxExits = 5000 // per node and request
	// observeTimeout keeps an unresponsive node from delaying a guard.
	observeTimeout = time.Second
)

// exit is the removal of an instance. Only the node that removed the instance knows the reason.
type exit struct {
	place

	At       int64 `json:"at"`
	Graceful bool  `json:"graceful"`
}

// exitQuery selects the exits of one service, or of the given addresses.
type exitQuery struct {
	Service naming.Key      `json:"service"`
	IPs     map[string]bool `json:"ips"`
	Since   int64           `json:"since"`
}

func (s *Service) localExits(q exitQuery) (all []exit) {
	s.o.Naming.EachHappening(func(h *naming.Happening) {
		graceful := h.Kind == naming.Deregistered
		if h.At >= q.Since && (graceful || h.Kind == naming.Disconnected || h.Kind == naming.Expired) &&
			(h.Key == q.Service || q.IPs[h.IP]) && len(all) < maxExits {
			all = append(all, exit{place{h.Key, h.IP, h.Port}, h.At, graceful})
		}
	})
	return all
}

// queryExits returns the exits of each instance, oldest first. partial reports that an unresponsive
// node may know of more exits, so an instance that is gone without an exit may have deregistered. A
// node that is down does not count, because the other nodes have taken over its instances.
func (s *Service) queryExits(ctx context.Context, q exitQuery) (byPlace map[place][]exit, partial bool) {
	responses, statuses := s.exitsQuery.All(ctx, q)
	all, byPlace := peers.Concat(responses), map[place][]exit{}
	slices.SortStableFunc(all, func(a, b exit) int { return cmp.Compare(a.At, b.At) })
	const sameExit = 500 // milliseconds; several nodes can remove the instances of a failed node
	for _, x := range all {
		if earlier := byPlace[x.place]; len(earlier) == 0 || x.Graceful || x.At-earlier[len(earlier)-1].At > sameExit {
			byPlace[x.place] = append(earlier, x)
		}
	}
	return byPlace, statuses.Unresponsive() > 0
}
