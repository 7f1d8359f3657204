package preview

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

// addRolloutWarnings warns if a change sends the content of a failed rollout to more clients, whether by
// a promotion, a new target or an ordinary publish.
func (s *Service) addRolloutWarnings(ctx context.Context, actor changerequest.Actor, p *service.Preview, all []*configChange) {
	if s.o.RolloutWarnings == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listenersTimeout)
	defer cancel()
	for _, c := range all {
		for _, g := range c.itemBefore.Grays() {
			spreads := slices.ContainsFunc(c.changes, func(x *changerequest.Change) bool { return x.After.Digest() == g.MD5 })
			if e := c.firstEffect(p); spreads && e != nil && ctx.Err() == nil {
				e.Warnings = append(s.o.RolloutWarnings(ctx, c.key, g.Name, actor.Viewer), e.Warnings...)
			}
		}
	}
}

// firstEffect returns the first effect of p on the config, or nil.
func (c *configChange) firstEffect(p *service.Preview) *service.Effect {
	for i := range p.Effects {
		if e := &p.Effects[i]; e.Name == c.key.DataID && e.Group == c.key.Group && e.Namespace == service.NamespaceID(c.key.Tenant) {
			return e
		}
	}
	return nil
}

// addProposedGuards adds to the preview of an open change request whether its guards would work.
func (s *Service) addProposedGuards(ctx context.Context, actor changerequest.Actor, p *service.Preview, d *changerequest.Submitted) {
	if s.o.GuardEffect == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listenersTimeout)
	defer cancel()
	for _, x := range d.Extras {
		if e := s.o.GuardEffect(ctx, x, actor.Viewer, d.MayApprove); e != nil {
			mergeGuardEffects(p, []service.Effect{*e})
		}
	}
}

// mergeGuardEffects adds each effect that describes the guard of a rollout to the rollout's own effect in p,
// and removes the rollout's warnings that the guard's effect supersedes. It returns the effects that have no
// counterpart in p.
func mergeGuardEffects(p *service.Preview, effects []service.Effect) []service.Effect {
	return slices.DeleteFunc(effects, func(guard service.Effect) bool {
		i := slices.IndexFunc(p.Effects, func(e service.Effect) bool { return e.Subject == guard.Subject && e.Part == guard.Part })
		if i < 0 {
			return false
		}
		e := &p.Effects[i]
		// A new path, or a new attempt, supersedes what the running guard has observed.
		if slices.ContainsFunc(guard.Attributes, func(a service.AttributeChange) bool { return a.Name == "healthPath" || a.Name == "healthPathResponds" }) {
			e.Warnings = slices.DeleteFunc(e.Warnings, func(w service.Warning) bool { return w.Key == "health_path_failing" })
		}
		// These two warnings report the same problem.
		if slices.ContainsFunc(guard.Warnings, func(w service.Warning) bool { return w.Key == "rollout_outdated" }) {
			e.Warnings = slices.DeleteFunc(e.Warnings, func(w service.Warning) bool { return w.Key == "rollout_lacks_change" })
		}
		// The guard's warning explains why the rollout has no clients and is untried.
		if slices.ContainsFunc(guard.Warnings, func(w service.Warning) bool { return w.Key == "rollout_unobservable" }) {
			e.Warnings = slices.DeleteFunc(e.Warnings, func(w service.Warning) bool { return w.Key == "rollout_no_clients" || w.Key == "rollout_untried" })
		}
		// A rollout with stages is automatic, so its canaries will try the new version.
		if slices.ContainsFunc(guard.Attributes, func(a service.AttributeChange) bool { return a.Name == "stages" }) {
			e.Warnings = slices.DeleteFunc(e.Warnings, func(w service.Warning) bool { return w.Key == "rollout_untried" })
		}
		e.Attributes = append(e.Attributes, guard.Attributes...)
		e.Warnings = append(e.Warnings, guard.Warnings...)
		return true
	})
}

// guardsRequireApproval reports whether an effect that changes only the guard of a config rollout, as a
// resume does, requires approval.
func (s *Service) guardsRequireApproval(actor changerequest.Actor, effects []service.Effect) bool {
	return slices.ContainsFunc(effects, func(e service.Effect) bool {
		k := config.Key{Tenant: config.Namespace(e.Namespace), Group: e.Group, DataID: e.Name}
		return e.Kind == "config" && e.Part == persistence.BetaName && (actor.Viewer.Rights(config.Resource(k)) == auth.ReadPropose || s.o.Gate.Admit(k) != nil)
	})
}
