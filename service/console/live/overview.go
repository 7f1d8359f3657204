package live

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Glance is the console's overview: a snapshot of the cluster's health.
type Glance struct {
	At       int64          `json:"at"` // time of the snapshot, in Unix ms
	Verdict  Verdict        `json:"verdict"`
	Tiles    map[string]any `json:"tiles"` // summary counts, keyed by tile name
	Problems []Problem      `json:"problems"`
	Changes  []Change       `json:"changes"`
	Asked    []peers.Answer `json:"nodes" nullable:"true"` // response status of each node

	Incidents        []Incident `json:"incidents"`
	OmittedIncidents int        `json:"omittedIncidents"`
	Trends           Trends     `json:"trends"`

	// OmittedNamespaces lists the never-created namespaces whose incidents are omitted.
	OmittedNamespaces []string `json:"omittedNamespaces,omitempty"`

	MoreChanges bool `json:"moreChanges,omitempty"` // older changes may exist, even if Changes is empty
}

// Verdict is the overall health level, with one reason for each kind of problem.
type Verdict struct {
	Level   string   `json:"level" enum:"bad,ok,warn"`
	Reasons []Reason `json:"reasons"`
}

// Reason summarizes the problems of one kind. Key is the kind, and Params fills in its message.
type Reason struct {
	Key    string            `json:"key"`
	Params map[string]string `json:"params"`
}

// Problem is a current finding or a firing alarm, as the overview shows it.
type Problem struct {
	ID       string            `json:"id"`
	Severity string            `json:"severity" enum:"bad,info,warn"`
	Kind     string            `json:"kind"`
	Since    int64             `json:"since"` // when the problem began, in Unix ms; 0 if unknown
	Params   map[string]string `json:"params"`
	Target   *service.Subject  `json:"target"`

	subject service.Subject // set even if Target is nil
}

// Change is an entry in the config history.
type Change struct {
	At        int64  `json:"at"`
	Kind      string `json:"kind" enum:"create,gray,gray_remove,publish,remove"`
	User      string `json:"user"`
	Address   string `json:"address"`
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	NID       string `json:"nid"` // ID of the history row
}

// Health levels and display limits.
const (
	levelOK   = "ok"
	levelInfo = "info" // a problem that does not affect the verdict
	levelWarn = "warn"
	levelBad  = "bad"
	levelIdle = "idle" // a service with no instances

	maxProblems = 20
	maxChanges  = 20
)

// Glance returns the overview of the namespace ns in the given language, limited to what the
// viewer may see. An empty ns means all namespaces.
func (m *Monitor) Glance(ctx context.Context, viewer auth.Viewer, ns, language string) (Glance, error) {
	o := Glance{At: time.Now().UnixMilli(), Tiles: map[string]any{"nodes": nil, "services": nil, "instances": nil, "configs": nil, "listeners": nil}}
	unknownNamespaces, err := m.addNamespaces(ctx, viewer, &o)
	if err != nil {
		return o, err
	}
	states, _ := m.o.Nodes.All(ctx)
	o.addNodes(states)
	in := naming.Scope{Namespace: ns, Who: viewer}
	current := slices.Concat(alarm.NodeFindings(states), m.accessFindings(), unknownNamespaces, m.serviceFindings(in))
	firing := m.firingAlarms(in, language)
	var affected map[service.Subject]affectedClients
	var wg sync.WaitGroup // run both queries concurrently to wait only once for an unresponsive node
	wg.Go(func() { affected = m.countSubscribers(ctx, current, firing) })
	e := m.collectActivity(ctx, ns, viewer)
	wg.Wait()
	if m.o.Alarms != nil {
		current = append(current, m.o.Alarms.PendingDatabaseFindings(e.DatabaseDown, viewer)...)
	}
	o.Problems = m.mergeProblems(ctx, language, slices.Concat(current, clientFindings(&e.Problems, affected), pushFindings(&e.activity, affected)), firing)
	o.Problems = problemsWithin(o.Problems, viewer.Namespaces())
	o.Asked, o.Trends = e.nodes, m.clusterTrends(in, e)
	o.Incidents, o.OmittedIncidents = groupIncidents(o.Problems, affected)
	o.OmittedNamespaces = omittedNamespaces(o.Problems, o.Incidents)
	m.addCauses(ctx, o.Incidents, language, viewer.Within(nil)) // a cause can be in another namespace
	if m.o.Naming != nil {
		m.addNaming(in, &o, e)
	}
	if m.o.Config != nil {
		if err := m.addConfigs(ctx, viewer, &o, ns, e); err != nil {
			return o, err
		}
	}
	o.finalize()
	return o, nil
}

