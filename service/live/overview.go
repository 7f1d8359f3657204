package live

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/ops"
	"github.com/pharos-registry/pharos/service/peers"
)

// Glance is the console's overview: a snapshot of the cluster's health.
type Glance struct {
	At       int64          `json:"at"` // Unix ms
	Verdict  Verdict        `json:"verdict"`
	Tiles    map[string]any `json:"tiles"` // summary counts, keyed by tile name
	Problems []Problem      `json:"problems"`
	Changes  []Change       `json:"changes"`
	Asked    []peers.Answer `json:"nodes"` // response status of each node

	Incidents        []Incident `json:"incidents"`
	OmittedIncidents int        `json:"omittedIncidents"`
	Trends           Trends     `json:"trends"`
}

// Verdict is the overall health level, with one reason for each kind of problem.
type Verdict struct {
	Level   string   `json:"level"`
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
	Severity string            `json:"severity"`
	Kind     string            `json:"kind"`
	Since    int64             `json:"since"` // Unix ms; 0 if unknown
	Params   map[string]string `json:"params"`
	Target   *service.Subject  `json:"target"`

	subject service.Subject // set even if Target is nil
}

// Change is an entry in the config history.
type Change struct {
	At        int64  `json:"at"`
	Kind      string `json:"kind"`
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

// Glance returns the overview of the namespace ns, limited to what the viewer may see. An empty ns
// means all namespaces.
func (s *Monitor) Glance(ctx context.Context, who auth.Viewer, ns string) (Glance, error) {
	return s.GlanceIn(ctx, who, ns, "en")
}

// GlanceIn is like Glance, but describes problems in the given language.
func (s *Monitor) GlanceIn(ctx context.Context, who auth.Viewer, ns, language string) (Glance, error) {
	o := Glance{At: time.Now().UnixMilli(), Tiles: map[string]any{"nodes": nil, "services": nil, "instances": nil, "configs": nil, "listeners": nil}}
	all, err := s.o.Namespaces.KnownNames(ctx, who.Knows)
	if err != nil {
		return o, err
	}
	o.Tiles["namespaces"] = len(all)
	states, _ := s.o.Nodes.All(ctx)
	o.addNodes(states)
	in := naming.Scope{Namespace: ns, Who: who}
	current := slices.Concat(alarm.NodeFindings(states), s.accessFindings(), s.unknownNamespaceFindings(who, all), s.serviceFindings(in))
	firing := s.firingAlarms(in, language)
	var counted map[service.Subject]affectedClients
	var wg sync.WaitGroup // run both queries concurrently to wait only once for an unresponsive node
	wg.Go(func() { counted = s.countSubscribers(ctx, current, firing) })
	e := s.collectActivity(ctx, ns, who)
	wg.Wait()
	o.Problems = s.mergeProblems(language, append(current, clientFindings(&e.Problems, counted)...), firing)
	o.Asked, o.Trends = e.nodes, s.trends(in, e)
	o.Incidents, o.OmittedIncidents = groupIncidents(o.Problems, counted)
	if s.o.Naming != nil {
		s.addNaming(in, &o, e)
	}
	if s.o.Config != nil {
		if err := s.addConfigs(ctx, who, &o, ns, e); err != nil {
			return o, err
		}
	}
	o.computeVerdict()
	return o, nil
}

// addNodes adds the node count tile.
func (o *Glance) addNodes(all []nodes.State) {
	up := 0
	for i := range all {
		if all[i].State == ops.Up {
			up++
		}
	}
	o.Tiles["nodes"] = map[string]int{"up": up, "total": len(all)}
}

// addNaming adds the service, instance, client and push tiles.
func (s *Monitor) addNaming(in naming.Scope, o *Glance, e *clusterActivity) {
	n, removed := s.o.Naming.Sum(in), len(s.removedServices(in))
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
func (s *Monitor) addConfigs(ctx context.Context, who auth.Viewer, o *Glance, ns string, e *clusterActivity) error {
	filter := config.HistoryFilter{}
	if ns != "" {
		tenant := config.Namespace(ns)
		filter.Tenant = &tenant
	}
	o.Tiles["configs"] = s.o.Config.Cache().CountsFor(who, filter.Tenant)
	o.Tiles["listeners"] = map[string]int{"clients": e.Listeners, "configs": len(e.listened), "behind": e.Behind}
	var err error
	o.Changes, _, err = s.recentChanges(ctx, who, filter, maxChanges)
	return err
}

// recentChanges returns the latest config changes that the viewer may see, and whether more may exist.
func (s *Monitor) recentChanges(ctx context.Context, who auth.Viewer, f config.HistoryFilter, limit int) (out []Change, more bool, err error) {
	scanLimit := 5 * limit // the user may lack permission for some rows
	rows, err := s.o.Config.Timeline(ctx, f, scanLimit)
	out = []Change{}
	for i := range rows {
		if !who.Sees(config.Resource(rows[i].ConfigKey)) {
			continue
		}
		if len(out) == limit {
			return out, true, err
		}
		r := config.ReleaseOf(&rows[i])
		out = append(out, Change{r.At, r.Kind, r.User, r.Address, r.Namespace, r.Group, r.DataID, r.NID})
	}
	return out, len(rows) == scanLimit, err
}

// computeVerdict sorts the problems, derives the verdict from them, and truncates the list to
// maxProblems.
func (o *Glance) computeVerdict() {
	slices.SortStableFunc(o.Problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(levelRank(a.Severity), levelRank(b.Severity)), cmp.Compare(a.ID, b.ID))
	})
	o.Verdict = Verdict{levelOK, []Reason{}}
	counts := map[string]int{}
	for i := range o.Problems {
		if counts[o.Problems[i].Kind]++; o.Problems[i].Severity == levelBad {
			o.Verdict.Level = levelBad
		} else if o.Verdict.Level == levelOK && o.Problems[i].Severity == levelWarn {
			o.Verdict.Level = levelWarn
		}
	}
	for i := range o.Problems {
		kind := o.Problems[i].Kind
		if n := counts[kind]; n > 0 {
			params := maps.Clone(o.Problems[i].Params) // from the first problem of this kind
			params["n"] = strconv.Itoa(n)
			o.Verdict.Reasons = append(o.Verdict.Reasons, Reason{kind, params})
			counts[kind] = 0
		}
	}
	o.Problems = o.Problems[:min(len(o.Problems), maxProblems)]
	if o.Problems == nil {
		o.Problems = []Problem{}
	}
	if o.Changes == nil {
		o.Changes = []Change{}
	}
}
