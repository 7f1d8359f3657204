package live

import (
	"cmp"
	"maps"
	"slices"
)

// The kinds of nodes in a graph of dependencies.
const (
	ServiceNode     = "service"
	ApplicationNode = "application"
	ClientNode      = "client"
	GroupNode       = "group" // services of one group
	RestNode        = "rest"  // all that there is no room for
)

// GraphNode is something that uses services, or is used.
type GraphNode struct {
	Kind  string
	Group string // of a service
	Name  string // of a rest: the kind of the nodes that it replaces
}

// ID returns the name of a node for URLs.
func (n GraphNode) ID() string {
	if n.Kind == ServiceNode {
		return n.Kind + ":" + n.Group + "@@" + n.Name
	}
	return n.Kind + ":" + n.Name
}

// GraphEdge is the dependency of one node on another, with its number of subscribers.
type GraphEdge struct {
	From, To    GraphNode
	Subscribers int
	Inferred    bool // derived from addresses, not declared by clients
	Queries     int64
	LastSeen    int64 // unix ms; 0 in a graph of the present
}

// Graph is a graph of dependencies.
type Graph struct {
	out, in map[GraphNode]map[GraphNode]*GraphEdge // by both ends
	members map[GraphNode]int                      // how many things a node represents
	self    map[GraphNode]int                      // subscribers of a node among its own
}

// NewGraph returns an empty graph.
func NewGraph() *Graph {
	return &Graph{
		out: map[GraphNode]map[GraphNode]*GraphEdge{}, in: map[GraphNode]map[GraphNode]*GraphEdge{},
		members: map[GraphNode]int{}, self: map[GraphNode]int{},
	}
}

// Put adds a node, if it is not there.
func (g *Graph) Put(n GraphNode) {
	if g.members[n] == 0 {
		g.members[n] = 1
	}
}

// Add adds n subscribers of the node to that belong to the node from.
func (g *Graph) Add(from, to GraphNode, n int, inferred bool) {
	g.Merge(GraphEdge{From: from, To: to, Subscribers: n, Inferred: inferred})
}

// Merge adds an edge, or its numbers to the edge between the same nodes.
func (g *Graph) Merge(more GraphEdge) {
	from, to, n := more.From, more.To, more.Subscribers
	g.Put(from)
	g.Put(to)
	if from == to { // most services subscribe to themselves, which is no dependency
		g.self[to] += n
		return
	}
	e := g.out[from][to]
	if e == nil {
		e = &GraphEdge{From: from, To: to, Inferred: true}
		set(g.out, from, to, e)
		set(g.in, to, from, e)
	}
	e.Subscribers += n
	e.Inferred = e.Inferred && more.Inferred
	e.Queries += more.Queries
	e.LastSeen = max(e.LastSeen, more.LastSeen)
}

func set(m map[GraphNode]map[GraphNode]*GraphEdge, a, b GraphNode, e *GraphEdge) {
	if m[a] == nil {
		m[a] = map[GraphNode]*GraphEdge{}
	}
	m[a][b] = e
}

// Len returns the number of nodes.
func (g *Graph) Len() int { return len(g.members) }

// Has reports whether the graph has n.
func (g *Graph) Has(n GraphNode) bool { return g.members[n] > 0 }

// Members returns how many things n represents.
func (g *Graph) Members(n GraphNode) int { return g.members[n] }

// Self returns how many subscribers of n are its own.
func (g *Graph) Self(n GraphNode) int { return g.self[n] }

// Subscribers returns the number of subscribers of n that are not its own.
func (g *Graph) Subscribers(n GraphNode) (sum int) {
	for _, e := range g.in[n] {
		sum += e.Subscribers
	}
	return sum
}

// Nodes returns all nodes, in the order of their ids.
func (g *Graph) Nodes() []GraphNode {
	return slices.SortedFunc(maps.Keys(g.members), func(a, b GraphNode) int { return cmp.Compare(a.ID(), b.ID()) })
}

// Edges returns the edges, those of the most subscribers first.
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

// reach returns the nodes that m leads to from n within depth steps; 0 is any number.
func reach(m map[GraphNode]map[GraphNode]*GraphEdge, n GraphNode, depth int) map[GraphNode]bool {
	seen, edge := map[GraphNode]bool{n: true}, []GraphNode{n}
	for step := 0; len(edge) > 0 && (depth == 0 || step < depth); step++ {
		var next []GraphNode
		for _, x := range edge {
			for y := range m[x] {
				if !seen[y] {
					seen[y] = true
					next = append(next, y)
				}
			}
		}
		edge = next
	}
	return seen
}

// Dependents returns the nodes that use n, directly or indirectly: those that are
// affected when it fails.
func (g *Graph) Dependents(n GraphNode) []GraphNode {
	all := reach(g.in, n, 0)
	delete(all, n)
	return slices.Collect(maps.Keys(all))
}

// Around returns the part of g that leads to n, or from it, within depth steps.
func (g *Graph) Around(n GraphNode, depth int) *Graph {
	kept := reach(g.in, n, depth)
	maps.Copy(kept, reach(g.out, n, depth))
	return g.mapped(func(x GraphNode) (GraphNode, bool) { return x, kept[x] })
}

// Bounded returns g with at most limit nodes: it merges those with the fewest neighbours
// into one node per kind. keep is never merged.
func (g *Graph) Bounded(limit int, keep GraphNode) *Graph {
	if g.Len() <= limit {
		return g
	}
	all := g.Nodes()
	rank := func(n GraphNode) int {
		if n == keep {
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
	return g.mapped(func(n GraphNode) (GraphNode, bool) {
		if kept[n] {
			return n, true
		}
		return GraphNode{Kind: RestNode, Name: n.Kind}, true
	})
}

// Grouped returns g with one node for each group of services.
func (g *Graph) Grouped() *Graph {
	return g.mapped(func(n GraphNode) (GraphNode, bool) {
		if n.Kind == ServiceNode {
			n = GraphNode{Kind: GroupNode, Name: n.Group}
		}
		return n, true
	})
}

// mapped returns g with each node replaced by the result of to; false removes a node with
// its edges.
func (g *Graph) mapped(to func(GraphNode) (GraphNode, bool)) *Graph {
	out := NewGraph()
	for n, members := range g.members {
		if m, ok := to(n); ok {
			out.members[m] += members
			if g.self[n] > 0 {
				out.self[m] += g.self[n]
			}
		}
	}
	for from, all := range g.out {
		a, ok := to(from)
		if !ok {
			continue
		}
		for n, e := range all {
			if b, ok := to(n); ok {
				moved := *e
				moved.From, moved.To = a, b
				out.Merge(moved)
			}
		}
	}
	return out
}
