package live

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/alarm"
)

const (
	maxMinorIncidents = 100  // that are not critical
	maxSubjects       = 5000 // whose callers are counted
)

// Incident is a group of related problems.
type Incident struct {
	ID       string           `json:"id"`
	Severity string           `json:"severity"`
	Target   *service.Subject `json:"target"`
	Since    int64            `json:"since"`    // unix ms, 0 if it is unknown
	Affected int              `json:"affected"` // subscribers or outdated listeners on all nodes
	Problems []Problem        `json:"problems"` // the worst first

	rank int // of its worst problem
}

// callers are the subscribers of a service, or the outdated listeners of a config.
type callers struct {
	Count  int    `json:"count"`
	Digest uint64 `json:"digest,omitempty"` // equal for configs with the same outdated listeners
}

// subjectsOf returns the services and configs that have problems.
func subjectsOf(problems []Problem) (all []service.Subject) {
	seen := map[service.Subject]bool{}
	for i := range problems {
		if t := problems[i].Target; t != nil && (t.Kind == subjectService || t.Kind == subjectConfig) && !seen[*t] && len(all) < maxSubjects {
			all, seen[*t] = append(all, *t), true
		}
	}
	return all
}

// callersHere returns the callers on this node, by the index of their subject.
func (s *Monitor) callersHere(subjects []service.Subject) map[int]callers {
	all, configs := map[int]callers{}, map[service.Subject]int{}
	for i := range subjects[:min(len(subjects), maxSubjects)] {
		if subjects[i].Kind == subjectConfig {
			configs[subjects[i]] = i
		} else if s.o.Naming != nil {
			all[i] = callers{Count: s.o.Naming.SubscriberCount(serviceKey(&subjects[i]))}
		}
	}
	if s.o.Config == nil || len(configs) == 0 {
		return all
	}
	for _, l := range s.o.Config.Lags().All() {
		i, asked := configs[service.Subject{Kind: subjectConfig, Namespace: service.NamespaceID(l.Key.Tenant), Group: l.Key.Group, Name: l.Key.DataID}]
		if asked && l.Connected() {
			all[i] = callers{all[i].Count + 1, all[i].Digest + digestOf(l.Client.IP, l.Client.App)}
		}
	}
	return all
}

// problemRank orders problems by severity, and outages first within a severity.
func problemRank(p *Problem) int {
	rank := 2 * levelRank(p.Severity)
	if !alarm.Lookup(p.Kind).Outage {
		rank++
	}
	return rank
}

// incidentsOf groups problems and orders the groups by their impact on callers.
func incidentsOf(problems []Problem, counted map[service.Subject]callers) (all []Incident, omitted int) {
	groups, idOf := map[string][]Problem{}, incidentIDs(problems, counted)
	for i := range problems {
		if p := &problems[i]; p.Kind != alarm.DraftWaiting {
			id := idOf(p)
			groups[id] = append(groups[id], *p)
		}
	}
	all, critical := make([]Incident, 0, len(groups)), 0
	for id, group := range groups {
		x := incidentOf(id, group, counted)
		if all = append(all, x); x.Severity == levelBad {
			critical++
		}
	}
	slices.SortFunc(all, func(a, b Incident) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(b.Affected, a.Affected), cmp.Compare(a.ID, b.ID))
	})
	shown := min(len(all), critical+maxMinorIncidents)
	return all[:shown], len(all) - shown
}

// incidentIDs returns a function that assigns each problem to its incident.
func incidentIDs(problems []Problem, counted map[service.Subject]callers) func(*Problem) string {
	degraded, lost := false, map[service.Subject]bool{}
	for i := range problems {
		p := &problems[i]
		if degraded = degraded || concernsCluster(p); p.Kind == alarm.NodeDown {
			lost[*p.Target] = true
		}
	}
	return func(p *Problem) string {
		switch {
		case concernsCluster(p), degraded && p.Target != nil && lost[*p.Target]:
			return clusterID
		case p.Target == nil:
			return p.ID
		case counted[*p.Target].Digest != 0:
			return "clients/" + strconv.FormatUint(counted[*p.Target].Digest, 16)
		default:
			return subjectID(p.Target)
		}
	}
}

func concernsCluster(p *Problem) bool { return p.Kind == alarm.NoLeader || p.Kind == alarm.NoReserve }

func incidentOf(id string, group []Problem, counted map[service.Subject]callers) Incident {
	if slices.ContainsFunc(group, func(p Problem) bool { return p.Kind == alarm.ServiceShrunk }) { // it counts the same instances
		group = slices.DeleteFunc(group, func(p Problem) bool { return p.Kind == alarm.UnhealthyInstances })
	}
	slices.SortFunc(group, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(problemRank(&a), problemRank(&b)), cmp.Compare(a.ID, b.ID))
	})
	x := Incident{ID: id, Severity: group[0].Severity, Target: group[0].Target, Problems: group, rank: problemRank(&group[0])}
	for i := range group {
		p := &group[i]
		if p.Since != 0 && (x.Since == 0 || p.Since < x.Since) {
			x.Since = p.Since
		}
		if p.Target != nil {
			x.Affected = max(x.Affected, counted[*p.Target].Count)
		}
	}
	return x
}
