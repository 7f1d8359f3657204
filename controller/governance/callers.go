package governance

import (
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/governance/callers"
	"github.com/pharos-registry/pharos/service/naming"
)

func (h *handlers) listCallers(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, search := parseServiceKey(&f), f.Search("q")
	pageNo, size := f.Page()
	r, err := h.usageReport(q, &f)
	if err != nil {
		return nil, err
	}
	list := h.callers.Of(q.Context(), k, r, q.Viewer())
	clientMatches := func(c callers.Client) bool { return search.Match(c.IP) || search.Match(c.App) }
	matching := slices.DeleteFunc(list.Rows, func(row *callers.Row) bool {
		return !search.Match(row.From.Name) && !slices.ContainsFunc(row.Clients, clientMatches)
	})
	rows := append([]*callers.Row{}, matching...) // never nil, which would be encoded as null
	from, to := dialect.Window(len(rows), pageNo, size)
	return struct {
		callers.List
		dialect.Page[*callers.Row]
	}{list, dialect.NewPage(len(rows), pageNo, size, rows[from:to])}, nil
}

// deniedCounts holds the number of denied callers of each service, keyed by group@@name.
type deniedCounts struct {
	Counts   map[string]int `json:"counts"`
	Lossy    bool           `json:"lossy"`
	Answered []peers.Answer `json:"answered"` // response status of each node
}

func (h *handlers) countDenied(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ns := parseNamespace(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	d := h.callers.Denied(q.Context(), ns, q.Viewer())
	out := deniedCounts{map[string]int{}, d.Lossy, d.Answered}
	seen := map[callers.Call]bool{} // each pair of caller and service counts once
	for i := range d.Calls {
		if c := (callers.Call{From: d.Calls[i].From, To: d.Calls[i].To}); !seen[c] {
			seen[c] = true
			out.Counts[c.To.Grouped()]++
		}
	}
	return out, nil
}

// markDenied marks each edge that includes a denied caller, by setting its Denied field to the
// intention mode of the target service.
func (h *handlers) markDenied(q *middleware.Request, view *topologyView, ns, groupBy string) {
	// nodeID returns the ID of the node that represents n in the view.
	nodeID := func(n live.GraphNode) string {
		if groupBy == byGroup && n.Kind == live.ServiceNode {
			n = live.GraphNode{Kind: live.GroupNode, Name: n.Group}
		}
		return n.ID()
	}
	callersByName := map[string]live.GraphNode{}
	drawnEdges := map[[2]string]bool{} // an edge is the IDs of its source and its target
	for _, e := range view.Edges {
		from := live.ParseNodeID(e.From)
		callersByName[from.Name] = from
		drawnEdges[[2]string{e.From, e.To}] = true
	}
	denied := map[[2]string]naming.Key{} // the target service of each edge with a denied caller
	calls := h.callers.Denied(q.Context(), ns, q.Viewer()).Calls
	for i := range calls {
		c := &calls[i]
		from := callerNode(c.From, ns)
		if groupBy == byClient {
			from = live.GraphNode{Kind: live.ClientNode, Name: c.IP}
		}
		// Behind a proxy, only the application name (Alias) matches a call to its edge, so prefer an edge
		// from a node with that name.
		if n, ok := callersByName[c.Alias()]; ok && drawnEdges[[2]string{n.ID(), nodeID(live.NodeOfService(c.To))}] {
			from = n
		}
		denied[[2]string{nodeID(from), nodeID(live.NodeOfService(c.To))}] = c.To
	}
	for i := range view.Edges {
		if k, ok := denied[[2]string{view.Edges[i].From, view.Edges[i].To}]; ok {
			view.Edges[i].Denied = h.Gate.Mode(k)
		}
	}
}
