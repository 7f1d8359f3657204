package rollout

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/naming"
)

// Overrides are removed with their instances. A ramp or a swap therefore also records its result in
// the service's rollout, where it survives instance restarts.

// prepareRolloutUpdate records in a new plan how the plan will change the service's rollout. The
// current rollout may be nil. A swap is rejected if the current rollout is one that an operator
// started.
func (p *Plan) prepareRolloutUpdate(current *ServiceRollout) error {
	x := cmp.Or(current, &ServiceRollout{})
	if p.Kind == Swap {
		if x.hasCanary() && x.Plan == 0 {
			return service.Errorf(service.Conflict, "cannot switch instances while a rollout controls the traffic of this service; promote the rollout to 100%% instead, or end it first").Keyed("split_stands")
		}
		p.Found = current
	}
	// p.Keeps gets only the terms that are new, so that an undo removes no others.
	switch {
	case p.Kind == Ramp && x.Plan != 0: // the ramped instances join the winning side of an earlier swap
		p.Keeps = subtractSelector(p.Instances, x.Instances)
	case slices.ContainsFunc(p.Targets, func(t Target) bool { return t.Up && t.After.Enabled != nil }): // the plan enables an instance
		p.Keeps = subtractSelector(p.Instances, x.Enables)
	}
	return nil
}

// applyToRollout returns x as it should be after a step of p. Step 0 is the undo.
func (p Plan) applyToRollout(x ServiceRollout, step int) ServiceRollout {
	swaps := p.Kind == Swap && (!x.hasCanary() || x.Plan != 0) // never replace a rollout that an operator started
	switch {
	case step == 0 && swaps && x.Plan != 0 && x.Plan != p.ID:
		// Another swap created this rollout, so the undo leaves it alone.
	case step == 0 && swaps:
		return *cmp.Or(p.Found, &ServiceRollout{})
	case step == 0: // remove the terms that step 1 added
		x.Enables = subtractSelector(x.Enables, p.Keeps)
		if x.Plan != 0 {
			x.Instances = subtractSelector(x.Instances, p.Keeps)
		}
	case swaps && (step > p.Steps || (step == p.Steps && !p.hasTarget(false))): // the last step of a swap
		return ServiceRollout{Instances: joinSelectors(p.Instances), Share: fullShare, Plan: p.ID, Baseline: p.Baseline}
	case step > 1: // the rollout stays as it is; the remaining cases apply to step 1
	case swaps: // drop an earlier swap's percentages, so that this swap's weights take effect
		return ServiceRollout{Enables: joinSelectors(x.Enables, x.Instances, p.Keeps)}
	case x.Plan != 0: // an earlier swap created the rollout
		x.Instances = joinSelectors(x.Instances, p.Keeps)
	default:
		x.Enables = joinSelectors(x.Enables, p.Keeps)
	}
	return x
}

// changesRollout reports whether the steps of p are also recorded in the rollout.
func (p Plan) changesRollout() bool { return p.Kind == Swap || p.Keeps != "" }

// rolloutAfter returns the rollout record after a step of p. It returns old if the step does not
// change the record, and nil if there is no record afterward.
func (p Plan) rolloutAfter(old *ServiceRollout, step int) *ServiceRollout {
	previous := *cmp.Or(old, &ServiceRollout{})
	switch next := p.applyToRollout(previous, step); {
	case !p.changesRollout() || reflect.DeepEqual(next, previous):
		return old
	case next.Instances == "" && next.Enables == "":
		return nil
	default:
		return &next
	}
}

// writeRollout stores the rollout for a step. It must run after the overrides are written, so that the
// service is never left without an instance.
func (s *Service) writeRollout(ctx context.Context, k naming.Key, p *Plan, step int, author string) error {
	if !p.changesRollout() {
		return nil
	}
	_, err := s.rollouts.Change(ctx, records.Ref{Key: k.Record(), Author: author}, func(old records.Record[ServiceRollout]) (*ServiceRollout, error) {
		return p.rolloutAfter(old.Value, step), nil
	})
	return err
}
