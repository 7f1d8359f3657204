package live

import (
	"cmp"
	"maps"
	"slices"
)

// Node kinds in a dependency graph.
const (
	ServiceNode     = "service"
	ApplicationNode = "application"
	ClientNode      = "client"
	GroupNode       = "group" // all services of one group
	RestNode        = "rest"  // nodes merged because of the size limit
)

// GraphNode is a service or a caller in a dependency graph.
type GraphNode struct {
	Kind  string
	Group string // set only for a ServiceNode
	Name  string // for a RestNode, the kind of the merged nodes
}

// ID returns the identifier of the node that URLs use.
func (n GraphNode) ID() string {
	if n.Kind == ServiceNode {
		return n.Kind + ":" + n.Group + "@@" + n.Name
	}
	return n.Kind + ":" + n.Name
}

// GraphEdge is a dependency of one node on another.
type GraphEdge struct {
	From, To    GraphNode
	Subscribers int
	Inferred    bool // derived from addresses instead of declared by clients
	Queries     int64
	LastSeen    int64 // time of the last use, in Unix ms; 0 in a graph of current subscribers
}

// Graph is a directed graph of service dependencies.
type Graph struct {
	out, in           map[GraphNode]map[GraphNode]*GraphEdge // edges indexed by source and by target
	mergedCounts      map[GraphNode]int                      // number of original nodes that each node represents
	selfSubscriptions map[GraphNode]int                      // number of self-subscriptions of each node

	provided, providers map[GraphNode][]GraphNode // the links of Provide, indexed by application and by service
}

// NewGraph returns an empty graph.
func NewGraph() *Graph {
	return &Graph{
		out: map[GraphNode]map[GraphNode]*GraphEdge{}, in: map[GraphNode]map[GraphNode]*GraphEdge{},
		mergedCounts: map[GraphNode]int{}, selfSubscriptions: map[GraphNode]int{},
		provided: map[GraphNode][]GraphNode{}, providers: map[GraphNode][]GraphNode{},
	}
}

// Put adds n if the graph does not contain it.
func (g *Graph) Put(n GraphNode) {
	if g.mergedCounts[n] == 0 {
		g.mergedCounts[n] = 1
	}
}

// Add adds an edge that stands for n subscriptions, directed from the subscriber to the service.
func (g *Graph) Add(from, to GraphNode, n int, inferred bool) {
	g.Merge(GraphEdge{From: from, To: to, Subscribers: n, Inferred: inferred})
}

// Merge adds an edge. If the edge exists, Merge adds to its counts.
func (g *Graph) Merge(more GraphEdge) {
	from, to, n := more.From, more.To, more.Subscribers
	g.Put(from)
	g.Put(to)
	if from == to { // most services subscribe to themselves, which is not a dependency
		g.selfSubscriptions[to] += n
		return
	}
	e := g.out[from][to]
	if e == nil {
		e = &GraphEdge{From: from, To: to, Inferred: true}
		setEdge(g.out, from, to, e)
		setEdge(g.in, to, from, e)
	}
	e.Subscribers += n
	e.Inferred = e.Inferred && more.Inferred
	e.Queries += more.Queries
	e.LastSeen = max(e.LastSeen, more.LastSeen)
}

// Provide records that an application provides a service, which therefore shares the application's
// dependencies. The link is not an edge. It is ignored unless the graph contains both nodes.
func (g *Graph) Provide(app, service GraphNode) {
	if g.Has(app) && g.Has(service) {
		g.provided[app], g.providers[service] = append(g.provided[app], service), append(g.providers[service], app)
	}
}

func setEdge(m map[GraphNode]map[GraphNode]*GraphEdge, a, b GraphNode, e *GraphEdge) {
	if m[a] == nil {
		m[a] = map[GraphNode]*GraphEdge{}
	}
	m[a][b] = e
}

// Len returns the number of nodes.
func (g *Graph) Len() int { return len(g.mergedCounts) }

// Has reports whether the graph contains n.
func (g *Graph) Has(n GraphNode) bool { return g.mergedCounts[n] > 0 }

// Members returns the number of original nodes that n represents.
func (g *Graph) Members(n GraphNode) int { return g.mergedCounts[n] }

// Self returns the number of subscriptions of n to itself.
func (g *Graph) Self(n GraphNode) int { return g.selfSubscriptions[n] }

// Subscribers returns the number of subscribers of n, excluding self-subscriptions.
func (g *Graph) Subscribers(n GraphNode) (sum int) {
	for _, e := range g.in[n] {
		sum += e.Subscribers
	}
	return sum
}

// Nodes returns all nodes, sorted by ID.
func (g *Graph) Nodes() []GraphNode {
	return slices.SortedFunc(maps.Keys(g.mergedCounts), func(a, b GraphNode) int { return cmp.Compare(a.ID(), b.ID()) })
}