// addNamespaces adds the namespace count, and returns the findings about unknown namespaces. It omits
// both at the start of a database outage, before this node has switched to its local copy.
func (m *Monitor) addNamespaces(ctx context.Context, viewer auth.Viewer, o *Glance) ([]alarm.Finding, error) {
	all, err := m.o.Namespaces.KnownNames(ctx, viewer.Knows)
	if errors.Is(err, persistence.ErrUnavailable) {
		o.Tiles["namespaces"] = nil
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	o.Tiles["namespaces"] = len(all)
	return m.unknownNamespaceFindings(viewer, all), nil
}

// addNodes adds the node count tile.
func (g *Glance) addNodes(all []nodes.State) {
	up := 0
	for i := range all {
		if all[i].State == admin.Up {
			up++
		}
	}
	g.Tiles["nodes"] = map[string]int{"up": up, "total": len(all)}
}

// addNaming adds the service, instance, client and push tiles.
func (m *Monitor) addNaming(in naming.Scope, o *Glance, e *clusterActivity) {
	n, removed := m.o.Naming.Sum(in), len(m.removedServices(in))
	services := map[string]int{"total": n.Services + removed, "empty": n.Empty + removed, "unhealthy": n.Ailing, "offline": n.Offline, "protected": n.Protected}
	instances := map[string]int{"total": n.Instances, "healthy": n.Healthy, "disabled": n.Disabled}
	o.Tiles["services"], o.Tiles["instances"], o.Tiles["subscribers"], o.Tiles["clients"] = services, instances, e.Subscribers, e.Clients
	p := e.Pushes
	o.Tiles["pushes"] = map[string]any{
		"total": p.Total, "failed": p.Failed, "avgMillis": service.Double(p.AvgCostMillis()), "maxMillis": service.Double(p.MaxCostMillis()),
		"failedLately": e.Failing,
	}
}

// addConfigs adds the config and listener tiles, and the most recent config changes.
func (m *Monitor) addConfigs(ctx context.Context, viewer auth.Viewer, o *Glance, ns string, e *clusterActivity) error {
	filter := config.HistoryFilter{}
	if ns != "" {
		tenant := config.Namespace(ns)
		filter.Tenant = &tenant
	}
	o.Tiles["configs"] = m.o.Config.Cache().CountsFor(viewer, filter.Tenant)
	o.Tiles["listeners"] = map[string]int{"clients": e.Listeners, "configs": len(e.listened), "behind": e.Behind}
	var err error
	o.Changes, o.MoreChanges, err = m.recentChanges(ctx, viewer, filter, maxChanges)
	if errors.Is(err, persistence.ErrUnavailable) { // the overview must be able to show a database outage
		o.MoreChanges = true
		return nil
	}
	return err
}

// recentChanges returns the latest config changes that the viewer may see, and whether more may exist.
func (m *Monitor) recentChanges(ctx context.Context, viewer auth.Viewer, f config.HistoryFilter, limit int) (out []Change, more bool, err error) {
	scanLimit := 5 * limit // the user may lack permission for some rows
	rows, partial, err := m.o.Config.RecentHistory(ctx, f, scanLimit)
	out = []Change{}
	for i := range rows {
		if !viewer.Sees(config.Resource(rows[i].ConfigKey)) {
			continue
		}
		if len(out) == limit {
			return out, true, err
		}
		r := config.ReleaseOf(&rows[i])
		out = append(out, Change{r.At, r.Kind, r.User, r.Address, r.Namespace, r.Group, r.DataID, r.NID})
	}
	return out, partial || len(rows) == scanLimit, err
}

// finalize sorts the problems, derives the verdict from them, and truncates the list to
// maxProblems.
func (g *Glance) finalize() {
	slices.SortStableFunc(g.Problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(levelRank(a.Severity), levelRank(b.Severity)), cmp.Compare(a.ID, b.ID))
	})
	g.Verdict = Verdict{levelOK, []Reason{}}
	counts := map[string]int{}
	for i := range g.Problems {
		counts[g.Problems[i].Kind]++
		if g.Problems[i].Severity == levelBad {
			g.Verdict.Level = levelBad
		} else if g.Verdict.Level == levelOK && g.Problems[i].Severity == levelWarn {
			g.Verdict.Level = levelWarn
		}
	}
	for i := range g.Problems {
		kind := g.Problems[i].Kind
		if n := counts[kind]; n > 0 {
			params := maps.Clone(g.Problems[i].Params) // from the first problem of this kind
			params["n"] = strconv.Itoa(n)
			g.Verdict.Reasons = append(g.Verdict.Reasons, Reason{kind, params})
			counts[kind] = 0
		}
	}
	g.Problems = g.Problems[:min(len(g.Problems), maxProblems)]
	if g.Problems == nil {
		g.Problems = []Problem{}
	}
	if g.Changes == nil {
		g.Changes = []Change{}
	}
}
