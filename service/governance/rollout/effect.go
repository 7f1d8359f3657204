package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// The values of service.Effect.Action that this package uses.
const (
	actionUpdate        = "update" // used for plans
	actionStart         = "rollout-start"
	actionUpdateRollout = "rollout-update"
	actionPause         = "rollout-pause"
	actionPromote       = "rollout-promote"
	actionAbort         = "rollout-abort"
	actionEnd           = "rollout-end"
)

// trafficChange holds the state of a service now, and after a write has taken full effect. All
// previews derive from it.
type trafficChange struct {
	old, next     *ServiceRollout // the rollout records before and after the write; nil if there is no record
	before, after *naming.View
}

// rolloutChange returns the result of replacing old with next. It treats a gradual increase as having
// reached its target.
func (s *Service) rolloutChange(k naming.Key, old, next *ServiceRollout) trafficChange {
	before := s.o.Naming.View(k)
	if next != nil && next.Rise != nil {
		risen := *next
		risen.Share, risen.Rise = next.Rise.Target, nil
		next = &risen
	}
	return trafficChange{old, next, before, s.o.Naming.ViewWith(k, next.compile())}
}

// planChange returns the result of running the given steps of p in order. Step 0 undoes the plan.
func (s *Service) planChange(k naming.Key, p Plan, steps ...int) trafficChange {
	c, targets := trafficChange{old: s.rollouts.Read(k.Record()).Value, before: s.o.Naming.View(k)}, p.activeTargets()
	c.next = c.old
	for _, step := range steps {
		c.next = p.rolloutAfter(c.next, step)
	}
	c.after = s.o.Naming.ViewWithOverlays(k, c.next.compile(), func(at naming.At, o *naming.Overlay) {
		if t := targets[at]; t != nil && p.ownsOverride(t, o) {
			last := t.overrideAfterStep(steps[len(steps)-1], p.Steps)
			o.Weight, o.Enabled = last.Weight, last.Enabled
		}
	})
	return c
}

func (c trafficChange) warnings() []service.Warning {
	return append(nonNilWarnings(c.rolledBackWarning()), c.next.warnings(c.after)...)
}

// removesInstance reports whether an instance that gets traffic now would get none.
func (c trafficChange) removesInstance() bool {
	serving := map[naming.At]bool{}
	for _, in := range c.after.Served().Instances {
		serving[addressOf(in)] = in.Serving()
	}
	return slices.ContainsFunc(c.before.Served().Instances, func(in *naming.Instance) bool { return in.Serving() && !serving[addressOf(in)] })
}

// traffic returns the percentages of the traffic that go to the instances that selector matches and
// to all others, before and after the change.
func (c trafficChange) traffic(selector string, canary bool) []service.TrafficChange {
	selected := selectorMatcher(selector)
	shares := func(v *naming.View) (own, others float64) {
		for i, share := range sharesOf(v.Served().Instances) {
			if selected(v.Instances[i]) {
				own += share
			} else {
				others += share
			}
		}
		return roundShare(own), roundShare(others)
	}
	own, others := service.TrafficChange{Name: selector, Canary: canary}, service.TrafficChange{Name: "others"}
	own.Before, others.Before = shares(c.before)
	own.After, others.After = shares(c.after)
	return []service.TrafficChange{own, others}
}

// baseEffect returns the parts of an effect that rollouts and plans have in common: the subject, the
// action, the subscriber count and the traffic warnings.
func (s *Service) baseEffect(c trafficChange, action string, callers Callers) service.Effect {
	k, subscribers := c.before.Key, 0
	for _, g := range callers.Groups {
		subscribers += g.Count
	}
	return service.Effect{
		Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service,
		Action:   action,
		Clients:  &service.AffectedClients{Affected: subscribers, Total: subscribers, Incomplete: s.isIncomplete(callers)},
		Warnings: append(c.before.LossWarnings(c.after), c.warnings()...),
	}
}

// immediateEffect returns the effect of a write that has no grace period, with its subject,
// subscriber count and traffic warnings. If the write takes an instance out of traffic, the effect
// also warns about callers that may cache the instance.
func (s *Service) immediateEffect(c trafficChange, action string, callers Callers) service.Effect {
	e := s.baseEffect(c, action, callers)
	if c.removesInstance() {
		e.Warnings = append(e.Warnings, nonNilWarnings(s.callerCacheWarning(callers))...)
	}
	return e
}

// PreviewRecord returns the effect of replacing the rollout record of a service by canary, which is
// JSON. An empty value or null removes the record.
func (s *Service) PreviewRecord(ctx context.Context, key naming.Key, canary json.RawMessage) (service.Effect, error) {
	next, err := parseRecord(canary)
	if err != nil {
		return service.Effect{}, err
	}
	return s.rolloutEffect(ctx, key, s.rollouts.Read(key.Record()).Value, next, nil), nil
}

