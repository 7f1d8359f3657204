package usage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// DefaultDays is the default period of a report, in days.
const DefaultDays = 7

// Edge is the dependency of one party on another.
type Edge struct {
	Seen

	From Party    `json:"from"`
	To   Party    `json:"to"`
	Via  []string `json:"via" enum:"dns,listener,query,subscription"` // access methods, such as ViaQuery
}

// Coverage describes how complete a report is, and thus whether a missing edge means no use.
type Coverage struct {
	Since    int64          `json:"since"`    // Unix ms since which all responding nodes have been recording
	Lossy    bool           `json:"lossy"`    // a node dropped some usage during the period
	Answered []peers.Answer `json:"answered"` // response status of each node
}

// Report holds the edges from all nodes that start or end in one namespace, filtered for one
// viewer.
type Report struct {
	Coverage

	Edges []Edge `json:"edges"` // sorted by caller and target
	Loops []Edge `json:"-"`     // self-edges; most services subscribe to themselves, which is not a dependency

	namespace string
	viewer    auth.Viewer
	naming    *naming.Service // may be nil
}

// Report returns the usage in a namespace during the given number of past days.
func (s *Service) Report(ctx context.Context, namespace string, days int, viewer auth.Viewer) *Report {
	r := &Report{Edges: []Edge{}, namespace: namespace, viewer: viewer, naming: s.o.Naming}
	merged := map[[2]Party]*Edge{}       // by caller and target
	pollers := map[*Edge]inventory.IDs{} // the HTTP subscribers that each edge has counted so far
	merge := func(a edgesResponse) {
		r.Since = max(r.Since, a.Since)
		r.Lossy = r.Lossy || a.Lost
		position := 0 // of the next edge in a
		add := func(n edgeRecord) {
			e := r.merge(merged, n)
			// An HTTP subscriber is counted by every node that it polls, so subtract the repeats.
			if ids := a.Pollers[position]; e != nil && ids != nil {
				known := pollers[e]
				e.Clients -= int32(known.Merge(ids)) //nolint:gosec // at most inventory.MaxIDs
				pollers[e] = known
			}
			position++
		}
		for _, n := range a.Edges {
			add(n)
		}
		for n := range a.Packed.all {
			add(n)
		}
	}
	q := edgesRequest{Namespace: namespace, Days: days}
	merge(s.localEdges(q))
	responses, nodes := s.edgesQuery.Others(ctx, q)
	r.Answered = nodes
	for i := range responses {
		merge(responses[i].Value)
	}
	for _, e := range merged {
		slices.Sort(e.Via)
		if e.From == e.To {
			r.Loops = append(r.Loops, *e)
		} else {
			r.Edges = append(r.Edges, *e)
		}
	}
	slices.SortFunc(r.Edges, func(a, b Edge) int { return cmp.Or(a.From.compare(b.From), a.To.compare(b.To)) })
	return r
}

// merge adds a node's edge to the merged edges. It attributes a caller that the viewer may not see
// to "others". It drops the edge if the viewer may not see the target, or if neither end is in the
// report's namespace. It returns the merged edge, or nil if it dropped the edge.
func (r *Report) merge(into map[[2]Party]*Edge, n edgeRecord) *Edge {
	via, from, to := parseKey(n.Key)
	if !from.isVisibleTo(r.viewer) {
		from, n.Inferred = Party{Kind: KindOthers}, false
	}
	if !to.isVisibleTo(r.viewer) || (to.Namespace != r.namespace && from.Namespace != r.namespace) {
		return nil
	}
	e := into[[2]Party{from, to}]
	if e == nil {
		e = &Edge{n.Seen, from, to, []string{via}}
		into[[2]Party{from, to}] = e
		return e
	}
	e.add(n.Seen)
	if !slices.Contains(e.Via, via) {
		e.Via = append(e.Via, via)
	}
	return e
}

// Where returns the edges that match.
func (r *Report) Where(match func(*Edge) bool) []Edge {
	out := []Edge{}
	for i := range r.Edges {
		if match(&r.Edges[i]) {
			out = append(out, r.Edges[i])
		}
	}
	return out
}

