// Package peers queries all nodes of a cluster for node-local state, such as listeners, connections
// and pushes.
package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	// requestTimeout limits the wait for the other nodes. It is short because a user is waiting for
	// the result.
	requestTimeout = time.Second
	// rpcPrefix is prepended to every request name to form the peer RPC name.
	rpcPrefix = "console."
)

// Nodes is the set of nodes that a Query is sent to.
type Nodes struct {
	self    string
	members *cluster.Membership // nil on a standalone node
	peer    *peer.Node
}

// Alone returns the Nodes of a standalone server with the HTTP address self.
func Alone(self string) *Nodes { return &Nodes{self: self} }

// New returns the Nodes of a cluster member with the HTTP address self.
func New(self string, members *cluster.Membership, p *peer.Node) *Nodes {
	return &Nodes{self, members, p}
}

// Handle registers the handler for the named request, which other nodes send with Ask or Each.
// Handle must be called before the node serves requests.
func Handle[Q, A any](n *Nodes, name string, handler func(Q) A) {
	f := func(body []byte) ([]byte, error) {
		var q Q
		if err := json.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("invalid peer request %q: %w", name, err)
		}
		return json.Marshal(handler(q))
	}
	if n.peer != nil {
		n.peer.Handle(rpcPrefix+name, func(_ context.Context, body []byte) ([]byte, error) { return f(body) })
	}
}

// Ask sends a request to all other nodes that are not down, and passes each response to collect,
// sequentially. It returns the response status of every node, including this one, sorted by
// address.
func Ask[Q, A any](ctx context.Context, n *Nodes, name string, q Q, collect func(A)) []Answer {
	nodes := []Answer{{Address: n.self, OK: true}}
	for _, a := range Each[Q, A](ctx, n, name, q) {
		if a.Err != nil {
			nodes = append(nodes, Answer{a.Address, false, "node did not respond"})
			continue
		}
		nodes = append(nodes, Answer{Address: a.Address, OK: true})
		collect(a.Value)
	}
	if n.members != nil {
		for _, m := range n.members.View().Members {
			if !slices.ContainsFunc(nodes, func(a Answer) bool { return a.Address == m.Addr }) {
				nodes = append(nodes, Answer{m.Addr, false, "node is down"})
			}
		}
	}
	slices.SortFunc(nodes, func(x, y Answer) int { return cmp.Compare(x.Address, y.Address) })
	return nodes
}

// Each sends a request to every other node that is not down, and returns their responses or errors.
func Each[Q, A any](ctx context.Context, n *Nodes, name string, q Q) []cluster.Answer[A] {
	if n.members == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return cluster.Ask[Q, A](ctx, n.members, n.peer, rpcPrefix+name, q)
}
