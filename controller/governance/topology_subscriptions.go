package governance

import (
	"cmp"
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/peers"
)

// maxSubscriptionRows limits the pairs of caller and service that one cluster node contributes.
const maxSubscriptionRows = 100_000

// topologyFilter selects the subscriptions that each cluster node contributes to the dependency
// graph.
type topologyFilter struct {
	Namespace string `json:"namespace,omitempty"`
	ByAddress bool   `json:"byAddress,omitempty"`
	Focus     string `json:"focus,omitempty"` // ID of a graph node; releases up to 0.5.0 ignore it
}

// subscriptionsQuery requests a peer's current subscriptions.
type subscriptionsQuery struct {
	User     *string        `json:"user,omitempty"` // the user whose permissions apply; nil means unrestricted
	Topology topologyFilter `json:"topology"`
	Packed   bool           `json:"packed,omitempty"` // requests Edges instead of Rows; releases up to 0.5.0 ignore it
}

// subscriptionCount is a subscription and the number of times it occurs.
type subscriptionCount struct {
	naming.Use

	Count int `json:"count"`
}

// subscriptionsResponse holds a node's subscriptions in either Rows or Edges.
type subscriptionsResponse struct {
	peers.Rows[subscriptionCount]

	Ends  []naming.Use `json:"ends,omitempty"`  // each is only a caller or only a target
	Edges [][3]int     `json:"edges,omitempty"` // the indexes in Ends of the caller and the target, and the count
}

func (u *subscriptionCount) caller() live.GraphNode {
	switch {
	case u.Service != naming.Key{}:
		return serviceNode(u.Service)
	case u.App != "":
		return live.GraphNode{Kind: live.ApplicationNode, Name: u.App}
	default:
		return live.GraphNode{Kind: live.ClientNode, Name: u.IP}
	}
}

// focusRank returns 0 for an edge that starts or ends at the focus node, and 1 for any other edge.
func focusRank(focus, from, to live.GraphNode) int {
	if from == focus || to == focus || focus.Kind == live.GroupNode && (from.Group == focus.Name || to.Group == focus.Name) {
		return 0
	}
	return 1
}

func compareNodes(a, b live.GraphNode) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Group, b.Group), strings.Compare(a.Kind, b.Kind))
}

// localSubscriptions returns up to limit subscriptions on this node that the viewer may see. It prefers
// the focus node's subscriptions. The others are needed too, because a dependency chain can pass through
// clients of several cluster nodes. A graph of addresses has no such chains.
func (h *handlers) localSubscriptions(f *topologyFilter, who auth.Viewer, limit int) (out peers.Rows[subscriptionCount]) {
	focus := parseNodeID(f.Focus)
	oneService, oneClient := f.ByAddress && focus.Kind == live.ServiceNode, f.ByAddress && focus.Kind == live.ClientNode
	uses := h.Naming.Uses(func(k naming.Key) bool {
		return k.Namespace == f.Namespace && (!oneService || serviceNode(k) == focus) && who.Sees(k.Resource())
	}, f.ByAddress)
	for u, n := range uses {
		if !oneClient || u.IP == focus.Name {
			out.Rows = append(out.Rows, subscriptionCount{u, n})
		}
	}
	if out.Total = len(out.Rows); out.Total > limit {
		out.Rows = service.Window(out.Rows, 0, limit, func(a, b subscriptionCount) int {
			fromA, toA, fromB, toB := a.caller(), serviceNode(a.To), b.caller(), serviceNode(b.To)
			return cmp.Or(focusRank(focus, fromA, toA)-focusRank(focus, fromB, toB), b.Count-a.Count, compareNodes(toA, toB), compareNodes(fromA, fromB))
		})
	}
	return out
}

func (h *handlers) subscriptionsForPeer(q *subscriptionsQuery, who auth.Viewer) (out subscriptionsResponse) {
	if !q.Packed {
		return subscriptionsResponse{Rows: h.localSubscriptions(&q.Topology, who, peers.MaxRows)}
	}
	all, indexes := h.localSubscriptions(&q.Topology, who, maxSubscriptionRows), map[naming.Use]int{}
	indexOf := func(end naming.Use) int {
		i, known := indexes[end]
		if !known {
			i = len(out.Ends)
			indexes[end], out.Ends = i, append(out.Ends, end)
		}
		return i
	}
	out.Total = all.Total
	for _, u := range all.Rows {
		target := naming.Use{To: u.To}
		u.To = naming.Key{}
		out.Edges = append(out.Edges, [3]int{indexOf(u.Use), indexOf(target), u.Count})
	}
	return out
}

// subscriptionGraph builds a graph from the current subscriptions of all nodes, and records in view
// how complete the graph is.
func (h *handlers) subscriptionGraph(ctx context.Context, f topologyFilter, who auth.Viewer, view *topologyView) *live.Graph {
	g := live.NewGraph()
	add := func(r subscriptionsResponse) {
		view.Truncated = view.Truncated || r.Total > len(r.Rows.Rows)+len(r.Edges)
		for _, u := range r.Rows.Rows {
			g.Add(u.caller(), serviceNode(u.To), u.Count, u.Inferred)
		}
		for _, e := range r.Edges {
			if min(e[0], e[1]) >= 0 && max(e[0], e[1]) < len(r.Ends) {
				u := subscriptionCount{r.Ends[e[0]], e[2]}
				g.Add(u.caller(), serviceNode(r.Ends[e[1]].To), u.Count, u.Inferred)
			}
		}
	}
	add(subscriptionsResponse{Rows: h.localSubscriptions(&f, who, maxSubscriptionRows)})
	view.Answered = peers.Ask(ctx, h.Peers, querySubscriptions, subscriptionsQuery{who.User, f, true}, add)
	return g
}
