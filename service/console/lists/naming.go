package lists

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

// InstanceFilter selects instances. An empty field matches all instances.
type InstanceFilter struct {
	All       bool // search all namespaces
	Namespace string
	Service   string
	Group     string
	Cluster   string
	Health    string // "healthy" or "unhealthy"
	Enabled   string // "true" or "false"
	Metadata  string // key or key=value
	Host      string // exact address, without the port
	Any, IP   service.Search
}

func (f *InstanceFilter) matches(p naming.Placed) bool {
	in := p.Shown
	switch {
	case f.Cluster != "" && in.Cluster != f.Cluster,
		f.Host != "" && !service.SameIP(in.IP, f.Host),
		f.Health != "" && in.Healthy != (f.Health == "healthy"),
		f.Enabled != "" && in.Enabled != (f.Enabled == "true"),
		!hasMetadata(in.Metadata, f.Metadata):
		return false
	}
	if f.IP.Blank() && f.Any.Blank() {
		return true
	}
	var buf [64]byte
	address := string(in.AppendAddress(buf[:0]))
	return f.IP.MatchAddress(in.IP, address) && (f.Any.MatchAddress(in.IP, address) || f.Any.Match(p.Key.Service))
}

// isEmpty reports whether f matches every instance in its namespaces.
func (f *InstanceFilter) isEmpty() bool {
	return f.Service+f.Group+f.Cluster+f.Health+f.Enabled+f.Metadata+f.Host == "" && f.Any.Blank() && f.IP.Blank()
}

// forEachMatch calls fn for each instance of services that matches f.
func (f *InstanceFilter) forEachMatch(services []*naming.Brief, fn func(naming.Placed)) {
	var placed []naming.Placed
	for _, b := range services {
		if k := b.Key(); (f.Service != "" && k.Service != f.Service) || (f.Group != "" && k.Group != f.Group) {
			continue
		}
		placed = b.AppendPlaced(placed[:0])
		for _, p := range placed {
			if f.matches(p) {
				fn(p)
			}
		}
	}
}

// scopeOf returns the viewer's scope for one namespace, or for all namespaces if all is set.
func scopeOf(all bool, namespace string, viewer auth.Viewer) naming.Scope {
	if all {
		return naming.Scope{Who: viewer}
	}
	return naming.Scope{Namespace: service.NamespaceID(namespace), Who: viewer}
}

// Rows selects a page of a sorted list. From and To are row indexes, To is exclusive, and By names
// the sort column.
type Rows struct {
	From, To   int
	By         string
	Descending bool
}

// withDirection returns compare, reversed if r is descending.
func withDirection[T any](r Rows, compare func(a, b T) int) func(a, b T) int {
	if r.Descending {
		return func(a, b T) int { return compare(b, a) }
	}
	return compare
}

// hasMetadata reports whether m has the entry want, which is a key or key=value. An empty want
// always matches.
func hasMetadata(m *naming.Metadata, want string) bool {
	if want == "" {
		return true
	}
	name, value, exact := strings.Cut(want, "=")
	v, ok := m.Get(strings.TrimSpace(name))
	return ok && (!exact || v == strings.TrimSpace(value))
}

// Instances returns the unsorted instances that match the filter and that the viewer may see.
func Instances(n *naming.Service, viewer auth.Viewer, f *InstanceFilter) (found []naming.Placed) {
	f.forEachMatch(n.Briefs(scopeOf(f.All, f.Namespace, viewer)), func(p naming.Placed) { found = append(found, p) })
	return found
}

// InstancePage returns one sorted page of the instances that match the filter and that the viewer
// may see, and the total number of such instances.
func InstancePage(n *naming.Service, viewer auth.Viewer, f *InstanceFilter, r Rows) (page []naming.Placed, total int) {
	in, first := scopeOf(f.All, f.Namespace, viewer), topN[naming.Placed]{n: r.To, compare: withDirection(r, CompareInstances(r.By))}
	if f.isEmpty() && r.By == "ip" && !r.Descending { // the address index avoids visiting most services
		f.forEachMatch(n.FirstByAddress(in, r.To), first.add)
		return first.rowsFrom(r.From), n.Sum(in).Placed
	}
	f.forEachMatch(n.Briefs(in), func(p naming.Placed) {
		total++
		first.add(p)
	})
	return first.rowsFrom(r.From), total
}

// CompareInstances returns a function that orders instances by a column and then by address. For an
// unknown column it orders by address only.
func CompareInstances(column string) func(a, b naming.Placed) int {
	place := func(a, b naming.Placed) int {
		if c := service.CompareAddresses(a.Shown.IP, b.Shown.IP); c != 0 {
			return c
		}
		return cmp.Or(cmp.Compare(a.Shown.Port, b.Shown.Port), cmp.Compare(a.Key.Service, b.Key.Service),
			cmp.Compare(a.Key.Group, b.Key.Group), cmp.Compare(a.Shown.Cluster, b.Shown.Cluster), cmp.Compare(a.Key.Namespace, b.Key.Namespace))
	}
	flag := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	first := func(c func(a, b naming.Placed) int) func(a, b naming.Placed) int { return thenBy(c, place) }
	switch column {
	case "serviceName":
		return first(func(a, b naming.Placed) int { return cmp.Compare(a.Key.Service, b.Key.Service) })
	case "clusterName":
		return first(func(a, b naming.Placed) int { return cmp.Compare(a.Shown.Cluster, b.Shown.Cluster) })
	case "weight":
		return first(func(a, b naming.Placed) int { return cmp.Compare(a.Shown.Weight, b.Shown.Weight) })
	case "healthy":
		return first(func(a, b naming.Placed) int { return cmp.Compare(flag(a.Shown.Healthy), flag(b.Shown.Healthy)) })
	case "enabled":
		return first(func(a, b naming.Placed) int { return cmp.Compare(flag(a.Shown.Enabled), flag(b.Shown.Enabled)) })
	case "lastBeat":
		return first(func(a, b naming.Placed) int { return cmp.Compare(a.Heard(), b.Heard()) })
	default:
		return place
	}
}