// Edges returns all edges, sorted by descending subscriber count.
func (g *Graph) Edges() []GraphEdge {
	var all []GraphEdge
	for _, to := range g.out {
		for _, e := range to {
			all = append(all, *e)
		}
	}
	slices.SortFunc(all, func(a, b GraphEdge) int {
		return cmp.Or(cmp.Compare(b.Subscribers, a.Subscribers), cmp.Compare(a.From.ID(), b.From.ID()), cmp.Compare(a.To.ID(), b.To.ID()))
	})
	return all
}

// reachable returns n and the nodes within depth edges of it in the adjacency map m. A depth of 0
// means no limit. Following one of the links does not count as a step.
func reachable(m map[GraphNode]map[GraphNode]*GraphEdge, links map[GraphNode][]GraphNode, n GraphNode, depth int) map[GraphNode]bool {
	seen, frontier := map[GraphNode]bool{n: true}, []GraphNode{n}
	visit := func(list []GraphNode, x GraphNode) []GraphNode {
		if seen[x] {
			return list
		}
		seen[x] = true
		return append(list, x)
	}
	for step := 0; len(frontier) > 0 && (depth == 0 || step < depth); step++ {
		for _, x := range frontier {
			for _, y := range links[x] {
				frontier = visit(frontier, y)
			}
		}
		var next []GraphNode
		for _, x := range frontier {
			for y := range m[x] {
				next = visit(next, y)
			}
		}
		frontier = next
	}
	return seen
}

// Dependents returns the nodes that depend on n directly or indirectly, and are therefore affected
// if n fails. An application that provides services is represented by these services.
func (g *Graph) Dependents(n GraphNode) []GraphNode {
	all := reachable(g.in, g.provided, n, 0)
	maps.DeleteFunc(all, func(x GraphNode, _ bool) bool { return x == n || (x.Kind == ApplicationNode && len(g.provided[x]) > 0) })
	return slices.Collect(maps.Keys(all))
}

// Around returns the subgraph of n and its callers and dependencies within depth edges of n. A
// depth of 0 means no limit.
func (g *Graph) Around(n GraphNode, depth int) *Graph {
	kept := reachable(g.in, g.provided, n, depth)
	maps.Copy(kept, reachable(g.out, g.providers, n, depth))
	return g.mapNodes(func(x GraphNode) (GraphNode, bool) { return x, kept[x] })
}

// Bounded returns g if it has at most limit nodes. Otherwise it returns a copy that is reduced
// toward that limit by merging the nodes with the fewest neighbors into one RestNode per kind. The
// focus node is never merged.
func (g *Graph) Bounded(limit int, focus GraphNode) *Graph {
	if g.Len() <= limit {
		return g
	}
	all := g.Nodes()
	rank := func(n GraphNode) int {
		if n == focus {
			return -1 << 31
		}
		return -len(g.out[n]) - len(g.in[n])
	}
	slices.SortStableFunc(all, func(a, b GraphNode) int { return cmp.Compare(rank(a), rank(b)) })
	kinds := map[string]bool{}
	for _, n := range all {
		kinds[n.Kind] = true
	}
	kept := map[GraphNode]bool{}
	for _, n := range all[:max(limit-len(kinds), 1)] {
		kept[n] = true
	}
	return g.mapNodes(func(n GraphNode) (GraphNode, bool) {
		if kept[n] {
			return n, true
		}
		return GraphNode{Kind: RestNode, Name: n.Kind}, true
	})
}

// Grouped returns a graph in which the services of each group are merged into one node.
func (g *Graph) Grouped() *Graph {
	groupOf := func(n GraphNode) GraphNode {
		if n.Kind == ServiceNode {
			return GraphNode{Kind: GroupNode, Name: n.Group}
		}
		return n
	}
	out := g.mapNodes(func(n GraphNode) (GraphNode, bool) { return groupOf(n), true })
	for app, services := range g.provided {
		for _, s := range services {
			out.Provide(groupOf(app), groupOf(s))
		}
	}
	return out
}

// mapNodes returns a copy of g in which each node is replaced by the result of mapNode. If mapNode
// returns false, the node and its edges are omitted.
func (g *Graph) mapNodes(mapNode func(GraphNode) (GraphNode, bool)) *Graph {
	out := NewGraph()
	for n, members := range g.mergedCounts {
		if m, ok := mapNode(n); ok {
			out.mergedCounts[m] += members
			if g.selfSubscriptions[n] > 0 {
				out.selfSubscriptions[m] += g.selfSubscriptions[n]
			}
		}
	}
	for from, all := range g.out {
		a, ok := mapNode(from)
		if !ok {
			continue
		}
		for n, e := range all {
			if b, ok := mapNode(n); ok {
				moved := *e
				moved.From, moved.To = a, b
				out.Merge(moved)
			}
		}
	}
	return out
}
