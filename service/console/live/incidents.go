package live

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxMinorIncidents = 100  // limit on incidents that are not critical
	maxSubjects       = 5000 // limit on services whose subscribers are counted
)

// Incident is a group of related problems.
type Incident struct {
	ID       string           `json:"id"`
	Severity string           `json:"severity" enum:"bad,info,warn"`
	Target   *service.Subject `json:"target"`
	Since    int64            `json:"since"`    // start of the worst problem in Unix ms; 0 if unknown
	Affected int              `json:"affected"` // affected clients on all nodes
	Problems []Problem        `json:"problems"` // worst first

	PossibleCause *alarm.PossibleCause `json:"possibleCause,omitempty"`

	rank int // sort key, ascending
}

// addCauses sets the possible cause of each incident's worst problem.
func (m *Monitor) addCauses(ctx context.Context, incidents []Incident, language string, viewer auth.Viewer) {
	if m.o.Alarms == nil {
		return
	}
	worst := make([]alarm.Finding, len(incidents))
	for i := range incidents {
		p := &incidents[i].Problems[0]
		worst[i] = alarm.Finding{Condition: p.Kind, Subject: p.subject, Since: p.Since}
	}
	for i, cause := range m.o.Alarms.PossibleCauses(ctx, worst, language, viewer) {
		incidents[i].PossibleCause = cause
	}
}

// affectedClients describes the clients that a subject's problems affect.
type affectedClients struct {
	count  int
	digest uint64 // hash of a config's outdated listeners, which groups configs; 0 for other subjects
}

// countSubscribers returns the cluster-wide subscriber counts of up to maxSubjects services that
// have findings or alarms.
func (m *Monitor) countSubscribers(ctx context.Context, current []alarm.Finding, firing []alarm.View) map[service.Subject]affectedClients {
	affected, subjects := map[service.Subject]affectedClients{}, map[naming.Key]service.Subject{}
	if m.o.SLA == nil {
		return affected
	}
	add := func(subject service.Subject) {
		if subject.Kind == subjectService && len(subjects) < maxSubjects {
			subjects[serviceKey(&subject)] = subject
		}
	}
	for i := range current {
		add(current[i].Subject)
	}
	for i := range firing {
		add(firing[i].Subject)
	}
	counts, _ := m.o.SLA.Subscribers(ctx, slices.Collect(maps.Keys(subjects))) // the overview reports unreachable nodes
	for k, subject := range subjects {
		affected[subject] = affectedClients{count: counts[k]}
	}
	return affected
}

// Ranks of incidents within one severity, most urgent first.
const (
	rankCluster = iota // the cluster has no fault tolerance, which puts every client at risk
	rankOutage
	rankOther
	ranksPerLevel
)

// problemRank orders problems by severity, and outages first within a severity.
func problemRank(p *Problem) int {
	if alarm.Lookup(p.Kind).Outage {
		return ranksPerLevel*levelRank(p.Severity) + rankOutage
	}
	return ranksPerLevel*levelRank(p.Severity) + rankOther
}

// groupIncidents groups problems into incidents, and sorts the incidents by their impact on
// callers. It ignores pending approvals, and omits non-critical incidents beyond maxMinorIncidents.
// Unknown namespaces count separately, because commands for all namespaces find them here.
func groupIncidents(problems []Problem, affected map[service.Subject]affectedClients) (all []Incident, omitted int) {
	groups := map[string][]Problem{}
	idOf := incidentIDs(problems, affected)
	for i := range problems {
		if p := &problems[i]; p.Kind != alarm.ChangeRequestWaiting {
			id := idOf(p)
			groups[id] = append(groups[id], *p)
		}
	}
	all = make([]Incident, 0, len(groups))
	for id, group := range groups {
		all = append(all, newIncident(id, group, affected))
	}
	slices.SortFunc(all, func(a, b Incident) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(b.Affected, a.Affected), cmp.Compare(a.ID, b.ID))
	})
	var namespaces, minor int
	all = slices.DeleteFunc(all, func(x Incident) bool {
		switch {
		case x.Severity == levelBad:
			return false
		case x.Problems[0].Kind == alarm.UnknownNamespace:
			namespaces++
			return namespaces > maxMinorIncidents
		}
		minor++
		return minor > maxMinorIncidents
	})
	return all, len(groups) - len(all)
}

// incidentIDs returns a function that maps each problem to the ID of its incident. Cluster problems share one
// incident with the problems of the nodes that are down. Configs that have the same outdated clients also
// share one. Other problems are grouped by target.
func incidentIDs(problems []Problem, affected map[service.Subject]affectedClients) func(*Problem) string {
	degraded := false
	downNodes := map[service.Subject]bool{}
	for i := range problems {
		p := &problems[i]
		degraded = degraded || isClusterProblem(p)
		if p.Kind == alarm.NodeDown {
			downNodes[*p.Target] = true
		}
	}
	return func(p *Problem) string {
		switch {
		case isClusterProblem(p), degraded && p.Target != nil && downNodes[*p.Target]:
			return clusterProblemID
		case p.Target == nil:
			return p.ID
		case affected[*p.Target].digest != 0:
			return "clients/" + strconv.FormatUint(affected[*p.Target].digest, 16)
		default:
			return subjectID(p.Target)
		}
	}
}

func isClusterProblem(p *Problem) bool { return p.Kind == alarm.NoLeader || p.Kind == alarm.NoReserve }

func newIncident(id string, group []Problem, affected map[service.Subject]affectedClients) Incident {
	if slices.ContainsFunc(group, func(p Problem) bool { return p.Kind == alarm.ServiceShrunk }) { // both problems count the same instances
		group = slices.DeleteFunc(group, func(p Problem) bool { return p.Kind == alarm.UnhealthyInstances })
	}
	slices.SortFunc(group, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(problemRank(&a), problemRank(&b)), cmp.Compare(a.ID, b.ID))
	})
	x := Incident{ID: id, Severity: group[0].Severity, Target: group[0].Target, Problems: group, rank: problemRank(&group[0])}
	for i := range group {
		p := &group[i]
		// The incident began with the earliest problem of the worst kind. A start time of 0 is unknown.
		if p.Kind == group[0].Kind && p.Since != 0 && (x.Since == 0 || p.Since < x.Since) {
			x.Since = p.Since
		}
		if p.Kind == alarm.NoReserve {
			x.rank = min(x.rank, ranksPerLevel*levelRank(p.Severity)+rankCluster)
		}
		x.Affected = max(x.Affected, affected[p.subject].count)
	}
	return x
}
