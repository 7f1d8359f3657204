package catalog

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/sla"
)

// degraded selects the services that have the level sla.LevelWarn.
const degraded = "degraded"

// ServiceQuery selects the rows of the one list of services.
type ServiceQuery struct {
	ServiceFilter

	Name  string       // the whole name
	Cards *card.Filter // nil leaves out the services that have only a card
	Also  []naming.Key // are listed even if the registry has dropped them
}

// blank reports whether q selects all services of its namespaces.
func (q *ServiceQuery) blank() bool {
	return q.Name+q.Kind+q.Metadata+q.State == "" && q.Any.Blank() && q.Group.Blank() && (q.Cards == nil || q.Cards.Blank())
}

// Summary has the figures of a list of services.
type Summary struct {
	Services  int `json:"services"`
	Instances int `json:"instances"`
	Unhealthy int `json:"unhealthy"`
	Empty     int `json:"empty"`
	Protected int `json:"protected"`
	Down      int `json:"down"`
	Degraded  int `json:"degraded"`
}

// serviceList is the list of one query and one user.
type serviceList struct {
	Availability

	n        *naming.Service
	who      auth.Viewer
	q        *ServiceQuery
	filter   ServiceFilter // that of q without the state
	troubles map[naming.Key]sla.Status
}

func (a Availability) list(n *naming.Service, who auth.Viewer, q *ServiceQuery) *serviceList {
	l := &serviceList{a, n, who, q, q.ServiceFilter, a.troubled()}
	l.filter.State = ""
	return l
}

func (l *serviceList) scope() naming.Scope { return scopeOf(l.q.All, l.q.Namespace, l.who) }

func (l *serviceList) named(k naming.Key) bool {
	return (l.q.Name == "" || k.Service == l.q.Name) && l.filter.names(k) && l.who.Sees(k.Resource())
}

// has reports whether a service belongs to the list, if it is registered or has another reason to.
func (l *serviceList) has(b *naming.Brief) bool {
	return l.named(b.Key()) && l.filter.fits(b) && l.is(b, l.q.State) && (l.q.Cards == nil || l.Cards == nil || l.Cards.Matches(b.Key(), l.q.Cards))
}

// registered returns the services of the list that the registry has.
func (l *serviceList) registered() []*naming.Brief {
	return slices.DeleteFunc(l.n.Briefs(l.scope()), func(b *naming.Brief) bool { return !l.has(b) })
}

// dropped returns the others: those that their callers miss, and those that have only a card.
func (l *serviceList) dropped() (out []*naming.Brief) {
	var keys []naming.Key
	for _, b := range removedServices(l.n, l.who, &l.filter, l.troubles) {
		keys = append(keys, b.Key())
	}
	if l.q.State != "empty" { // that is the list of what can be deleted
		if keys = append(keys, l.q.Also...); l.q.Cards != nil && l.Cards != nil {
			keys = append(keys, l.Cards.Keys(l.named)...)
		}
	}
	seen := map[naming.Key]bool{}
	for _, k := range keys {
		if b := l.n.Brief(k); !b.Exists && !seen[k] && l.has(b) {
			out, seen[k] = append(out, b), true
		}
	}
	return out
}

// summary returns the figures of the list from the sums of its registered services.
func (l *serviceList) summary(sums *naming.Sums, dropped []*naming.Brief) Summary {
	s := Summary{
		Services: sums.Services + len(dropped), Instances: sums.Instances, Unhealthy: sums.Instances - sums.Healthy, Empty: sums.Empty, Protected: sums.Protected, Down: sums.Down,
	}
	count := func(state string) {
		if state == sla.Down {
			s.Down++
		} else {
			s.Degraded++
		}
	}
	for k, st := range l.troubles {
		if b := l.n.Brief(k); b.Exists && !b.Down() && l.has(b) {
			count(st.State)
		}
	}
	for _, b := range l.n.Faulty(l.scope()) {
		if _, counted := l.troubles[b.Key()]; !counted && l.is(b, degraded) && l.has(b) {
			s.Degraded++
		}
	}
	for _, b := range dropped {
		if st, ok := l.troubles[b.Key()]; ok {
			s.Empty++
			count(st.State)
		}
	}
	return s
}

