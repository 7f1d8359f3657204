package live

import (
	"cmp"
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

// rpcSubscriptions is the peer RPC that returns a node's current subscriptions.
const rpcSubscriptions = "uses"

// Subscriptions builds dependency graphs from the current subscriptions of all nodes.
type Subscriptions struct {
	naming      *naming.Service
	mayRegister func(account string, k naming.Key) bool
	query       *peers.Query[subscriptionsQuery, subscriptionsResponse]
}

// NewSubscriptions returns a node's Subscriptions. Call it before the node serves requests. mayRegister
// reports whether an account has the permission to register a service.
func NewSubscriptions(n *naming.Service, nodes *peers.Nodes, users *auth.Service, mayRegister func(account string, k naming.Key) bool) *Subscriptions {
	s := &Subscriptions{naming: n, mayRegister: mayRegister}
	s.query = peers.NewQuery(nodes, rpcSubscriptions, func(q subscriptionsQuery) subscriptionsResponse {
		return s.subscriptionsForPeer(&q, users.Viewer(q.User))
	})
	return s
}

// NodeOfService returns the graph node of a service.
func NodeOfService(k naming.Key) GraphNode {
	return GraphNode{Kind: ServiceNode, Group: k.Group, Name: k.Service}
}

// ParseNodeID parses a graph node ID of the form kind:name. For a service, the name has the form
// group@@service.
func ParseNodeID(id string) GraphNode {
	kind, name, _ := strings.Cut(id, ":")
	n := GraphNode{Kind: kind, Name: name}
	if kind == ServiceNode {
		n.Group, n.Name, _ = strings.Cut(name, "@@")
	}
	return n
}

// maxSubscriptionRows limits the pairs of caller and service that one cluster node contributes.
const maxSubscriptionRows = 100_000

// maxPollerIDs limits the client IDs that one cluster node contributes. HTTP subscribers beyond the limit
// count once per node.
const maxPollerIDs = 200_000

// SubscriptionFilter selects the subscriptions that each cluster node contributes to the dependency
// graph.
type SubscriptionFilter struct {
	Namespace string `json:"namespace,omitempty"`
	ByAddress bool   `json:"byAddress,omitempty"`
	Focus     string `json:"focus,omitempty"` // ID of a graph node
}

// subscriptionsQuery requests a peer's current subscriptions.
type subscriptionsQuery struct {
	User     *string            `json:"user,omitempty"` // the user whose permissions apply; nil means unrestricted
	Topology SubscriptionFilter `json:"topology"`
}

// subscriptionCount is a subscription and the number of times it occurs.
type subscriptionCount struct {
	naming.Use

	Count   int      `json:"count"`
	Pollers []string `json:"-"` // client IDs of the HTTP subscribers in Count, which other nodes may count too
}

// subscriptionsResponse holds a node's subscriptions in Rows, or a peer's in Edges.
type subscriptionsResponse struct {
	peers.Rows[subscriptionCount]

	Ends  []naming.Use `json:"ends,omitempty"`  // each is only a caller or only a target
	Edges [][3]int     `json:"edges,omitempty"` // the indexes in Ends of the caller and the target, and the count

	Pollers map[int][]string `json:"pollers,omitempty"` // by index in Edges
}

func (u *subscriptionCount) caller() GraphNode {
	switch {
	case u.Service != naming.Key{}:
		return NodeOfService(u.Service)
	case u.App != "":
		return GraphNode{Kind: ApplicationNode, Name: u.App}
	default:
		return GraphNode{Kind: ClientNode, Name: u.IP}
	}
}

// FocusRank returns 0 for an edge that starts or ends at the focus node, and 1 for any other edge.
func FocusRank(focus, from, to GraphNode) int {
	if from == focus || to == focus || (focus.Kind == GroupNode && (from.Group == focus.Name || to.Group == focus.Name)) {
		return 0
	}
	return 1
}

func compareNodes(a, b GraphNode) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Group, b.Group), strings.Compare(a.Kind, b.Kind))
}

