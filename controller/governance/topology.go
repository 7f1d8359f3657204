package governance

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

// Limits of the dependency graph.
const (
	maxGraphNodes = 150  // nodes in a response; a larger graph is unreadable
	maxEdges      = 1000 // edges in a response; those with the most subscribers are kept
	maxFocusDepth = 5    // hops from the focus node
	maxFocusBytes = 1024 // length of the focus node's ID
)

// Values of the groupBy parameter, which selects how graph nodes are aggregated.
const (
	byApplication = "application"
	byClient      = "client"
	byGroup       = "group"
)

// topologyNode is a node in the console's dependency graph.
type topologyNode struct {
	ID          string `json:"id"`
	Kind        string `json:"kind" enum:"application,client,group,rest,service"`
	Group       string `json:"groupName"`
	Name        string `json:"name"`
	Health      string `json:"health" enum:"bad,empty,ok,unknown,warn"`
	Instances   int    `json:"instances"`
	Healthy     int    `json:"healthy"`
	State       string `json:"state,omitempty" enum:"down,flapping,gone,shrunk,unknown,up"` // availability state of a service; see sla.Status
	Serving     int    `json:"serving"`
	Usual       int    `json:"usual"`
	Expected    int    `json:"expected"`
	Subscribers int    `json:"subscribers"`
	Self        int    `json:"self"` // subscribers that belong to this node itself
	Members     int    `json:"members"`
	Lifecycle   string `json:"lifecycle,omitempty" enum:"deprecated,live,planned,retired"` // lifecycle stage in the saved catalog entry
}

type topologyEdge struct {
	From        string `json:"from"`
	To          string `json:"to"`
	Subscribers int    `json:"subscribers"`
	Inferred    bool   `json:"inferred"`
	Queries     int64  `json:"queries,omitempty"`
	LastSeen    int64  `json:"lastSeen,omitempty"`
	Denied      string `json:"denied,omitempty" enum:"enforce,observe"` // intention mode, if some of the callers are denied
}

// topologyView is the dependency graph.
type topologyView struct {
	Nodes     []topologyNode `json:"nodes"`
	Edges     []topologyEdge `json:"edges"`
	Alone     int            `json:"alone"`  // number of omitted services that have no edges
	Impact    *impact        `json:"impact"` // nil without a focus node
	Truncated bool           `json:"truncated"`
	Answered  []peers.Answer `json:"answered"` // response status of each cluster node
}

// impact counts the services and subscribers affected if a graph node fails.
type impact struct {
	Services    int `json:"services"`
	Subscribers int `json:"subscribers"`
}

