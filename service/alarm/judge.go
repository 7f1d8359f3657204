package alarm

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/sla"
)

const (
	// resolveDelay is how long a condition must be absent before its alarm is resolved.
	resolveAfter = 30 * time.Second
	// unknownServiceTTL is how long an alarm keeps firing for a service that has no SLA record on
	// this node.
	unknownFor = 24 * time.Hour
)

// evaluate fires, updates and ends alarms according to the findings in w.
func (s *Service) judge(w *world) {
	incomplete := s.o.Incomplete != nil && s.o.Incomplete()
	s.mu.Lock()
	defer s.mu.Unlock()
	now, firing, counts := time.Now().UnixMilli(), s.firing(), map[string]int{}
	maps.DeleteFunc(s.pending, func(c Cause, _ int64) bool { return w.findings[c] == Finding{} })
	maps.DeleteFunc(s.absent, func(c Cause, _ int64) bool { return firing[c] == nil })
	for c, e := range firing {
		counts[c.Condition]++
		s.revise(e, w)
	}
	for c, f := range w.findings {
		if incomplete && (c.Condition == ServiceDown || c.Condition == ServiceShrunk || c.Condition == ServiceFlapping) {
			continue // the missing instances may be registered on a node that cannot be reached
		}
		f.Since = cmp.Or(f.Since, s.pending[c], now)
		if firing[c] != nil || counts[c.Condition] >= maxFiring {
			continue
		}
		if s.pending[c] = f.Since; age(f.Since) < conditionOf(c.Condition).For {
			continue
		}
		s.ledger.edit(&entry{Alarm: Alarm{ID: rand.Text(), State: Firing, Finding: f, Fired: now}}, func(e *entry) {
			if c.Subject.Kind == ofService {
				e.Owner, e.Team = s.o.Owner(c.key())
			}
		})
		if counts[c.Condition]++; counts[c.Condition] == maxFiring {
			s.o.Log.Warn("firing alarm limit reached; new alarms are delayed until others end", "condition", c.Condition, "count", maxFiring)
		}
	}
}

// firingByCause returns the firing alarms. If both sides of a partition fired an alarm for the same
// cause, it merges the later alarm into the earlier one. The caller must hold s.mu.
func (s *Service) firing() map[Cause]*entry {
	all := map[Cause]*entry{}
	for _, e := range slices.Collect(maps.Values(s.ledger.active)) {
		if e.State != Firing {
			continue
		}
		if twin := all[e.Cause]; twin != nil {
			if twin.Fired < e.Fired || twin.Fired == e.Fired && twin.ID < e.ID {
				e, twin = twin, e
			}
			s.ledger.edit(e, func(e *entry) {
				for name, at := range twin.Told {
					e.Told[name] = max(e.Told[name], at)
				}
			})
			s.ledger.edit(twin, drop)
		}
		all[e.Cause] = e
	}
	return all
}

func drop(e *entry) { e.State, e.Ended, e.Told = Dropped, time.Now().UnixMilli(), nil }

// updateFiring updates or ends a firing alarm. The caller must hold s.mu.
func (s *Service) revise(e *entry, w *world) {
	since := cmp.Or(s.absent[e.Cause], time.Now().UnixMilli())
	delete(s.absent, e.Cause)
	if f, ok := w.findings[e.Cause]; ok {
		if f.Facts != e.Facts {
			s.ledger.edit(e, func(e *entry) { e.Facts = f.Facts })
		}
		return
	}
	switch state := s.outcome(e, w); {
	case e.Subject.Kind == ofDraft, e.Condition == RolloutStopped: // a user has decided, so there is no recovery to report
		s.ledger.edit(e, func(e *entry) { e.State, e.Ended, e.Told = Resolved, since, nil })
	case state == Dropped:
		s.ledger.edit(e, drop)
	case state == Firing:
	case age(since) < resolveAfter:
		s.absent[e.Cause] = since
	default:
		s.ledger.edit(e, func(e *entry) { e.State, e.Ended = Resolved, since })
	}
}

// stateWithoutFinding returns the next state of a firing alarm that has no current finding. A
// missing finding does not always mean recovery: the node may be unresponsive, or the service's
// state unknown.
func (s *Service) outcome(e *entry, w *world) string {
	if e.Subject.Kind == ofNode && e.Condition != NodeLagging && slices.Contains(w.silent, e.Subject.Name) {
		return Firing
	}
	if e.Subject.Kind != ofService || e.Condition == PlanHeld {
		return Resolved
	}
	switch state := s.o.SLA.Status(e.key()).State; {
	case state == sla.Gone, state == sla.Unknown && (age(e.Since) > unknownFor || s.deletedSinceFiring(e)) && !s.o.SLA.Settling():
		return Dropped
	case state == sla.Unknown, state == sla.Down:
		return Firing
	default:
		return Resolved
	}
}
