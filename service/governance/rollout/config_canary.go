package rollout

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	// noCanaryTarget is the target of a rollout that selects no client, because a blank target would
	// publish to all clients. Every release reads it as a host name, and RFC 2606 reserves its domain.
	// It is stored, and the console recognizes it, so it must not change.
	noCanaryTarget = "no-canary.invalid"
	// maxOmittedProbes limits the candidates of a service among the instances that the guard has no room for.
	maxOmittedProbes = 5
)

// ResolveTarget replaces the counts in the target list of a rollout by addresses. For an automatic
// rollout, it adds a canary that the guard can observe from each listening service that has none. If a
// service has no such instance, it adds no client, and [Configs.Publish] then pauses the rollout.
func (c *Configs) ResolveTarget(ctx context.Context, k config.Key, target string, r GuardRequest) (string, error) {
	given := clientTerms(target)
	if r.Seconds == 0 {
		if len(given) > 0 && len(given) < len(targetTerms(target)) {
			target = strings.Join(given, ",")
		}
		return c.o.Listeners.ResolveTarget(ctx, k, target)
	}
	given = slices.DeleteFunc(given, func(term string) bool { return term == autoTerm })
	target, err := c.o.Listeners.ResolveTarget(ctx, k, strings.Join(given, ","))
	if err != nil {
		return "", err
	}
	terms := targetTerms(target)
	o := &observation{Configs: c, key: k, selects: c.trial(k, target), since: time.Now().UnixMilli()}
	o.listed = c.o.Listeners.Candidates(ctx, k, 1, terms)
	o.run(ctx).probeCandidates(ctx, r)
	if o.unobservableCause(false).Reason != "" {
		return cmp.Or(strings.Join(terms, ","), noCanaryTarget), nil
	}
	terms = append(terms, o.pickCanaries()...)
	switch {
	case len(terms) > 0:
		return strings.Join(terms, ","), nil
	case slices.ContainsFunc(o.clients, func(x *client) bool { return x.listeners == 1 }): // it has no instance
		return noCanaryTarget, nil
	case slices.ContainsFunc(o.clients, func(x *client) bool { return x.listeners > 0 }):
		return "", service.Errorf(service.BadParam, "cannot pick a canary, because the clients share the address %s; if that is a proxy, make it set X-Forwarded-For", o.clients[0].IP).
			Because("target_shared_address", "target", o.clients[0].IP)
	}
	return "", service.Errorf(service.BadParam, "cannot pick a canary, because no client listens to this config; start a client first, or publish without a rollout").
		Because("target_no_canary")
}

// clientTerms returns the terms of a target list that can select a client.
func clientTerms(target string) []string {
	return slices.DeleteFunc(targetTerms(target), func(term string) bool { return term == noCanaryTarget })
}

// selectsNoClient reports whether the only rollout of the config is waiting for its first canary.
func (o *observation) selectsNoClient() bool {
	grays := o.o.Configs.Cache().Get(o.key).Grays()
	return len(grays) == 1 && grays[0].Name == persistence.BetaName && slices.Equal(grays[0].IPs, []string{noCanaryTarget})
}

// probeCandidates requests the health path of the guard that r sets, if a service needs a canary.
func (o *observation) probeCandidates(ctx context.Context, r GuardRequest) {
	active := cmp.Or(o.activeGuard(o.key), &configGuard{})
	settings := r.applyTo(active.guardSettings)
	if settings.validate() != nil || len(o.uncovered()) == 0 { // Publish rejects invalid settings
		return
	}
	mayWrite := writableBy(o.o.Auth.Viewer(r.pathAuthor(active, r.User)))
	o.probeMembers(ctx, settings, mayWrite)
	o.probeOmitted(ctx, settings, mayWrite)
	// An approver may have the permission that the author lacks. Without an approval, Publish denies the request.
	for _, ms := range []members{o.members, o.omitted} {
		for i := range ms {
			if m := &ms[i]; !mayWrite(m.Service) {
				m.Unchecked, m.PathError = false, ""
			}
		}
	}
	o.update()
}

// probeMembers requests the health path of all members. It repeats the requests after a timeout,
// because Spring initializes its servlet on the first request.
func (o *observation) probeMembers(ctx context.Context, g guardSettings, mayWrite func(naming.Key) bool) {
	o.s.probe(ctx, o.members, g, mayWrite, true)
	if slices.ContainsFunc(o.members, func(m member) bool { return m.PathError == pathTimedOut }) {
		o.s.probe(ctx, o.members, g, mayWrite, true)
	}
}

// probeOmitted requests the health path of a few omitted instances in each service that has no canary.
// It marks the other omitted instances as unchecked.
func (o *observation) probeOmitted(ctx context.Context, g guardSettings, mayWrite func(naming.Key) bool) {
	if g.HealthPath == "" {
		return
	}
	var sample, others members
	uncovered, counts := o.uncovered(), map[naming.Key]int{}
	for i := range o.omitted {
		m := o.omitted[i]
		if m.Listens && uncovered[m.Service] != nil && counts[m.Service] < maxOmittedProbes {
			counts[m.Service]++
			sample = append(sample, m)
		} else {
			m.Unchecked = true
			others = append(others, m)
		}
	}
	o.s.probe(ctx, sample, g, mayWrite, true)
	o.omitted = slices.Concat(sample, others)
}

