package live

import (
	"context"
	"hash/fnv"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/fleet"
	"github.com/pharos-registry/pharos/service/peers"
	"github.com/pharos-registry/pharos/service/push"
)

// askActivity is the name of the question between nodes.
const askActivity = "activity"

// userQuestion asks another node for what a user may see; nil sees everything.
type userQuestion struct {
	User *string `json:"user,omitempty"`

	Namespace string `json:"namespace,omitempty"` // of the client problems; "" is all
}

// activity has what each node counts for itself.
type activity struct {
	Subscribers int         `json:"subscribers"`
	Clients     int         `json:"clients"` // that the node owns
	Pushes      push.Counts `json:"pushes"`
	Failing     int64       `json:"failing"` // pushes that have failed lately
	Listeners   int         `json:"listeners"`
	Behind      int         `json:"behind"`
	Listened    []uint64    `json:"listened"` // digests of the keys with listeners, at most maxListened

	// Release 0.3.0 does not return these.
	Problems fleet.Problems `json:"problems,omitzero"`
	Trends   Trends         `json:"trends,omitzero"`
}

// maxListened limits the keys with listeners that a node returns. With more of them the
// number of configs with listeners is too low.
const maxListened = 20_000

// activityHere returns the counts of this node.
func (s *Monitor) activityHere(namespace string, who auth.Viewer) (n activity) {
	n.Trends = s.trendsHere()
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
	for _, k := range s.o.Config.Cache().WatchedKeys(maxListened) {
		n.Listened = append(n.Listened, digestOf(k.Tenant, k.Group, k.DataID))
	}
	n.Behind = len(s.o.Config.Lags().All())
	return n
}

// digestOf returns a digest that is equal on all nodes for equal parts.
func digestOf(parts ...string) uint64 {
	h := fnv.New64a()
	for _, s := range parts {
		_, _ = h.Write([]byte(s)) // it never fails
		_, _ = h.Write([]byte{0})
	}
	return h.Sum64()
}

// everywhere is the activity of all nodes together.
type everywhere struct {
	activity

	listened map[uint64]bool
	nodes    []peers.Answer
}

// activityOfAll asks all nodes for their activity.
func (s *Monitor) activityOfAll(ctx context.Context, namespace string, who auth.Viewer) *everywhere {
	e := &everywhere{listened: map[uint64]bool{}}
	add := func(n activity) { e.add(&n) }
	add(s.activityHere(namespace, who))
	e.nodes = peers.Ask(ctx, s.o.Peers, askActivity, userQuestion{who.User, namespace}, add)
	return e
}

func (e *everywhere) add(n *activity) {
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
