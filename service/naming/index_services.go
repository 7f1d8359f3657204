package naming

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// Scope restricts a query to a namespace and to the permissions of the user Who. The zero value
// covers the whole registry.
type Scope struct {
	Namespace string      // "" means all namespaces
	Who       auth.Viewer // the user whose permissions apply
}

// visibleNamespace is a namespace in which a viewer may see at least some services.
type visibleNamespace struct {
	*namespaceIndex

	viewer  auth.Viewer
	seesAll bool // if false, permissions are checked per service
}

func (v visibleNamespace) canSee(e *entry) bool { return v.seesAll || v.viewer.Sees(e.key.Resource()) }

// visibleNamespaces returns the namespaces in a scope in which the viewer may see some services,
// keyed by name.
func (x *index) visibleNamespaces(in Scope) map[string]visibleNamespace {
	out := map[string]visibleNamespace{}
	add := func(namespace string, sp *namespaceIndex) {
		if some, whole := in.Who.SeesIn(namespace, auth.Naming); some {
			out[namespace] = visibleNamespace{sp, in.Who, whole}
		}
	}
	if in.Namespace == "" {
		for namespace, sp := range x.namespaces {
			add(namespace, sp)
		}
	} else if sp := x.namespaces[in.Namespace]; sp != nil {
		add(in.Namespace, sp)
	}
	return out
}

// appendFirst appends the first n visible services in the given order.
func (v visibleNamespace) appendFirst(out []*Brief, order iter.Seq[*entry], n int) []*Brief {
	for e := range order {
		if n <= 0 {
			break
		}
		if v.canSee(e) {
			out, n = append(out, e.brief), n-1
		}
	}
	return out
}

// Sum returns the totals over the services in a scope.
func (r *Registry) Sum(in Scope) (sums Sums) {
	x := r.index.lock()
	defer x.unlock()
	if in.Namespace == "" && in.Who.User == nil && in.Who.Namespaces() == nil {
		return x.sums
	}
	for _, v := range x.visibleNamespaces(in) {
		if v.seesAll {
			sums.merge(&v.sums, 1)
			continue
		}
		for e := range v.byName.all {
			if v.canSee(e) {
				sums.Add(e.brief)
			}
		}
	}
	return sums
}

// Namespaces returns the namespaces that may have services, unsorted.
func (r *Registry) Namespaces() []string {
	defer r.index.lock().unlock()
	return slices.Collect(maps.Keys(r.index.namespaces))
}

// Briefs returns the summaries of all services in a scope, sorted by name within each namespace.
func (r *Registry) Briefs(in Scope) (out []*Brief) {
	defer r.index.lock().unlock()
	for _, v := range r.index.visibleNamespaces(in) {
		out = v.appendFirst(slices.Grow(out, v.sums.Services), v.byName.all, v.sums.Services)
	}
	return out
}

// Brief returns the summary of one service. It never returns nil.
func (r *Registry) Brief(k Key) *Brief {
	defer r.index.lock().unlock()
	if e := r.entry(k); e != nil && e.brief != nil {
		return e.brief
	}
	return &Brief{e: &entry{key: k}}
}

// FirstByName returns the first n services of a scope by name, group and namespace.
func (r *Registry) FirstByName(in Scope, n int) []*Brief {
	return r.firstBriefs(in, n, func(sp *namespaceIndex) iter.Seq[*entry] { return sp.byName.all }, compareNames)
}

// FirstByAddress returns the n services in a scope that have the lowest addresses. These services
// contain the first n instances in the order of address, port, service, group and cluster, so no
// instance index is needed.
func (r *Registry) FirstByAddress(in Scope, n int) []*Brief {
	return r.firstBriefs(in, n, (*namespaceIndex).byAddress, compareLowest)
}

func (n *namespaceIndex) byAddress() iter.Seq[*entry] {
	return func(yield func(*entry) bool) { n.byLowestAddress.all(func(l addressKey) bool { return yield(l.e) }) }
}

// firstBriefs returns the first n visible services of a scope. order yields the services of one
// namespace, and compare merges the namespaces.
func (r *Registry) firstBriefs(in Scope, n int, order func(*namespaceIndex) iter.Seq[*entry], compare func(a, b *entry) int) (out []*Brief) {
	defer r.index.lock().unlock()
	for _, v := range r.index.visibleNamespaces(in) {
		out = v.appendFirst(out, order(v.namespaceIndex), n)
	}
	return service.Window(out, 0, n, func(a, b *Brief) int { return compare(a.e, b.e) })
}

// Faulty returns the services in a scope that have an unhealthy, disabled or zero-weight instance,
// unsorted.
func (r *Registry) Faulty(in Scope) (out []*Brief) {
	defer r.index.lock().unlock()
	for _, v := range r.index.visibleNamespaces(in) {
		for e := range v.faulty {
			if v.canSee(e) {
				out = append(out, e.brief)
			}
		}
	}
	return out
}

// EachGrouped calls yield with the services of a namespace, sorted by group@@service, until it
// returns false. The index is locked, so yield must not block or use the registry.
func (r *Registry) EachGrouped(namespace string, yield func(*Brief) bool) {
	defer r.index.lock().unlock()
	if sp := r.index.namespaces[namespace]; sp != nil {
		sp.byGroupedName.all(func(e *entry) bool { return yield(e.brief) })
	}
}

// FirstNames returns the first n service names in a group, without the group prefix, and the total
// count. Both exclude the names in hidden.
func (r *Registry) FirstNames(namespace, group string, n int, hidden map[string]bool) (names []string, total int) {
	defer r.index.lock().unlock()
	names = []string{}
	sp := r.index.namespaces[namespace]
	if sp == nil {
		return names, 0
	}
	total = sp.groups[group]
	for name := range hidden {
		e := r.entry(Key{namespace, group, name})
		total -= oneIf(e != nil && e.brief != nil && e.brief.Exists)
	}
	prefix := group + groupSeparator
	for e := range sp.byGroupedName.from(func(e *entry) bool { return e.grouped >= prefix }) {
		if len(names) >= min(n, total) || !strings.HasPrefix(e.grouped, prefix) {
			break
		}
		if e.key.Group == group && !hidden[e.key.Service] {
			names = append(names, e.key.Service)
		}
	}
	return names, total
}
