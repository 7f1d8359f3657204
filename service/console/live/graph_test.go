package live_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/console/live"
)

func serviceNode(name string) live.GraphNode {
	return live.GraphNode{Kind: live.ServiceNode, Group: "G", Name: name}
}

func appNode(name string) live.GraphNode {
	return live.GraphNode{Kind: live.ApplicationNode, Name: name}
}

// describeGraph returns the nodes and edges of g as strings.
func describeGraph(g *live.Graph) (nodes, edges []string) {
	for _, n := range g.Nodes() {
		word := n.ID()
		if m := g.Members(n); m > 1 {
			word += fmt.Sprintf(" of %d", m)
		}
		if s := g.Self(n); s > 0 {
			word += fmt.Sprintf(" itself %d", s)
		}
		nodes = append(nodes, word)
	}
	for _, e := range g.Edges() {
		word := fmt.Sprintf("%s > %s %d", e.From.Name, e.To.Name, e.Subscribers)
		if e.Inferred {
			word += "?"
		}
		edges = append(edges, word)
	}
	return nodes, edges
}

// sampleGraph returns a graph with an application, a chain of three services, a cycle of two
// services, and an isolated service.
func sampleGraph() *live.Graph {
	g := live.NewGraph()
	g.Add(appNode("web"), serviceNode("order"), 2, false)
	g.Add(serviceNode("order"), serviceNode("stock"), 1, true)
	g.Add(serviceNode("order"), serviceNode("stock"), 4, true)
	g.Add(serviceNode("stock"), serviceNode("price"), 1, true)
	g.Add(serviceNode("stock"), serviceNode("price"), 1, false) // declared by a client
	g.Add(serviceNode("a"), serviceNode("b"), 1, false)
	g.Add(serviceNode("b"), serviceNode("a"), 1, false)
	g.Add(serviceNode("price"), serviceNode("price"), 3, false)
	g.Put(serviceNode("lone"))
	return g
}

func TestGraphTransformations(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		of           func(*live.Graph) *live.Graph
		nodes, edges []string
	}{
		"all of it": {
			func(g *live.Graph) *live.Graph { return g.Bounded(100, live.GraphNode{}) },
			[]string{"application:web", "service:G@@a", "service:G@@b", "service:G@@lone", "service:G@@order", "service:G@@price itself 3", "service:G@@stock"},
			[]string{"order > stock 5?", "web > order 2", "stock > price 2", "a > b 1", "b > a 1"},
		},
		"around one": {
			func(g *live.Graph) *live.Graph { return g.Around(serviceNode("stock"), 1) },
			[]string{"service:G@@order", "service:G@@price itself 3", "service:G@@stock"},
			[]string{"order > stock 5?", "stock > price 2"},
		},
		"further around it": {
			func(g *live.Graph) *live.Graph { return g.Around(serviceNode("price"), 2) },
			[]string{"service:G@@order", "service:G@@price itself 3", "service:G@@stock"},
			[]string{"order > stock 5?", "stock > price 2"},
		},
		"in a circle": {
			func(g *live.Graph) *live.Graph { return g.Around(serviceNode("a"), 5) },
			[]string{"service:G@@a", "service:G@@b"},
			[]string{"a > b 1", "b > a 1"},
		},
		"no room": {
			func(g *live.Graph) *live.Graph { return g.Bounded(4, serviceNode("lone")) },
			[]string{"rest:application", "rest:service of 4 itself 10", "service:G@@a", "service:G@@lone"},
			[]string{"application > service 2", "service > a 1", "a > service 1"},
		},
		"by group": {
			func(g *live.Graph) *live.Graph { return g.Grouped() },
			[]string{"application:web", "group:G of 6 itself 12"},
			[]string{"web > G 2"},
		},
	} {
		nodes, edges := describeGraph(tt.of(sampleGraph()))
		if d := cmp.Diff(tt.nodes, nodes) + cmp.Diff(tt.edges, edges); d != "" {
			t.Errorf("%s: -want +got\n%s", name, d)
		}
	}
	g := sampleGraph()
	var hit []string
	for _, n := range g.Dependents(serviceNode("price")) {
		hit = append(hit, n.Name)
	}
	slices.Sort(hit)
	if strings.Join(hit, " ") != "order stock web" || g.Subscribers(serviceNode("stock")) != 5 || g.Has(serviceNode("none")) {
		t.Errorf("%v, %d", hit, g.Subscribers(serviceNode("stock")))
	}
}
