package rollout

import (
	"context"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

const untriedMessage = "no client has tried the new version yet"

// Warnings returns the warnings about sending the content of a rollout to more clients.
func (c *Configs) Warnings(ctx context.Context, k config.Key, name string, viewer auth.Viewer) []service.Warning {
	stale := c.activeGuard(k) != nil && !c.catchUp(ctx, k)
	o := c.current(ctx, k, name)
	o.stale = stale
	if o.selectsNoClient() {
		return nonNilWarnings(c.outdatedWarning(ctx, k, name), &service.Warning{Key: "rollout_untried", Message: untriedMessage})
	}
	var path, doubt *service.Warning
	if g := c.activeGuard(k); g != nil {
		path = c.s.ignoredPathWarning(o.members, g.guardSettings, viewer)
	}
	noCanaryListens := !slices.ContainsFunc(o.clients, func(x *client) bool { return x.canary && x.listeners > 0 })
	// o.tracking means that the rollout has a guard. Without a guard, only two doubts cause a warning, and only
	// if the clients have instances: a client that does not register, and the lack of a listening canary.
	switch v := o.verdict(); {
	case v.Verdict != verdictUnknown, v.Reason == reasonPath && path != nil:
		// The health is not in doubt, or the path warning already explains the doubt.
	case o.tracking && v.Reason != reasonNoCanary, v.Reason == reasonUnregistered && len(o.members) > 0:
		doubt = &service.Warning{
			Key: "health_unknown", Params: map[string]string{"reason": v.Reason, "addresses": v.Addresses},
			Message: "nothing shows that the new version works: " + v.Message,
		}
	case o.tracking, noCanaryListens && len(o.members) > 0:
		doubt = &service.Warning{Key: "canary_absent", Message: "no running client has the new version, so nothing shows that it works; check whether its clients have failed"}
	}
	return nonNilWarnings(o.members.failureWarning(), c.outdatedWarning(ctx, k, name), path, doubt, o.uncoveredWarning(viewer))
}

// outdatedWarning warns if a rollout lacks a change to the main version.
func (c *Configs) outdatedWarning(ctx context.Context, k config.Key, name string) *service.Warning {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if base, err := c.o.Configs.BaseOf(ctx, k, name); err != nil || !base.Outdated { // a promotion checks again
		return nil
	}
	return &service.Warning{Key: "rollout_lacks_change", Message: because(reasonOutdated).Message}
}

// uncoveredWarning names the services that share a config and have no canary.
func (o *observation) uncoveredWarning(viewer auth.Viewer) *service.Warning {
	var names []string
	for k, ms := range o.uncovered() {
		names = append(names, ms[0].IP)
		if viewer.Sees(k.Resource()) {
			names[len(names)-1] = k.Service
		}
	}
	if len(names) == 0 || len(slices.Concat(o.members, o.omitted).byService()) == 1 {
		return nil
	}
	return &service.Warning{
		Key: "services_without_canary", Params: map[string]string{"count": strconv.Itoa(len(names)), "services": formatNames(names)},
		Message: "these services also use the config, and have not tried the new version: " + formatNames(names) + "; select a canary in each of them first",
	}
}

// RolledBackWarnings warns if md5 identifies the content that a config's guard has last rolled back.
func (c *Configs) RolledBackWarnings(k config.Key, md5 string) []service.Warning {
	g := c.guards.Read(guardKey(k)).Value
	if g == nil || !g.Withdrawn || !g.wasRolledBack() || g.MD5 != md5 {
		return nil
	}
	return []service.Warning{{
		Key: "content_failed", Params: map[string]string{"addresses": g.Stopped.Addresses},
		Message: "the guard rolled back this content, because it failed on " + g.Stopped.Addresses + "; try it as a rollout again",
	}}
}

// startWarnings says what the guard that x sets will be unable to see or to do.
func (o *observation) startWarnings(ctx context.Context, x *guardChange) (all []service.Warning) {
	if x.Auto.Seconds > 0 && x.Auto.MD5 == o.o.Configs.MD5(o.key, persistence.BetaName) {
		if outdated, _ := o.isOutdated(ctx, new(configWatch)); outdated { // after an error, the leader still checks before each step
			all = append(all, service.Warning{Key: "rollout_outdated", Message: "the rollout will pause, because " + because(reasonOutdated).Message})
		}
	}
	if pause := o.initialPause(x.Target); x.Auto.Seconds > 0 && pause.Reason != "" {
		all = append(all, service.Warning{
			Key: "rollout_unobservable", Params: map[string]string{"addresses": pause.Addresses},
			Message: "the rollout will be paused and pick no canary, because the guard cannot observe the clients at " + pause.Addresses,
		})
	}
	selectedOnly := x.Auto.Seconds == 0 // an automatic rollout eventually selects every listener
	if addresses := o.unmatchedListeners(selectedOnly); len(addresses) > 0 {
		all = append(all, service.Warning{
			Key: "rollout_unguarded", Params: map[string]string{"count": strconv.Itoa(len(addresses)), "addresses": formatNames(addresses)},
			Message: "the clients at " + formatNames(addresses) + " are unguarded, because they cannot be matched to registered instances; " + addressRemedy,
		})
	}
	if x.Auto.Seconds > 0 && x.Settings.HealthPath == "" {
		all = append(all, service.Warning{Key: "no_health_path", Message: "without a health path, the guard sees only crashes; set one such as /actuator/health"})
	}
	return all
}
