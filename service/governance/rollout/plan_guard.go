package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service/naming"
)

// A plan whose instances have no traffic left cannot protect callers by pausing. If their
// replacements fail, the plan returns to step 0 and waits there. The decision is recorded before the
// overrides are restored, so that a new leader does not mistake them for an operator's changes.

// hasRemovedTraffic reports whether p is running and has reduced its draining instances to weight 0.
func (p Plan) hasRemovedTraffic() bool { return p.State == Confirming || p.State == Settling }

// mustRewind reports whether p has recorded the decision to return to step 0.
func (p Plan) mustRewind() bool { return p.hasRemovedTraffic() && p.Held == HeldLast }

// planGap returns the gap that p must avoid. Swaps and zone changes are meant to empty clusters, so
// they only protect the service as a whole.
func (s *Service) planGap(k naming.Key, p *Plan, plans []Plan) gap {
	if p.Force {
		return gap{}
	}
	v, draining := s.o.Naming.View(k), drainingInstances(plans)
	g := findGap(v, func(in *naming.Instance) bool { return draining[addressOf(in)] }, func() *naming.View { return s.planChange(k, *p, 0).after })
	for cluster := range g.Emptied {
		if !slices.ContainsFunc(p.Targets, func(t Target) bool { return t.Cluster == cluster && !t.Up && !t.Released }) {
			delete(g.Emptied, cluster) // another plan drains this cluster
		}
	}
	if p.Kind != Drain && !g.emptiesService() {
		return gap{}
	}
	return g
}

// needsAdvance reports whether a plan of k is due, or may have to restore its instances.
func (s *Service) needsAdvance(k naming.Key, plans []Plan) bool {
	return slices.ContainsFunc(plans, func(p Plan) bool {
		return p.isDue() || p.waitsTooLong() || (p.hasRemovedTraffic() && len(s.planGap(k, &p, plans).Emptied) > 0)
	})
}

// causesOutage reports whether p leaves callers without a serving instance. If a node does not
// respond, the previous result applies.
func (s *Service) causesOutage(ctx context.Context, k naming.Key, p *Plan, plans []Plan) bool {
	impact := s.queryImpact(ctx, s.planGap(k, p, plans))[k]
	return impact == impactOutage || (impact == impactUnknown && p.Held == HeldLast)
}

// scheduleRewind makes the next transition return p to step 0. It releases the instances that an
// operator has changed, because step 0 cannot detect a change back to the original weight.
func (s *Service) scheduleRewind(k naming.Key, p *Plan) {
	p.Held, p.Targets = HeldLast, slices.Clone(p.Targets)
	for i := range p.Targets {
		t := &p.Targets[i]
		if d, ok := s.o.Naming.DetailOf(k, t.address()); ok && !t.Up {
			t.Released = !p.ownsOverride(t, cmp.Or(d.Set, &naming.Overlay{}))
		}
	}
}

// rewind restores the instances of p, and makes p start over once that is safe.
func (s *Service) rewind(ctx context.Context, k naming.Key, p *Plan) error {
	err := s.applyStep(ctx, k, p, 0, p.Author)
	p.State, p.Step, p.Shifted, p.Due, p.Delivery = Shifting, 0, 0, unixMilliAfter(0), Delivery{}
	return err
}