// thenBy returns a comparison that uses first, and calls second only to break ties.
func thenBy[T any](first, second func(a, b T) int) func(a, b T) int {
	return func(a, b T) int {
		if c := first(a, b); c != 0 {
			return c
		}
		return second(a, b)
	}
}

// Kinds of service, by the type of their instances.
const (
	Ephemeral  = "ephemeral"
	Persistent = "persistent"
)

// KindOf returns the kind of a service: Ephemeral or Persistent.
func KindOf(v *naming.View) string { return kindOf(v.Ephemeral) }

func kindOf(ephemeral bool) string {
	if ephemeral {
		return Ephemeral
	}
	return Persistent
}

// ServiceFilter selects services. An empty field matches all services.
type ServiceFilter struct {
	All        bool // search all namespaces
	Namespace  string
	Any, Group service.Search
	Kind       string
	Metadata   string // key or key=value
	State      string // a state that CheckServiceState accepts
}

// serviceStates maps each valid ServiceFilter.State to its predicate.
//
//nolint:gochecknoglobals // read-only table
var serviceStates = map[string]func(*naming.Brief) bool{
	"":          func(*naming.Brief) bool { return true },
	"healthy":   func(v *naming.Brief) bool { return v.Len() > 0 && v.Healthy() == v.Len() },
	"unhealthy": func(v *naming.Brief) bool { return v.Healthy() < v.Len() },
	"down":      (*naming.Brief).Down,
	"offline":   (*naming.Brief).Offline,
	"empty":     func(v *naming.Brief) bool { return v.Len() == 0 },
	"protected": (*naming.Brief).Overridden,

	sla.Up: matchNone, sla.Shrunk: matchNone, sla.Flapping: matchNone, sla.Gone: matchNone, sla.Unknown: matchNone, stateDegraded: matchNone,
}

// isDown reports whether a service has instances, none of which is serving.
func isDown(b *naming.Brief) bool { return b.Len() > 0 && b.Serving() == 0 }

// matchNone is the predicate of the states that depend on SLA data, which Availability.hasState
// evaluates instead.
func matchNone(*naming.Brief) bool { return false }

// CheckServiceState returns an error if state is not a valid ServiceFilter.State.
func CheckServiceState(state string) error {
	if serviceStates[state] == nil {
		return service.Errorf(service.BadParam, "state must be up, shrunk, flapping, degraded, down, gone, unknown, healthy, unhealthy, offline, empty or protected").
			Because("not_a_choice").At("state")
	}
	return nil
}

// Services returns the unsorted services that match the filter and that the viewer may see.
func Services(n *naming.Service, viewer auth.Viewer, f *ServiceFilter) []*naming.View {
	return viewsOf(n, slices.DeleteFunc(n.Briefs(scopeOf(f.All, f.Namespace, viewer)), func(b *naming.Brief) bool { return !f.matchesKey(b.Key()) || !f.matchesAttributes(b) }))
}

func viewsOf(n *naming.Service, services []*naming.Brief) (views []*naming.View) {
	for _, b := range services {
		views = append(views, n.View(b.Key()))
	}
	return views
}

func (f *ServiceFilter) matchesKey(k naming.Key) bool {
	return (f.All || k.Namespace == f.Namespace) && (f.Any.Match(k.Service) || f.Any.Match(k.Group)) && f.Group.Match(k.Group)
}

func (f *ServiceFilter) matchesAttributes(v *naming.Brief) bool {
	return (f.Kind == "" || f.Kind == kindOf(v.Ephemeral)) && hasMetadata(v.Metadata(), f.Metadata) && serviceStates[f.State](v)
}

// compareBriefs returns a function that orders service summaries by a column and then by name. For
// an unknown column it orders by name only.
func compareBriefs(column string) func(x, y *naming.Brief) int {
	names := func(x, y *naming.Brief) int {
		a, b := x.Key(), y.Key()
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Namespace, b.Namespace))
	}
	switch column {
	case "groupName":
		return thenBy(comparing(func(b *naming.Brief) string { return b.Key().Group }), names)
	case "instances":
		return thenBy(comparing((*naming.Brief).Len), names)
	case "healthy":
		return thenBy(comparing((*naming.Brief).Healthy), names)
	case "subscribers":
		return thenBy(comparing((*naming.Brief).Subscribers), names)
	case "kind":
		return thenBy(comparing(func(b *naming.Brief) string { return kindOf(b.Ephemeral) }), names)
	default:
		return names
	}
}

func comparing[K cmp.Ordered](of func(*naming.Brief) K) func(x, y *naming.Brief) int {
	return func(x, y *naming.Brief) int { return cmp.Compare(of(x), of(y)) }
}