// localSubscriptions returns up to limit subscriptions on this server that the viewer may see. It prefers
// the subscriptions of the graph's focus. A graph of services also needs the other subscriptions, because
// a dependency chain can pass through clients of several servers. A graph of addresses has no such
// chains, so it is limited to the service or the client in focus.
func (s *Subscriptions) localSubscriptions(f *SubscriptionFilter, who auth.Viewer, limit int) (out peers.Rows[subscriptionCount]) {
	focus := ParseNodeID(f.Focus)
	oneService, oneClient := f.ByAddress && focus.Kind == ServiceNode, f.ByAddress && focus.Kind == ClientNode
	isVisible := func(k naming.Key) bool {
		return k.Namespace == f.Namespace && (!oneService || NodeOfService(k) == focus) && who.Sees(k.Resource())
	}
	indexes := map[naming.Use]int{}
	s.naming.EachUse(isVisible, s.mayRegister, f.ByAddress, func(u naming.Use, poller string) {
		if oneClient && u.IP != focus.Name {
			return
		}
		i, known := indexes[u]
		if !known {
			i = len(out.Rows)
			indexes[u], out.Rows = i, append(out.Rows, subscriptionCount{Use: u})
		}
		row := &out.Rows[i]
		row.Count++
		if poller != "" {
			row.Pollers = append(row.Pollers, poller)
		}
	})
	out.Total = len(out.Rows)
	if out.Total > limit {
		out.Rows = service.Window(out.Rows, 0, limit, func(a, b subscriptionCount) int {
			fromA, toA, fromB, toB := a.caller(), NodeOfService(a.To), b.caller(), NodeOfService(b.To)
			return cmp.Or(FocusRank(focus, fromA, toA)-FocusRank(focus, fromB, toB), b.Count-a.Count, compareNodes(toA, toB), compareNodes(fromA, fromB))
		})
	}
	return out
}

func (s *Subscriptions) subscriptionsForPeer(q *subscriptionsQuery, who auth.Viewer) (out subscriptionsResponse) {
	all, indexes := s.localSubscriptions(&q.Topology, who, maxSubscriptionRows), map[naming.Use]int{}
	indexOf := func(end naming.Use) int {
		i, known := indexes[end]
		if !known {
			i = len(out.Ends)
			indexes[end], out.Ends = i, append(out.Ends, end)
		}
		return i
	}
	out.Total, out.Pollers = all.Total, map[int][]string{}
	pollerCount := 0
	for i := range all.Rows {
		u := &all.Rows[i]
		pollerCount += len(u.Pollers)
		if len(u.Pollers) > 0 && pollerCount <= maxPollerIDs {
			out.Pollers[i] = u.Pollers
		}
		target := naming.Use{To: u.To}
		u.To = naming.Key{} // the remaining fields identify the caller
		out.Edges = append(out.Edges, [3]int{indexOf(u.Use), indexOf(target), u.Count})
	}
	return out
}

// SubscriptionGraph is a dependency graph with its completeness.
type SubscriptionGraph struct {
	Graph     *Graph
	Truncated bool // a node has omitted subscriptions
	Nodes     peers.Statuses
}

// Graph builds a graph from the subscriptions that the viewer may see.
func (s *Subscriptions) Graph(ctx context.Context, f SubscriptionFilter, who auth.Viewer) (view SubscriptionGraph) {
	type polledUse struct {
		use    naming.Use
		poller string
	}
	g, counted := NewGraph(), map[polledUse]bool{}
	addEdge := func(u *subscriptionCount) {
		for _, id := range u.Pollers {
			if counted[polledUse{u.Use, id}] {
				u.Count--
			}
			counted[polledUse{u.Use, id}] = true
		}
		g.Add(u.caller(), NodeOfService(u.To), u.Count, u.Inferred)
	}
	add := func(r subscriptionsResponse) {
		view.Truncated = view.Truncated || r.Total > len(r.Rows.Rows)+len(r.Edges)
		for i := range r.Rows.Rows {
			addEdge(&r.Rows.Rows[i])
		}
		for i, e := range r.Edges {
			if min(e[0], e[1]) >= 0 && max(e[0], e[1]) < len(r.Ends) {
				u := subscriptionCount{r.Ends[e[0]], e[2], r.Pollers[i]}
				u.To = r.Ends[e[1]].To
				addEdge(&u)
			}
		}
	}
	add(subscriptionsResponse{Rows: s.localSubscriptions(&f, who, maxSubscriptionRows)})
	responses, nodes := s.query.Others(ctx, subscriptionsQuery{who.User, f})
	view.Graph, view.Nodes = g, nodes
	for i := range responses {
		add(responses[i].Value)
	}
	return view
}
