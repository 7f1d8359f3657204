package rollout

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	versionLabel = "version"
	maxVersions  = 50
	maxMembers   = 1000
)

// Traffic describes how a service's traffic is currently distributed, and the rollout and plans that
// control it.
type Traffic struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`

	Rollout  *ServiceRollout `json:"split"`
	State    string          `json:"state" enum:"all,back,held,none,rising,steady"` // "none", "rising", "steady", "held" (paused), "all" (promoted) or "back" (rolled back)
	Revision int64           `json:"revision"`
	Modified int64           `json:"modified,omitempty"` // Unix milliseconds
	Author   string          `json:"author,omitempty"`

	Chosen    Part     `json:"chosen"`   // the canary instances
	Others    Part     `json:"others"`   // all instances outside the canary
	Versions  []Part   `json:"versions"` // grouped by the version label
	Plans     []Plan   `json:"plans"`    // the running plans, without their targets
	Instances []Member `json:"instances,omitempty"`
	Callers   *Callers `json:"callers,omitempty"`

	Warnings []service.Warning `json:"warnings,omitempty"`
}

// Part summarizes a subset of a service's instances.
type Part struct {
	Name      string  `json:"name"`
	Instances int     `json:"instances"`
	Serving   int     `json:"serving"` // instances that are healthy and enabled, and whose own weight is positive
	Share     float64 `json:"share"`   // percentage of the traffic from callers that honor weights
}

// Member is an instance with its percentage of the traffic.
type Member struct {
	IP        string  `json:"ip"`
	Port      uint16  `json:"port"`
	Cluster   string  `json:"clusterName"`
	Chosen    bool    `json:"chosen"` // whether the instance belongs to the canary
	Weight    float64 `json:"weight"`
	Effective float64 `json:"effectiveWeight"` // the weight that callers receive once the rollout is applied
	Share     float64 `json:"share"`
}

func roundShare(share float64) float64 { return math.Round(share*100) / 100 }

func (p *Part) add(in *naming.Instance, share float64) {
	p.Instances, p.Share = p.Instances+1, p.Share+share
	if in.Serving() {
		p.Serving++
	}
}

func (x *ServiceRollout) state() string {
	switch {
	case !x.hasCanary():
		return "none"
	case x.Rise != nil:
		return "rising"
	case x.Share == 0:
		return "back"
	case x.Stopped != nil:
		return "held"
	case x.Share == fullShare:
		return "all"
	default:
		return "steady"
	}
}

// sharesOf returns each instance's percentage of the traffic.
func sharesOf(all []*naming.Instance) []float64 {
	shares, sum := make([]float64, len(all)), 0.0
	for i, in := range all {
		if in.Serving() {
			shares[i] = min(in.Weight, naming.MaxWeight)
			sum += shares[i]
		}
	}
	for i := range shares {
		shares[i] = shares[i] / cmp.Or(sum, 1) * fullShare
	}
	return shares
}

func (s *Service) traffic(d records.Record[ServiceRollout], v *naming.View, includeInstances bool) Traffic {
	k, x := v.Key, cmp.Or(d.Value, &ServiceRollout{})
	t := Traffic{
		Namespace: k.Namespace, Group: k.Group, Service: k.Service, Rollout: d.Value, State: x.state(), Revision: d.Revision, Modified: d.Modified, Author: d.Author,
		Chosen: Part{Name: x.Instances}, Others: Part{Name: x.Others}, Versions: []Part{}, Plans: []Plan{}, Warnings: x.warnings(v),
	}
	isChosen, served, versions := selectorMatcher(x.Instances), v.Served().Instances, map[string]*Part{}
	for i, share := range sharesOf(served) {
		in, side := v.Instances[i], &t.Others
		if isChosen(in) {
			side = &t.Chosen
		}
		side.add(in, share)
		version, _ := in.Metadata.Get(versionLabel)
		versions[version] = cmp.Or(versions[version], &Part{Name: version})
		versions[version].add(in, share)
		if includeInstances && i < maxMembers {
			t.Instances = append(t.Instances, Member{in.IP, in.Port, in.Cluster, side == &t.Chosen, in.Weight, listedWeight(served[i]), roundShare(share)})
		}
	}
	t.Chosen.Share, t.Others.Share = roundShare(t.Chosen.Share), roundShare(t.Others.Share)
	for _, name := range slices.Sorted(maps.Keys(versions))[:min(len(versions), maxVersions)] {
		versions[name].Share = roundShare(versions[name].Share)
		t.Versions = append(t.Versions, *versions[name])
	}
	for _, p := range s.List(k) {
		p.Targets = []Target{}
		if p.isRunning() {
			t.Plans = append(t.Plans, p)
		}
	}
	return t
}

func listedWeight(in *naming.Instance) float64 {
	if !in.Enabled {
		return 0
	}
	return in.Weight
}

// Traffic returns the traffic distribution of a service, whether or not it has a rollout. It queries
// all nodes for the service's callers.
func (s *Service) Traffic(ctx context.Context, k naming.Key) Traffic {
	catchUp(ctx, s.rollouts, k.Record()) // without a leader, this node's copy is still useful
	callers := s.queryCallers(ctx, k)
	t := s.traffic(s.rollouts.Read(k.Record()), s.o.Naming.View(k), true)
	t.Callers = &callers
	return t
}

// Rollouts returns the traffic of each service that the viewer may see and that has a rollout with a
// canary or a running plan, most recently changed first. An empty namespace selects all namespaces.
func (s *Service) Rollouts(namespace string, viewer auth.Viewer) []Traffic {
	changed := map[naming.Key]int64{}
	for key, d := range s.rollouts.Records {
		if d.Value.hasCanary() {
			changed[naming.KeyOf(key)] = lastDecisionTime(d)
		}
	}
	for key, d := range s.plans.Records {
		if i := slices.IndexFunc(*d.Value, Plan.isRunning); i >= 0 {
			changed[naming.KeyOf(key)] = (*d.Value)[i].Started
		}
	}
	maps.DeleteFunc(changed, func(k naming.Key, _ int64) bool {
		return (namespace != "" && k.Namespace != namespace) || !viewer.Sees(k.Resource())
	})
	all := make([]Traffic, 0, len(changed))
	for _, k := range slices.SortedFunc(maps.Keys(changed), func(a, b naming.Key) int {
		return cmp.Or(cmp.Compare(changed[b], changed[a]), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Service, b.Service))
	}) {
		all = append(all, s.traffic(s.rollouts.Read(k.Record()), s.o.Naming.View(k), false))
	}
	return all
}
