package live

import (
	"context"
	"hash/fnv"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/fleet"
	"github.com/pharos-registry/pharos/service/peers"
	"github.com/pharos-registry/pharos/service/push"
)

// rpcActivity is the peer RPC that returns a node's activity.
const rpcActivity = "activity"

// activityRequest requests a node's activity counters, filtered by the permissions of User. A nil
// User sees everything.
type activityRequest struct {
	User *string `json:"user,omitempty"`

	Namespace string `json:"namespace,omitempty"` // filters client problems; "" means all
}

// activity holds the counters that each node maintains separately.
type activity struct {
	Subscribers int         `json:"subscribers"`
	Clients     int         `json:"clients"` // number of naming clients that the node owns
	Pushes      push.Counts `json:"pushes"`
	Failing     int64       `json:"failing"` // number of recently failed pushes
	Listeners   int         `json:"listeners"`
	Behind      int         `json:"behind"` // number of outdated config listeners
	Listened    []uint64    `json:"listened"` // hashes of configs with listeners, at most maxListenedConfigs

	// Release 0.3.0 does not return the following fields.
	Problems fleet.Problems `json:"problems,omitzero"`
	Trends   Trends         `json:"trends,omitzero"`
}

// maxListenedConfigs limits the config hashes that a node returns. Beyond the limit, the overview
// undercounts the configs that have listeners.
const maxListenedConfigs = 20_000

// localActivity returns this node's counters.
func (s *Monitor) localActivity(namespace string, who auth.Viewer) (n activity) {
	n.Trends = s.localTrends()
	if s.o.Fleet != nil {
		n.Problems = s.o.Fleet.LocalProblems(namespace, who)
	}
	if s.o.Naming != nil {
		c := s.o.Naming.Counts()
		n.Subscribers, n.Clients, n.Pushes = c.Subscribers, c.Owned, s.o.Pushes.Ever()
		n.Failing = s.o.Pushes.FailedLately()
	}
	if s.o.Config == nil {
		return n
	}
	n.Listeners = s.o.Config.Cache().Listeners()
	for _, k := range s.o.Config.Cache().WatchedKeys(maxListenedConfigs) {
		n.Listened = append(n.Listened, hashStrings(k.Tenant, k.Group, k.DataID))
	}
	n.Behind = len(s.o.Config.Lags().All())
	return n
}

// hashStrings returns a hash of parts that is the same on all nodes.
func hashStrings(parts ...string) uint64 {
	h := fnv.New64a()
	for _, s := range parts {
		_, _ = h.Write([]byte(s)) // hash writes never fail
		_, _ = h.Write([]byte{0})
	}
	return h.Sum64()
}

// clusterActivity is the combined activity of all nodes.
type clusterActivity struct {
	activity

	listened map[uint64]bool
	nodes    []peers.Answer
}

// collectActivity queries all nodes and combines their activity.
func (s *Monitor) collectActivity(ctx context.Context, namespace string, who auth.Viewer) *clusterActivity {
	e := &clusterActivity{listened: map[uint64]bool{}}
	add := func(n activity) { e.add(&n) }
	add(s.localActivity(namespace, who))
	e.nodes = peers.Ask(ctx, s.o.Peers, rpcActivity, activityRequest{who.User, namespace}, add)
	return e
}

func (e *clusterActivity) add(n *activity) {
	e.Trends.add(&n.Trends)
	e.Problems.Denied = append(e.Problems.Denied, n.Problems.Denied...)
	e.Problems.Outdated = append(e.Problems.Outdated, n.Problems.Outdated...)
	e.Problems.Missing = append(e.Problems.Missing, n.Problems.Missing...)
	e.Subscribers += n.Subscribers
	e.Clients += n.Clients
	e.Listeners += n.Listeners
	e.Behind += n.Behind
	e.Failing += n.Failing
	e.Pushes.Total += n.Pushes.Total
	e.Pushes.Failed += n.Pushes.Failed
	e.Pushes.Acked += n.Pushes.Acked
	e.Pushes.Cost += n.Pushes.Cost
	e.Pushes.MaxCost = max(e.Pushes.MaxCost, n.Pushes.MaxCost)
	for _, d := range n.Listened {
		e.listened[d] = true
	}
}
