package lists

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

// stateDegraded selects the services that have the level sla.LevelWarn.
const stateDegraded = "degraded"

// ServiceQuery selects the rows of the service list.
type ServiceQuery struct {
	ServiceFilter

	Name    string          // exact service name
	Catalog *catalog.Filter // if nil, services that have only a catalog entry are omitted
	Also    []naming.Key    // extra services to list even if the registry has removed them
}

// isEmpty reports whether q matches every service in its namespaces.
func (q *ServiceQuery) isEmpty() bool {
	return q.Name+q.Kind+q.Metadata+q.State == "" && q.Any.Blank() && q.Group.Blank() && (q.Catalog == nil || q.Catalog.Blank())
}

// Summary holds the totals of a service list.
type Summary struct {
	Services  int `json:"services"`
	Instances int `json:"instances"`
	Unhealthy int `json:"unhealthy"`
	Empty     int `json:"empty"`
	Protected int `json:"protected"`
	Down      int `json:"down"`
	Degraded  int `json:"degraded"`
}

// serviceList evaluates one ServiceQuery for one user.
type serviceList struct {
	Availability

	registry       *naming.Service
	viewer         auth.Viewer
	q              *ServiceQuery
	filter         ServiceFilter // q's filter without State
	troubledStatus map[naming.Key]sla.Status
}

func (a Availability) newServiceList(n *naming.Service, viewer auth.Viewer, q *ServiceQuery) *serviceList {
	l := &serviceList{a, n, viewer, q, q.ServiceFilter, a.troubled()}
	l.filter.State = ""
	return l
}

func (l *serviceList) visibleScope() naming.Scope { return scopeOf(l.q.All, l.q.Namespace, l.viewer) }

func (l *serviceList) matchesKey(k naming.Key) bool {
	return (l.q.Name == "" || k.Service == l.q.Name) && l.filter.matchesKey(k) && l.viewer.Sees(k.Resource())
}

// matches reports whether a service passes the query's filters. It does not check that the service
// is registered.
func (l *serviceList) matches(b *naming.Brief) bool {
	if !l.matchesKey(b.Key()) || !l.filter.matchesAttributes(b) || !l.hasState(b, l.q.State) {
		return false
	}
	filtersByCatalog := l.q.Catalog != nil && l.Catalog != nil
	return !filtersByCatalog || l.Catalog.Matches(b.Key(), l.q.Catalog)
}

// registered returns the matching services that are in the registry.
func (l *serviceList) registered() []*naming.Brief {
	return slices.DeleteFunc(l.registry.Briefs(l.visibleScope()), func(b *naming.Brief) bool { return !l.matches(b) })
}

// unregistered returns the matching services that are not in the registry: those that are down and
// were removed as empty, those in q.Also, and those that have only a catalog entry.
func (l *serviceList) unregistered() (out []*naming.Brief) {
	var keys []naming.Key
	for _, b := range removedServices(l.registry, l.viewer, &l.filter, l.troubledStatus) {
		keys = append(keys, b.Key())
	}
	if l.q.State != "empty" { // the "empty" filter lists services that can be deleted
		keys = append(keys, l.q.Also...)
		if l.q.Catalog != nil && l.Catalog != nil {
			keys = append(keys, l.Catalog.Keys(l.matchesKey)...)
		}
	}
	seen := map[naming.Key]bool{}
	for _, k := range keys {
		if b := l.registry.Brief(k); !b.Exists && !seen[k] && l.matches(b) {
			out = append(out, b)
			seen[k] = true
		}
	}
	return out
}

