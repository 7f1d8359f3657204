package listeners

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
)

// Results of pushing a config to a connection again.
const (
	repushSent     = "told"   // the notification was sent, or the long poll is being completed
	repushDeferred = "later"  // the long poll completes only at its timeout
	repushAbsent   = "absent" // the client is not listening; it gets the content when it resumes
)

// Repushed is the result of Repush for one connection.
type Repushed struct {
	Address string `json:"address"`
	Node    string `json:"node"`
	Result  string `json:"result" enum:"absent,later,told"`
}

// repushRequest requests that a node notify the listed connections.
type repushRequest struct {
	Config config.Key `json:"config"`
	Tell   []string   `json:"tell"` // connection addresses
}

// Repushes is the result of Repush for all connections.
type Repushes struct {
	Results []Repushed     `json:"results"`
	Told    int            `json:"told"` // number of connections notified
	Nodes   []peers.Answer `json:"nodes"`
}

// Repush sends a change notification for a config to the given connections only, on whichever nodes
// they listen.
func (s *Service) Repush(ctx context.Context, k config.Key, addresses []string) Repushes {
	responses, nodes := s.repushQuery.All(ctx, repushRequest{k, addresses})
	out := Repushes{Results: append([]Repushed{}, peers.Concat(responses)...), Nodes: nodes}
	for _, r := range out.Results {
		if r.Result == repushSent {
			out.Told++
		}
	}
	for _, w := range addresses {
		if !slices.ContainsFunc(out.Results, func(r Repushed) bool { return r.Address == w }) {
			out.Results = append(out.Results, Repushed{Address: w, Result: repushAbsent})
		}
	}
	slices.SortFunc(out.Results, func(x, y Repushed) int { return cmp.Or(cmp.Compare(x.Address, y.Address), cmp.Compare(x.Node, y.Node)) })
	return out
}

// repushLocal sends a change notification for a config to this node's connections at the given
// addresses. A connection with several long polls is notified on each, but listed once. A long poll
// that completes only at its timeout is listed as deferred and not notified.
func (s *Service) repushLocal(k config.Key, addresses []string) []Repushed {
	out := []Repushed{}
	for _, l := range s.configs.Cache().FollowersOf(k) {
		c := l.Client()
		if c.Address == "" || !slices.Contains(addresses, c.Address) {
			continue
		}
		r := Repushed{Address: c.Address, Node: s.peers.Self(), Result: repushSent}
		if _, ok := l.(config.Deferred); ok {
			r.Result = repushDeferred
		} else {
			l.Changed(&k)
		}
		if !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	return out
}
