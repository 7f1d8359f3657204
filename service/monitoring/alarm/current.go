package alarm

import (
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

func serviceSubject(k naming.Key) service.Subject {
	return service.Subject{Kind: subjectService, Namespace: k.Namespace, Group: k.Group, Name: k.Service}
}

// availabilityFindings reports the services that are down, have too few instances or are flapping.
func (s *Service) availabilityFindings() (all []Finding) {
	for k, st := range s.o.SLA.Troubled() {
		subject := serviceSubject(k)
		switch st.State {
		case sla.Down:
			f := Finding{Cause: Cause{ServiceDown, subject}, Since: st.DownSince}
			if s.o.SLA.NeverSentHeartbeat(k) {
				f.Params = "cause=" + downWithoutHeartbeat
			}
			all = append(all, f)
		case sla.Shrunk:
			facts := Facts{Count: int64(st.Serving), Usual: int64(st.Usual), Params: thresholdParams(s.o.SLA.Objective(k))}
			all = append(all, Finding{Cause: Cause{ServiceShrunk, subject}, Facts: facts})
		}
		if st.Flaps {
			all = append(all, Finding{Cause: Cause{ServiceFlapping, subject}})
		}
	}
	return all
}

// ServiceFindings returns the availability conditions that hold now, whether or not they have lasted
// long enough to fire. Like the alarms, it reports none while this node may be missing instances.
func (s *Service) ServiceFindings(scope naming.Scope) []Finding {
	if s.o.Incomplete != nil && s.o.Incomplete() {
		return nil
	}
	all, denied := s.availabilityFindings(), s.alarmsAfterDenial()
	for i := range all {
		if denied[all[i].Cause] { // another node may have seen the denial
			all[i].Params = deniedParams
		}
	}
	return slices.DeleteFunc(all, func(f Finding) bool {
		return (scope.Namespace != "" && f.Subject.Namespace != scope.Namespace) || !scope.Who.Sees(f.resource())
	})
}

// InstanceFinding returns a finding for the worst silent condition of the registered instances of a
// service, and whether any such condition holds.
func InstanceFinding(b *naming.Brief) (f Finding, found bool) {
	var condition string
	pairs := []string{"healthy", strconv.Itoa(b.Healthy()), "total", strconv.Itoa(b.Len())}
	switch {
	case b.Offline():
		condition = outOfTraffic
	case b.Down():
		condition = noHealthyInstance
	case b.Healthy() == b.Len():
		return f, false
	case b.Overridden():
		condition, pairs = belowThreshold, append(pairs, "threshold", strconv.FormatFloat(float64(b.Threshold()), 'g', -1, 32))
	default:
		condition = UnhealthyInstances
	}
	return Found(condition, serviceSubject(b.Key()), pairs...), true
}

// NodeFindings returns a finding for each node that is down, and one if the cluster has lost its
// leader or its fault tolerance.
func NodeFindings(states []nodes.State) (found []Finding) {
	hasLeader, lostAt := false, int64(0)
	for i := range states {
		n := &states[i]
		hasLeader = hasLeader || knowsLeader(n)
		if n.State != admin.Up {
			lostAt = max(lostAt, n.Seen)
		}
		if isDown(n) {
			f := Found(NodeDown, service.Subject{Kind: subjectNode, Name: n.Address}, "address", n.Address, "state", n.State)
			f.Since = n.Seen
			found = append(found, f)
		}
	}
	log := nodes.LogOf(states)
	if log == nil {
		return found
	}
	switch QuorumCondition(hasLeader, log.Up, log.Voters) {
	case NoLeader:
		found = append(found, nodeFinding(NoLeader, "", Facts{}))
	case NoReserve:
		f := Found(NoReserve, service.Subject{Kind: subjectNode}, "up", strconv.Itoa(log.Up), "all", strconv.Itoa(log.Voters), "total", strconv.Itoa(len(states)))
		f.Since = lostAt
		found = append(found, f)
	}
	return found
}

// isDown reports whether a node is unreachable. A node that is starting or has missed only a few
// pings does not count as down.
func isDown(n *nodes.State) bool { return n.State == admin.Down }

func knowsLeader(n *nodes.State) bool { return n.Raft != nil && n.Raft.Leader != "" }

// QuorumCondition returns NoLeader if hasLeader is false, NoReserve if a voting node is down and
// another failure would lose the quorum, or "" if neither holds.
func QuorumCondition(hasLeader bool, up, voters int) string {
	switch {
	case !hasLeader:
		return NoLeader
	case up < voters && up <= voters/2+1:
		return NoReserve
	default:
		return ""
	}
}

// AccessConditions returns the IDs of the access control conditions that hold: SetupNeeded,
// AuthOpen or both, in that order. The argument authRequired is true if clients must authenticate.
func AccessConditions(users *auth.Service, authRequired bool) (all []string) {
	if !users.HasAdmin() {
		all = append(all, SetupNeeded)
	}
	if !authRequired {
		all = append(all, AuthOpen)
	}
	return all
}

// Describe returns the finding with its title, summary and advice in the given language.
func (f *Finding) Describe(language string) View {
	return localizer(language).view(&Alarm{Finding: *f})
}