// summary computes the list's totals from the sums of its registered services and from its
// unregistered services.
func (l *serviceList) summary(sums *naming.Sums, unregistered []*naming.Brief) Summary {
	s := Summary{
		Services:  sums.Services + len(unregistered),
		Instances: sums.Instances,
		Unhealthy: sums.Instances - sums.Healthy,
		Empty:     sums.Empty,
		Protected: sums.Protected,
		Down:      sums.Down + sums.Offline,
	}
	count := func(state string) {
		if state == sla.Down {
			s.Down++
		} else {
			s.Degraded++
		}
	}
	// Add the registered services with a troubled SLA state, unless s.Down already includes them.
	for k, st := range l.troubledStatus {
		if b := l.registry.Brief(k); b.Exists && !isDown(b) && l.matches(b) {
			count(st.State)
		}
	}
	// Add the services that are degraded although their SLA state is not troubled.
	for _, b := range l.registry.Faulty(l.visibleScope()) {
		if _, counted := l.troubledStatus[b.Key()]; !counted && l.hasState(b, stateDegraded) && l.matches(b) {
			s.Degraded++
		}
	}
	// An unregistered service counts as empty, and as down or degraded, only if its SLA state is troubled.
	for _, b := range unregistered {
		if st, ok := l.troubledStatus[b.Key()]; ok {
			s.Empty++
			count(st.State)
		}
	}
	return s
}

// ServicePage returns one sorted page of the services that match q and that the viewer may see, and
// the totals of all matches. It supports the same sort columns as Compare.
func (a Availability) ServicePage(ctx context.Context, n *naming.Service, viewer auth.Viewer, q *ServiceQuery, r Rows) ([]*naming.View, Summary) {
	l := a.newServiceList(n, viewer, q)
	var (
		candidates []*naming.Brief
		sums       naming.Sums
	)
	if q.isEmpty() && r.By == "serviceName" && !r.Descending { // the name index avoids visiting most services
		candidates, sums = n.FirstByName(l.visibleScope(), r.To), n.Sum(l.visibleScope())
	} else {
		candidates = l.registered()
		for _, b := range candidates {
			sums.Add(b)
		}
	}
	unregistered := l.unregistered()
	candidates = append(candidates, unregistered...)
	compare := a.compare(r.By, q.Also)
	if r.By == "subscribers" && a.SLA != nil {
		compare = a.bySubscribers(ctx, candidates)
	}
	return viewsOf(n, service.Window(candidates, r.From, r.To, withDirection(r, compare))), l.summary(&sums, unregistered)
}

// bySubscribers orders services by their subscribers on all nodes, then by name.
func (a Availability) bySubscribers(ctx context.Context, services []*naming.Brief) func(x, y *naming.Brief) int {
	keys := make([]naming.Key, len(services))
	for i, b := range services {
		keys[i] = b.Key()
	}
	counts, _ := a.Subscribers(ctx, keys) // the page reports unreachable nodes
	return thenBy(comparing(func(b *naming.Brief) int { return counts[b.Key()] }), compareBriefs("serviceName"))
}

// hasState reports whether a service is in the given registry state or SLA state.
func (a Availability) hasState(b *naming.Brief, state string) bool {
	if serviceStates[state](b) || (state == sla.Down && isDown(b)) {
		return true
	}
	st := a.status(b.Key())
	return st.State == state || (state == stateDegraded && st.HealthOf(b).Level == sla.LevelWarn)
}

func (a Availability) compare(column string, ranked []naming.Key) func(x, y *naming.Brief) int {
	rest := compareBriefs(column)
	switch {
	case column == "owner" && a.Catalog != nil:
		return thenBy(comparing(memoize(func(b *naming.Brief) string {
			c := a.Catalog.Get(b.Key())
			return cmp.Or(strings.ToLower(c.Owner+c.Team), "\xff") // services without an owner sort last
		})), rest)
	case column == "sla":
		// The sort key of a ranked service is negative, so it sorts first. Any other service reads as 0 in
		// places, and cmp.Or then uses the index of its state.
		places := make(map[naming.Key]int, len(ranked))
		for i, k := range ranked {
			places[k] = i - len(ranked)
		}
		states := []string{sla.Down, sla.Shrunk, sla.Flapping, sla.Up, sla.Unknown, sla.Gone}
		return thenBy(comparing(memoize(func(b *naming.Brief) int {
			return cmp.Or(places[b.Key()], slices.Index(states, a.status(b.Key()).State))
		})), rest)
	default:
		return rest
	}
}

// memoize returns a function that calls compute once per row and caches the result. Sort keys need this,
// because they are expensive to compute and could change during a sort.
func memoize[R comparable, V any](compute func(R) V) func(R) V {
	values := map[R]V{}
	return func(row R) V {
		v, ok := values[row]
		if !ok {
			v = compute(row)
			values[row] = v
		}
		return v
	}
}