// Unused returns the services and configs in the namespace of r that have no callers other than
// themselves. It omits those that the viewer of r may not see.
func (s *Service) Unused(r *Report) []Party {
	all := []Party{}
	if s.o.Naming != nil {
		for _, k := range s.o.Naming.Names(r.namespace) {
			all = append(all, OfService(k))
		}
	}
	if tenant := tenantOf(r.namespace); s.o.Config != nil {
		for _, k := range s.o.Config.Cache().Keys(func(k config.Key) bool { return k.Tenant == tenant }) {
			all = append(all, OfConfig(k))
		}
	}
	callers := r.callersByTarget()
	all = slices.DeleteFunc(all, func(p Party) bool { return callers[p] != nil || !p.isVisibleTo(r.viewer) })
	slices.SortFunc(all, func(a, b Party) int { return cmp.Or(strings.Compare(b.Kind, a.Kind), a.compare(b)) }) // services first
	return all
}

func (r *Report) callersByTarget() map[Party][]Party {
	byTarget := map[Party][]Party{}
	for i := range r.Edges {
		e := &r.Edges[i]
		byTarget[e.To] = append(byTarget[e.To], e.From)
	}
	return byTarget
}

// Affected is a party that depends on another, directly or transitively.
type Affected struct {
	Party

	Distance int `json:"distance"` // 1 for a direct dependency
}

// Impact returns the parties that would be affected if p became unavailable, nearest first.
func (r *Report) Impact(p Party) []Affected {
	callers := r.callersByTarget()
	seen := map[Party]bool{p: true}
	all := []Affected{{p, 0}} // also the queue of the breadth-first search
	interfaces := DubboInterfaces(r.naming, r.namespace, r.viewer)
	add := func(c Party, distance int) {
		if !seen[c] {
			seen[c] = true
			all = append(all, Affected{c, distance})
		}
	}
	for i := 0; i < len(all); i++ {
		for _, c := range callers[all[i].Party] {
			add(c, all[i].Distance+1)
			for _, provided := range interfaces[c] { // the Dubbo interfaces of a caller are affected with it
				add(provided, all[i].Distance+1)
			}
			delete(interfaces, c)
		}
	}
	return all[1:]
}

// Cycles returns the sets of mutually dependent services. These are the graph's strongly connected
// components, found with Tarjan's algorithm.
func (r *Report) Cycles() [][]Party {
	callers, cycles := r.dependentsByParty(), [][]Party{}
	position := map[Party]int{} // 1-based stack position; larger than any position once the component is complete
	var stack []Party
	var visit func(Party) int // returns the lowest stack position that is reachable from a party
	visit = func(p Party) int {
		if at := position[p]; at > 0 {
			return at
		}
		stack = append(stack, p)
		at := len(stack)
		position[p] = at
		low := at
		for _, c := range callers[p] {
			low = min(low, visit(c))
		}
		if low < at {
			return low
		}
		members := stack[at-1:]
		for _, m := range members {
			position[m] = math.MaxInt
		}
		members = slices.DeleteFunc(members, func(m Party) bool { return m.Kind != KindService })
		if len(members) > 1 {
			cycles = append(cycles, slices.SortedFunc(slices.Values(members), Party.compare))
		}
		stack = stack[:at-1]
		return low
	}
	for p := range callers {
		visit(p)
	}
	slices.SortFunc(cycles, func(a, b []Party) int { return a[0].compare(b[0]) })
	return cycles
}

// DOT returns the edges in the Graphviz DOT language.
func (r *Report) DOT() []byte {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	quote := func(s string) string { return `"` + escape.Replace(s) + `"` }
	shapes := map[string]string{KindService: "box", KindConfig: "note"}
	b, declared := []byte("digraph dependencies {\n  rankdir=LR;\n"), map[Party]bool{}
	for i := range r.Edges {
		e, style := &r.Edges[i], "solid"
		for _, p := range []Party{e.From, e.To} {
			if !declared[p] {
				declared[p] = true
				b = fmt.Appendf(b, "  %s [label=%s, shape=%s];\n", quote(p.String()), quote(cmp.Or(p.Name, p.Kind)), cmp.Or(shapes[p.Kind], "oval"))
			}
		}
		if e.Inferred {
			style = "dashed"
		}
		b = fmt.Appendf(b, "  %s -> %s [label=%s, style=%s];\n", quote(e.From.String()), quote(e.To.String()), quote(strings.Join(e.Via, ", ")), style)
	}
	return append(b, "}\n"...)
}