// getTopology returns the dependency graph of a namespace, or the part around the focus node. If an
// ungrouped graph without a focus would be too large, services without edges are only counted.
func (h *handlers) getTopology(q *middleware.Request) (any, error) {
	f := form.Of(q)
	filter := live.SubscriptionFilter{Namespace: parseNamespace(&f)}
	groupBy, focus, depth := f.Optional("groupBy", byApplication), f.Text("focus"), f.Integer("depth", 1)
	if groupBy != byApplication && groupBy != byClient && groupBy != byGroup {
		f.Keep(service.Errorf(service.BadParam, "groupBy must be application, client or group").Because("not_a_choice").At("groupBy"))
	}
	if len(focus) > maxFocusBytes || depth < 1 || depth > maxFocusDepth {
		f.Fail(service.BadParam, "focus must be the ID of a graph node, and depth must be between 1 and %d", maxFocusDepth)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	filter.ByAddress, filter.Focus = groupBy == byClient, focus
	who := q.Viewer()
	var view topologyView
	g, err := h.buildGraph(q, &f, filter, &view)
	if err != nil {
		return nil, err
	}
	isolated := h.isolatedServices(q.Context(), g, filter.Namespace, who)
	if focus == "" && g.Len()+len(isolated) > maxGraphNodes && groupBy != byGroup {
		view.Alone = len(isolated)
	} else {
		for _, n := range isolated {
			g.Put(n)
		}
	}
	if focus != "" {
		h.addDubboProviders(g, filter.Namespace, who)
	}
	if groupBy == byGroup {
		g = g.Grouped()
	}
	var focusNode live.GraphNode // the zero value without a focus
	if focus != "" {
		focusNode = live.ParseNodeID(focus)
		if !g.Has(focusNode) {
			return nil, service.Errorf(service.NotFound, "graph node %q not found", focus).Because("missing").At("focus")
		}
		view.Impact = impactOf(g, focusNode)
		g = g.Around(focusNode, depth)
	}
	g = g.Bounded(maxGraphNodes, focusNode)
	h.fillView(&view, g, filter.Namespace, focusNode)
	h.markDenied(q, &view, filter.Namespace, groupBy)
	return view, nil
}

// buildGraph builds the graph from recorded dependencies if the request specifies days, and
// otherwise from current subscriptions. Grouping by address always uses current subscriptions,
// because the recorded dependencies do not include every address.
func (h *handlers) buildGraph(q *middleware.Request, f *form.Form, filter live.SubscriptionFilter, view *topologyView) (*live.Graph, error) {
	if who := q.Viewer(); f.Optional("days", "") == "" || filter.ByAddress {
		g := h.subscriptions.Graph(q.Context(), filter, who)
		view.Truncated, view.Answered = g.Truncated, g.Nodes
		return g.Graph, nil
	}
	r, err := h.usageReport(q, f)
	if err != nil {
		return nil, err
	}
	view.Answered = r.Answered
	g := live.NewGraph()
	for _, e := range slices.Concat(r.Edges, r.Loops) {
		if e.To.Kind == usage.KindService && e.To.Namespace == filter.Namespace {
			g.Merge(live.GraphEdge{
				From: callerNode(e.From, filter.Namespace), To: live.NodeOfService(e.To.Key()),
				Subscribers: int(e.Clients), Inferred: e.Inferred, Queries: e.Queries, LastSeen: e.Last,
			})
		}
	}
	return g, nil
}

// callerNode returns the node that represents caller p in the graph of namespace ns.
func callerNode(p usage.Party, ns string) live.GraphNode {
	switch {
	case p.Kind == usage.KindOthers:
		return live.GraphNode{Kind: live.RestNode, Name: live.ClientNode}
	case p.Kind == usage.KindClient:
		return live.GraphNode{Kind: live.ClientNode, Name: p.Name}
	case p.Kind == usage.KindApplication, p.Kind == usage.KindAccount:
		return live.GraphNode{Kind: live.ApplicationNode, Name: p.Name}
	case p.Namespace != ns:
		return live.GraphNode{Kind: live.ApplicationNode, Name: p.Namespace + "/" + p.Name}
	default:
		return live.NodeOfService(p.Key())
	}
}

// addDubboProviders links the Dubbo interfaces in g to their applications.
func (h *handlers) addDubboProviders(g *live.Graph, ns string, who auth.Viewer) {
	for owner, interfaces := range usage.DubboInterfaces(h.Naming, ns, who) {
		for _, p := range interfaces {
			g.Provide(callerNode(owner, ns), live.NodeOfService(p.Key()))
		}
	}
}

// isolatedServices returns the visible services in ns that do not appear in g.
func (h *handlers) isolatedServices(ctx context.Context, g *live.Graph, ns string, who auth.Viewer) (isolated []live.GraphNode) {
	keys := slices.Clone(h.Naming.Names(ns))
	for _, v := range h.Availability.Missed(ctx, h.Naming, who, &lists.ServiceFilter{Namespace: ns}) {
		keys = append(keys, v.Key)
	}
	for _, k := range keys {
		if n := live.NodeOfService(k); !g.Has(n) && who.Sees(k.Resource()) {
			isolated = append(isolated, n)
		}
	}
	return isolated
}

func impactOf(g *live.Graph, n live.GraphNode) *impact {
	i := &impact{}
	for _, d := range g.Dependents(n) {
		if d.Kind == live.ServiceNode || d.Kind == live.GroupNode {
			i.Services += g.Members(d)
		} else {
			i.Subscribers += g.Members(d)
		}
	}
	return i
}

// A graph node's health is an sla.Health level, or one of these values.
const (
	healthEmpty   = "empty"   // replaces the level "idle"
	healthUnknown = "unknown" // the node is not a service
)

// fillView adds the nodes and edges of g to view. The edges of the focus node are truncated last.
func (h *handlers) fillView(view *topologyView, g *live.Graph, ns string, focus live.GraphNode) {
	view.Nodes, view.Edges = []topologyNode{}, []topologyEdge{}
	for _, n := range g.Nodes() {
		t := topologyNode{ID: n.ID(), Kind: n.Kind, Group: n.Group, Name: n.Name, Health: healthUnknown, Subscribers: g.Subscribers(n), Self: g.Self(n), Members: g.Members(n)}
		if n.Kind == live.ServiceNode {
			k := naming.Key{Namespace: ns, Group: n.Group, Service: n.Name}
			if saved := h.Catalog.Saved(k); saved != nil {
				t.Lifecycle = saved.Lifecycle
			}
			v := h.Naming.View(k)
			t.Instances, t.Healthy = len(v.Instances), v.Healthy()
			st := h.Availability.Of(v)
			health := st.HealthWith(int(st.Serving), t.Instances-v.Standby())
			t.State = st.State
			t.Serving = health.Serving
			t.Usual = int(st.Usual)
			t.Expected = health.Expected
			t.Health = health.Level
			if t.Health == sla.LevelIdle {
				t.Health = healthEmpty
			}
		}
		view.Nodes = append(view.Nodes, t)
	}
	edges := g.Edges()
	if len(edges) > maxEdges {
		slices.SortStableFunc(edges, func(a, b live.GraphEdge) int {
			return live.FocusRank(focus, a.From, a.To) - live.FocusRank(focus, b.From, b.To)
		})
		edges, view.Truncated = edges[:maxEdges], true
	}
	for _, e := range edges {
		view.Edges = append(view.Edges, topologyEdge{e.From.ID(), e.To.ID(), e.Subscribers, e.Inferred, e.Queries, e.LastSeen, ""})
	}
}
