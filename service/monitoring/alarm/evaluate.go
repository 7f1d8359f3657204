package alarm

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/sla"
)

const (
	// resolveDelay is how long a condition must be absent before its alarm is resolved.
	resolveDelay = 30 * time.Second
	// unknownServiceTTL is how long an alarm keeps firing for a service that has no SLA record on
	// this node. It counts from the time at which the condition began.
	unknownServiceTTL = 24 * time.Hour
)

// evaluate fires, updates and ends alarms according to the findings of one observation.
func (s *Service) evaluate(obs *observation) {
	incomplete := s.o.Incomplete != nil && s.o.Incomplete()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now().UnixMilli()
	firing := s.mergeFiringByCause()
	counts := map[string]int{} // firing alarms by condition
	maps.DeleteFunc(s.pendingSince, func(c Cause, _ int64) bool { return obs.findings[c] == Finding{} })
	maps.DeleteFunc(s.absentSince, func(c Cause, _ int64) bool { return firing[c] == nil })
	for c, e := range firing {
		counts[c.Condition]++
		s.updateFiring(e, obs)
	}
	for c, f := range obs.findings {
		if incomplete && followsServiceState(c.Condition) {
			continue // the missing instances may be registered on a node that cannot be reached
		}
		f.Since = cmp.Or(f.Since, s.pendingSince[c], now)
		if firing[c] != nil || counts[c.Condition] >= maxFiringAlarms {
			continue
		}
		s.pendingSince[c] = f.Since
		if age(f.Since) < conditionOf(c.Condition).For {
			continue
		}
		s.ledger.edit(&entry{ID: rand.Text(), State: Firing, Finding: f, Fired: now}, func(e *entry) {
			if c.Subject.Kind == subjectService {
				e.Owner, e.Team = s.o.Owner(c.serviceKey())
			}
		})
		counts[c.Condition]++
		if counts[c.Condition] == maxFiringAlarms {
			s.o.Log.Warn("firing alarm limit reached; new alarms are delayed until others end", "condition", c.Condition, "count", maxFiringAlarms)
		}
	}
}

// mergeFiringByCause returns the firing alarms by cause. If both sides of a partition fired an
// alarm for the same cause, it merges the later alarm into the earlier one. The caller must hold
// s.mu.
func (s *Service) mergeFiringByCause() map[Cause]*entry {
	all := map[Cause]*entry{}
	for _, e := range slices.Collect(maps.Values(s.ledger.active)) {
		if e.State != Firing {
			continue
		}
		if duplicate := all[e.Cause]; duplicate != nil {
			if duplicate.Fired < e.Fired || (duplicate.Fired == e.Fired && duplicate.ID < e.ID) {
				e, duplicate = duplicate, e // e must be the earlier alarm
			}
			s.ledger.edit(e, func(e *entry) {
				for name, at := range duplicate.Told {
					e.Told[name] = max(e.Told[name], at)
				}
			})
			s.ledger.edit(duplicate, markDropped)
		}
		all[e.Cause] = e
	}
	return all
}

func markDropped(e *entry) { e.State, e.Ended, e.Told = Dropped, time.Now().UnixMilli(), nil }

// updateFiring updates or ends a firing alarm. The caller must hold s.mu.
func (s *Service) updateFiring(e *entry, obs *observation) {
	since := cmp.Or(s.absentSince[e.Cause], time.Now().UnixMilli()) // when the finding disappeared, if it has
	delete(s.absentSince, e.Cause)
	if f, ok := obs.findings[e.Cause]; ok {
		if f.Facts != e.Facts {
			s.ledger.edit(e, func(e *entry) { e.Facts = f.Facts })
		}
		return
	}
	switch state := s.stateWithoutFinding(e, obs); {
	case e.Subject.Kind == subjectChangeRequest, e.Condition == RolloutStopped: // a user has decided, so there is no recovery to report
		s.ledger.edit(e, func(e *entry) { e.State, e.Ended, e.Told = Resolved, since, nil })
	case state == Dropped:
		s.ledger.edit(e, markDropped)
	case state == Firing: // recovery is not confirmed
	case age(since) < resolveDelay:
		s.absentSince[e.Cause] = since
	default:
		s.ledger.edit(e, func(e *entry) { e.State, e.Ended = Resolved, since })
	}
}

// stateWithoutFinding returns the next state of a firing alarm that has no current finding. A
// missing finding does not always mean recovery: the node may be unresponsive, or the service's
// state unknown.
func (s *Service) stateWithoutFinding(e *entry, obs *observation) string {
	if e.Subject.Kind == subjectNode && e.Condition != NodeLagging && slices.Contains(obs.unresponsive, e.Subject.Name) {
		return Firing
	}
	if e.Subject.Kind != subjectService || e.Condition == PlanHeld {
		return Resolved
	}
	switch state := s.o.SLA.Status(e.serviceKey()).State; {
	case state == sla.Gone:
		return Dropped
	// Give up on an unknown service after unknownServiceTTL or after its deletion, but not while clients may
	// still be reconnecting.
	case state == sla.Unknown && (age(e.Since) > unknownServiceTTL || s.deletedSinceFiring(e)) && !s.o.SLA.Settling():
		return Dropped
	case state == sla.Unknown, state == sla.Down:
		return Firing
	default:
		return Resolved
	}
}
