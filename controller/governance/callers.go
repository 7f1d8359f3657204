package governance

import (
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/callers"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/peers"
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
	rows := append([]*callers.Row{}, slices.DeleteFunc(list.Rows, func(row *callers.Row) bool {
		return !search.Match(row.From.Name) && !slices.ContainsFunc(row.Clients, func(c callers.Client) bool { return search.Match(c.IP) || search.Match(c.App) })
	})...)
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
	out, seen := deniedCounts{map[string]int{}, d.Lossy, d.Answered}, map[callers.Call]bool{}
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
	nodeID := func(n live.GraphNode) string {
		if groupBy == byGroup && n.Kind == live.ServiceNode {
			n = live.GraphNode{Kind: live.GroupNode, Name: n.Group}
		}
		return n.ID()
	}
	named, drawnEdges := map[string]live.GraphNode{}, map[[2]string]bool{}
	for _, e := range view.Edges {
		from := parseNodeID(e.From)
		named[from.Name], drawnEdges[[2]string{e.From, e.To}] = from, true
	}
	denied, calls := map[[2]string]naming.Key{}, h.callers.Denied(q.Context(), ns, q.Viewer()).Calls
	for i := range calls {
		c := &calls[i]
		from := callerNode(c.From, ns)
		if groupBy == byClient {
			from = live.GraphNode{Kind: live.ClientNode, Name: c.IP}
		}
		if n, ok := named[c.Alias()]; ok && drawnEdges[[2]string{n.ID(), nodeID(serviceNode(c.To))}] {
			from = n
		}
		denied[[2]string{nodeID(from), nodeID(serviceNode(c.To))}] = c.To
	}
	for i := range view.Edges {
		if k, ok := denied[[2]string{view.Edges[i].From, view.Edges[i].To}]; ok {
			view.Edges[i].Denied = h.Gate.Mode(k)
		}
	}
}