// parseRecord decodes and validates a rollout record. It returns nil for an empty value or null.
func parseRecord(value json.RawMessage) (x *ServiceRollout, _ error) {
	if len(value) > 0 {
		if err := json.Unmarshal(value, &x); err != nil {
			return nil, service.Wrap(service.BadParam, err, "value is not a valid rollout record; read an existing record to see the expected format")
		}
	}
	if x == nil {
		return x, nil
	}
	return x, x.validate()
}

func (s *Service) rolloutEffect(ctx context.Context, k naming.Key, old, next *ServiceRollout, author *string) service.Effect {
	c := s.rolloutChange(k, old, next)
	before, updated := cmp.Or(old, &ServiceRollout{}), cmp.Or(next, &ServiceRollout{})
	e := s.immediateEffect(c, rolloutAction(before, updated), s.queryCallers(ctx, k))
	if selector := cmp.Or(updated.Instances, before.Instances, updated.Enables, before.Enables); selector != "" {
		e.Traffic = c.traffic(selector, before.hasCanary() || updated.hasCanary())
	}
	e.Attributes = changedAttributes([]service.AttributeChange{
		{Name: "instances", Before: before.Instances, After: updated.Instances},
		{Name: "others", Before: before.Others, After: updated.Others},
		{Name: "share", Before: before.targetText(), After: updated.targetText()},
		{Name: "seconds", Before: before.remainingText(), After: updated.remainingText()},
		{Name: "guard", Before: before.Guard, After: updated.Guard},
		{Name: "healthPath", Before: before.guard().endpoint(), After: updated.guard().endpoint()},
	})
	if updated.hasCanary() && updated.targetShare() > 0 && e.Action != actionPause {
		ms := s.observeRollout(ctx, c.after, updated, author, nil, lastDecisionTime(s.rollouts.Read(k.Record())), true)
		s.describePath(&e, ms, updated.guard())
		if e.Action != actionStart {
			e.Warnings = append(e.Warnings, nonNilWarnings(ms.failureWarning())...)
		}
	}
	return e
}

func rolloutAction(old, next *ServiceRollout) string {
	switch {
	case !next.hasCanary():
		return actionEnd
	case next.Instances != old.Instances:
		return actionStart
	case next.targetShare() == 0 && old.targetShare() > 0:
		return actionAbort
	case next.targetShare() == fullShare && old.Share < fullShare:
		return actionPromote
	case old.Rise != nil && next.Rise == nil && next.Share == old.Share:
		return actionPause
	default:
		return actionUpdateRollout
	}
}

// targetShare returns the canary's percentage after any gradual increase.
func (x *ServiceRollout) targetShare() float64 {
	if x.Rise != nil {
		return x.Rise.Target
	}
	return x.Share
}

func (x *ServiceRollout) targetText() string {
	if !x.hasCanary() {
		return ""
	}
	return formatShare(x.targetShare())
}

// remainingText returns the seconds that a gradual increase still needs, or "" if no increase is in
// progress.
func (x *ServiceRollout) remainingText() string {
	if x.Rise == nil {
		return ""
	}
	return strconv.Itoa(int(math.Round((x.Rise.Target - x.Share) / x.Rise.Step * x.Rise.Every)))
}

func changedAttributes(all []service.AttributeChange) []service.AttributeChange {
	return slices.DeleteFunc(all, func(a service.AttributeChange) bool { return a.Before == a.After })
}

// effectOfPlanStart returns the preview of running p to completion.
func (s *Service) effectOfPlanStart(k naming.Key, p Plan, callers Callers) service.Effect {
	last, grace := p.Steps, ""
	if p.hasTarget(false) {
		last, grace = p.Steps+1, strconv.Itoa(p.Grace)
	}
	c := s.planChange(k, p, 1, last) // the steps in between do not change the rollout
	e := s.baseEffect(c, actionUpdate, callers)
	e.Traffic, e.Warnings = c.traffic(p.Instances, p.hasTarget(true)), append(e.Warnings, p.Warnings...)
	e.Attributes = changedAttributes([]service.AttributeChange{
		{Name: "plan", After: p.Kind},
		{Name: "instances", After: p.Instances},
		{Name: "seconds", After: strconv.Itoa(p.Seconds)},
		{Name: "grace", After: grace},
	})
	return e
}

// effectOfPlanUndo returns the preview of undoing p.
func (s *Service) effectOfPlanUndo(k naming.Key, p Plan, action string, callers Callers) service.Effect {
	c := s.planChange(k, p, 0)
	e := s.immediateEffect(c, action, callers)
	e.Traffic = c.traffic(p.Instances, p.hasTarget(true))
	e.Attributes = []service.AttributeChange{{Name: "plan", Before: p.Kind}, {Name: "instances", Before: p.Instances}}
	return e
}