// hasUnusablePath reports whether the health path of m could not show the effect of a change. Status 503
// comes from a working endpoint, and the change may be what fixes it.
func (m *member) hasUnusablePath() bool { return m.PathError != "" && m.PathError != pathUnavailable }

// unobservable returns a function that reports whether an instance must not become a canary. A rollout
// selects addresses, so one instance with an unusable health path excludes all instances at its address.
func (o *observation) unobservable() func(member) bool {
	excluded := map[string]bool{}
	for _, ms := range []members{o.members, o.omitted} {
		for i := range ms {
			if m := &ms[i]; m.Listens && m.Left == 0 && !m.Idle && m.hasUnusablePath() {
				excluded[m.IP] = true
			}
		}
	}
	return func(m member) bool { return m.Unchecked || excluded[m.IP] }
}

// unobservableCause returns a cause if a service has neither a canary nor an instance that can become
// one. With awaitStartup, it ignores a service while one of its instances is starting.
func (o *observation) unobservableCause(awaitStartup bool) cause {
	var addresses []string
	unobservable := o.unobservable()
	for _, ms := range o.uncovered() {
		if slices.ContainsFunc(ms, func(m member) bool { return !unobservable(m) || (awaitStartup && m.state() == healthStarting) }) {
			continue
		}
		for i := range ms {
			addresses = append(addresses, ms[i].IP)
		}
	}
	if len(addresses) == 0 {
		return cause{}
	}
	return because(reasonPath, addresses...)
}

// initialPause returns why an automatic rollout to target must start paused, if it must.
func (o *observation) initialPause(target string) cause {
	unobservable, unmatched := o.unobservableCause(false), o.unmatchedListeners(false)
	if unobservable.Reason == "" && target == noCanaryTarget && len(unmatched) > 0 && len(o.pickCanaries()) == 0 {
		return because(reasonNoInstance, unmatched...)
	}
	return unobservable
}

// pickCanaries returns an address that the guard can observe for each service that has no canary. It
// prefers a healthy instance, and then the address with the fewest instances. It waits for a canary that
// has just left, because a user may be restarting it.
func (o *observation) pickCanaries() (picked []string) {
	uncovered, unobservable := o.uncovered(), o.unobservable()
	for i := range o.members {
		if m := &o.members[i]; m.Canary && !m.Replaced && time.Now().UnixMilli()-m.Left < deploymentWindow {
			delete(uncovered, m.Service)
		}
	}
	byRisk := compareCandidates(slices.Concat(o.members, o.omitted))
	bySize := func(a, b members) int { return cmp.Or(len(a)-len(b), cmp.Compare(a[0].IP, b[0].IP)) }
	for _, ms := range slices.SortedFunc(maps.Values(uncovered), bySize) {
		if slices.ContainsFunc(ms, func(m member) bool { return slices.Contains(picked, m.IP) }) {
			continue
		}
		ms = slices.DeleteFunc(ms, func(m member) bool { return unobservable(m) || o.isProxy(&m) || config.CheckBetaIPs(m.IP) != nil })
		if len(ms) > 0 {
			picked = append(picked, slices.MinFunc(ms, byRisk).IP)
		}
	}
	return picked
}

// compareCandidates returns a function that orders the better canary first.
func compareCandidates(all members) func(a, b member) int {
	instances := map[string]int{}
	for i := range all {
		if m := &all[i]; m.Listens && m.Left == 0 {
			instances[m.IP]++
		}
	}
	rank := func(m *member) int {
		if m.state() == healthGood {
			return instances[m.IP]
		}
		return len(all) + instances[m.IP]
	}
	return func(a, b member) int { return rank(&a) - rank(&b) }
}

// isProxy reports whether the HTTP listeners at m's address appear to include instances at other addresses.
func (o *observation) isProxy(m *member) bool {
	c := o.clientOf(m)
	if !c.polls || c.listeners < 2 {
		return false
	}
	local, unseen := 0, false
	for _, in := range o.s.o.Naming.View(m.Service).Instances {
		unseen = unseen || o.byName[[2]string{in.IP, m.App}] == nil
		if in.IP == m.IP {
			local++
		}
	}
	return unseen && c.listeners > local
}

// explainPath adds the error of the health path and its remedy to a cause, if the viewer may see them.
func (o *observation) explainPath(c cause, g guardSettings, viewer auth.Viewer) cause {
	if c.Reason != reasonPath {
		return c
	}
	addresses := strings.Split(c.Addresses, ", ")
	for i := range o.members {
		m := &o.members[i]
		if m.Left == 0 && m.hasUnusablePath() && slices.Contains(addresses, m.IP) && viewer.Sees(m.Service.Resource()) {
			c.Message = "the guard cannot observe " + c.Addresses + " through the health path " + g.endpoint() + " (" + m.PathError + "); " + o.s.pathRemedy(m, g)
			break
		}
	}
	return c
}
