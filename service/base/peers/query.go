package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service"
)

// Query is a request that every node responds to from its own state. Q and A are sent as JSON.
type Query[Q, A any] struct {
	endpoint

	local func(Q) A
}

// endpoint is the part of a Query that does not depend on its types.
type endpoint struct {
	nodes   *Nodes
	rpc     string
	timeout time.Duration
}

// NewQuery declares the named query, to which this node responds with local. The name is part of the
// protocol between nodes. NewQuery must be called before the node serves requests.
func NewQuery[Q, A any](n *Nodes, name string, local func(Q) A) *Query[Q, A] {
	return NewQueryRPC(n, rpcPrefix+name, requestTimeout, local)
}

// NewQueryRPC is like NewQuery, but takes the full name of the peer RPC and the time to wait for the
// other nodes.
func NewQueryRPC[Q, A any](n *Nodes, rpc string, timeout time.Duration, local func(Q) A) *Query[Q, A] {
	if n.peer != nil {
		n.peer.Handle(rpc, func(_ context.Context, body []byte) ([]byte, error) {
			var q Q
			if err := json.Unmarshal(body, &q); err != nil {
				return nil, fmt.Errorf("invalid peer request %q: %w", rpc, err)
			}
			return json.Marshal(local(q))
		})
	}
	return &Query[Q, A]{endpoint{n, rpc, timeout}, local}
}

// WithTimeout changes how long q waits for the other nodes, and returns q. It is for queries whose
// responses are large, or whose result is useless without every node.
func (q *Query[Q, A]) WithTimeout(timeout time.Duration) *Query[Q, A] {
	q.timeout = timeout
	return q
}

// Response is the response of one node.
type Response[A any] struct {
	Address string
	Value   A
}

// All returns the responses of all nodes, starting with this node's, and the status of every member.
// A member without a response may hold anything, so the caller must not treat it as empty.
func (q *Query[Q, A]) All(ctx context.Context, request Q) ([]Response[A], Statuses) {
	own := Response[A]{q.nodes.self, q.local(request)}
	others, statuses := q.Others(ctx, request)
	return append([]Response[A]{own}, others...), statuses
}

// Others is like All, but this node does not respond. It is for notifications, and for exchanges of
// state that this node already has.
func (q *Query[Q, A]) Others(ctx context.Context, request Q) (responses []Response[A], statuses Statuses) {
	statuses = Statuses{{Address: q.nodes.self, OK: true}}
	if q.nodes.members == nil {
		return nil, statuses
	}
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	for _, a := range cluster.Ask[Q, A](ctx, q.nodes.members, q.nodes.peer, q.rpc, request) {
		if a.Err != nil {
			statuses = append(statuses, Answer{a.Address, false, noResponse})
			continue
		}
		statuses = append(statuses, Answer{Address: a.Address, OK: true})
		responses = append(responses, Response[A]{a.Address, a.Value})
	}
	return responses, q.nodes.addDownMembers(statuses)
}

// Concat returns the items of all responses, in order.
func Concat[T any](responses []Response[[]T]) (all []T) {
	for _, r := range responses {
		all = append(all, r.Value...)
	}
	return all
}

// Values of Answer.Error.
const (
	noResponse = "node did not respond"
	nodeIsDown = "node is down"
)

// Answer is the response status of one node: whether it responded and, if not, why.
type Answer struct {
	Address string `json:"address"`
	OK      bool   `json:"ok"`
	Error   string `json:"error,omitempty"`
}

// IsDown reports whether the node was not queried, because the cluster considers it down.
func (a Answer) IsDown() bool { return a.Error == nodeIsDown }

// Statuses holds the response status of every member, including this node, sorted by address.
type Statuses []Answer

// addDownMembers completes the statuses of the nodes that were queried.
func (n *Nodes) addDownMembers(statuses Statuses) Statuses {
	for _, m := range n.members.View().Members {
		if !slices.ContainsFunc(statuses, func(a Answer) bool { return a.Address == m.Addr }) {
			statuses = append(statuses, Answer{m.Addr, false, nodeIsDown})
		}
	}
	slices.SortFunc(statuses, func(x, y Answer) int { return cmp.Compare(x.Address, y.Address) })
	return statuses
}

// Missing returns the addresses of the nodes without a response.
func (s Statuses) Missing() (addresses []string) {
	for _, a := range s {
		if !a.OK {
			addresses = append(addresses, a.Address)
		}
	}
	return addresses
}

// Unresponsive returns the number of nodes without a response that are not down. Unlike a node that
// is down, such a node may still serve its clients.
func (s Statuses) Unresponsive() (count int) {
	for _, a := range s {
		if !a.OK && !a.IsDown() {
			count++
		}
	}
	return count
}

// NotFound returns the error for an item that no response contains, but that a missing node may hold.
// It returns nil if every node has responded.
func (s Statuses) NotFound(subject string) error {
	missing := strings.Join(s.Missing(), ", ")
	if missing == "" {
		return nil
	}
	return service.Errorf(service.Unavailable, "%s was not found, but may be on a node that did not respond (%s); try again when the node is reachable",
		subject, missing).Keyed("holder_unreachable", "nodes", missing)
}
