package alarm

import (
	"cmp"
	"context"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/sla"
)

// A node that waits for its clients to reconnect cannot tell that a service is in trouble, so it is not
// eligible to be the active node. It can tell that a service is up, however. After a rolling restart,
// when all nodes are waiting, one of them therefore resolves the alarms of recovered services.

// followsServiceState reports whether the state of a service decides a condition.
func followsServiceState(condition string) bool {
	return condition == ServiceDown || condition == ServiceShrunk || condition == ServiceFlapping
}

// trackRecoveries notes since when the services of firing alarms have been up. Nodes that are not active
// call it, so that a change of the active node does not restart resolveDelay.
func (s *Service) trackRecoveries() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, recovered := time.Now().UnixMilli(), map[Cause]int64{}
	for _, e := range s.ledger.active {
		if e.State == Firing && followsServiceState(e.Condition) && s.o.SLA.Status(e.serviceKey()).State == sla.Up {
			recovered[e.Cause] = cmp.Or(s.absentSince[e.Cause], now)
		}
	}
	s.absentSince = recovered
}

// shouldResolve reports whether this node resolves alarms because no node can be active. It must reach a
// quorum and have the lowest address, in two consecutive rounds. Call shouldResolve once per round.
func (s *Service) shouldResolve(statuses map[string]*nodeStatus) bool {
	self := s.o.Peers.Self()
	wasResolver := s.isResolver
	s.isResolver = statuses[self].Settling && (s.o.Members == nil || len(statuses) > len(s.o.Members())/2)
	for address, st := range statuses {
		canBeActive := st.Ready || st.Acting
		if canBeActive || (st.Settling && address < self) {
			s.isResolver = false
		}
	}
	return wasResolver && s.isResolver
}

// resolveRecovered resolves the alarms of the services that have been up for resolveDelay, and sends the
// notifications of resolved alarms.
func (s *Service) resolveRecovered(ctx context.Context) {
	s.mu.Lock()
	for c, e := range s.mergeFiringByCause() {
		if since, ok := s.absentSince[c]; ok && age(since) >= resolveDelay {
			s.ledger.edit(e, func(e *entry) { e.State, e.Ended = Resolved, since })
			delete(s.absentSince, c)
		}
	}
	s.mu.Unlock()
	s.deliver(ctx, false, s.upcomingTransitions(time.Now()))
	s.broadcastChanges(ctx)
}