// Services returns the services of a query that the user may see, in no order: the registered
// ones, those that their callers miss, and those that have only a card.
func (a Availability) Services(_ context.Context, n *naming.Service, who auth.Viewer, q *ServiceQuery) []*naming.View {
	l := a.list(n, who, q)
	return viewsOf(n, append(l.registered(), l.dropped()...))
}

// ServicePage returns some rows of Services in an order of Compare, and the figures of all.
func (a Availability) ServicePage(ctx context.Context, n *naming.Service, who auth.Viewer, q *ServiceQuery, r Rows) ([]*naming.View, Summary) {
	l := a.list(n, who, q)
	var (
		some []*naming.Brief
		sums naming.Sums
	)
	if q.blank() && r.By == "serviceName" && !r.Descending { // only the first services have to be visited
		some, sums = n.FirstByName(l.scope(), r.To), n.Sum(l.scope())
	} else {
		some = l.registered()
		for _, b := range some {
			sums.Add(b)
		}
	}
	dropped := l.dropped()
	some = append(some, dropped...)
	compare := a.compare(r.By, q.Also)
	if r.By == "subscribers" && a.SLA != nil {
		compare = a.bySubscribers(ctx, some)
	}
	return viewsOf(n, service.Window(some, r.From, r.To, inOrder(r, compare))), l.summary(&sums, dropped)
}

// bySubscribers orders services by their subscribers on all nodes, then by name.
func (a Availability) bySubscribers(ctx context.Context, services []*naming.Brief) func(x, y *naming.Brief) int {
	keys := make([]naming.Key, len(services))
	for i, b := range services {
		keys[i] = b.Key()
	}
	counts, _ := a.Subscribers(ctx, keys) // the page reports unreachable nodes
	return then(comparing(func(b *naming.Brief) int { return counts[b.Key()] }), compareBriefs("serviceName"))
}

// is reports whether a service has a state of the registry, or of its availability.
func (a Availability) is(b *naming.Brief, state string) bool {
	if serviceStates[state](b) {
		return true
	}
	st := a.status(b.Key())
	return st.State == state || state == degraded && st.HealthOf(b).Level == sla.LevelWarn
}

// Compare returns an order of views: by "owner", by "sla" with the worst first, or as
// CompareServices does. ranked has the order of a Board, if there is one.
func (a Availability) Compare(n *naming.Service, by string, _ []*naming.View, ranked []naming.Key) func(x, y *naming.View) int {
	compare, brief := a.compare(by, ranked), once(func(v *naming.View) *naming.Brief { return n.Brief(v.Key) })
	return func(x, y *naming.View) int { return compare(brief(x), brief(y)) }
}

func (a Availability) compare(by string, ranked []naming.Key) func(x, y *naming.Brief) int {
	rest := compareBriefs(by)
	switch {
	case by == "owner" && a.Cards != nil:
		return then(comparing(once(func(b *naming.Brief) string {
			c := a.Cards.Get(b.Key())
			return cmp.Or(strings.ToLower(c.Owner+c.Team), "\xff") // those of nobody come last
		})), rest)
	case by == "sla":
		places := make(map[naming.Key]int, len(ranked))
		for i, k := range ranked {
			places[k] = i - len(ranked)
		}
		states := []string{sla.Down, sla.Shrunk, sla.Flapping, sla.Up, sla.Unknown, sla.Gone}
		return then(comparing(once(func(b *naming.Brief) int {
			return cmp.Or(places[b.Key()], slices.Index(states, a.status(b.Key()).State))
		})), rest)
	default:
		return rest
	}
}

// once computes the value of each row once, as it is costly and may change during a sort.
func once[R comparable, V any](of func(R) V) func(R) V {
	values := map[R]V{}
	return func(row R) V {
		v, ok := values[row]
		if !ok {
			v = of(row)
			values[row] = v
		}
		return v
	}
}
