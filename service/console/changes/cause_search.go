package changes

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/internal/dubbo"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	causeWindow  = 30 * 60 * 1000 // how long before a problem a change can be its cause, in milliseconds
	maxCauseRows = 2000           // limit on the config history rows of one period
	maxSuspects  = 10             // per problem; a reader gets the newest suspects that are visible
)

// recentChange is a change that a search considers. Its functions read the storage or other nodes at
// most once, however many problems the change is related to.
type recentChange struct {
	suspect

	isRemedy func() bool
	affects  func(subject service.Subject, addresses []string) bool
}

// search returns the suspects of each onset. If the config history cannot be read, it considers
// only the other changes.
func (f *causeFinder) search(ctx context.Context, onsets []onset) map[onset][]suspect {
	byPeriod, found := map[int64][]onset{}, map[onset][]suspect{}
	for _, o := range onsets { // problems that began close together share one scan of the history
		period := o.time() / causeWindow
		byPeriod[period] = append(byPeriod[period], o)
	}
	var providers map[service.Subject]usage.Providers
	for _, group := range byPeriod {
		slices.SortFunc(group, func(a, b onset) int { return cmp.Compare(a.time(), b.time()) })
		changes := f.s.changesBetween(ctx, group[0].time()-causeWindow, group[len(group)-1].time()+timeRounding)
		if providers == nil && len(changes) > 0 {
			providers = f.providersOf(ctx, onsets)
		}
		for _, o := range group {
			found[o] = f.s.suspectsOf(o, new(providers[o.subject]), changes)
		}
	}
	return found
}

func (f *causeFinder) providersOf(ctx context.Context, onsets []onset) map[service.Subject]usage.Providers {
	var keys []naming.Key
	for _, o := range onsets {
		if o.subject.Kind == kindService {
			keys = append(keys, usage.Party(o.subject).Key())
		}
	}
	all := map[service.Subject]usage.Providers{}
	for _, p := range f.usage.ProvidersOf(ctx, keys) {
		all[service.Subject(usage.OfService(p.Service))] = p
	}
	return all
}

// suspectsOf selects the changes that precede an onset and are related to its subject.
func (s *Service) suspectsOf(o onset, p *usage.Providers, changes []recentChange) (related []suspect) {
	since := o.time()
	createdBeforeStart := map[Subject]bool{}
	for _, x := range changes {
		target := affectedBy(x.event)
		switch {
		case x.event.At >= since+timeRounding || x.event.At < since-causeWindow: // the start of an outage is rounded down
			continue
		case target == o.subject:
			x.relation = target.Kind
		case !p.Uses[usage.Party(target)] || s.targetsOtherAddresses(x.event, p.Addresses):
			continue
		case target.Kind == kindConfig:
			x.relation = "listened"
		default:
			x.relation = "dependency"
		}
		// A creation that precedes the start of the service is not a suspect. Neither are the older changes to
		// the same subject, which belong to a predecessor that was deleted.
		if createdBeforeStart[x.event.Subject] || s.isCreatedBeforeStart(x.event, o) {
			createdBeforeStart[x.event.Subject] = true
			continue
		}
		// A remedy at about the time of the onset may be a reaction to the problem, so it is skipped.
		mayFollowOnset := x.event.At >= since-timeRounding // outages are sampled once per second
		if (mayFollowOnset && x.isRemedy()) || !x.affects(o.subject, p.Addresses) {
			continue
		}
		x.inferred, x.remedy = target != o.subject && !p.Certain[usage.Party(target)], x.isRemedy()
		related = append(related, x.suspect)
		if len(related) == maxSuspects {
			break
		}
	}
	return related
}

// effectTest returns a function that reports whether e can have affected a related config, or a
// related service with instances at the given addresses.
func (s *Service) effectTest(ctx context.Context, e *Event) func(service.Subject, []string) bool {
	if e.Subject.Kind == kindIntentions { // they restrict the callers of a service, not its instances
		denied := sync.OnceValue(func() func(string, []string) bool {
			return s.o.Intentions.NewlyDenied(ctx, e.Subject.serviceKey(), e.Before, e.After)
		})
		return func(x service.Subject, addresses []string) bool {
			return x != affectedBy(e) && denied()(x.Name, addresses)
		}
	}
	changedNoValue := sync.OnceValue(func() bool {
		nid, err := strconv.ParseInt(e.Release, 10, 64)
		return err == nil && s.o.Config.ChangedNoValue(ctx, nid)
	})
	return func(x service.Subject, _ []string) bool {
		if x.Kind == kindConfig { // even a new comment makes clients outdated
			return !s.changedNothing(ctx, e)
		}
		return !changedNoValue()
	}
}

// isCreation reports whether e created a config, a service or an instance, so that its undo is a
// deletion. The start of a config rollout changes an existing config.
func isCreation(e *Event) bool {
	x := &e.Subject
	return e.Action == actionCreate && ((x.Kind == kindConfig && x.Part == "") || x.Kind == kindService || x.Kind == kindInstance)
}

// isCreatedBeforeStart reports whether e is a creation that happened before the service of an onset last
// started, so that the service has already run with its result. If this node does not know when the service
// started, every creation counts.
func (s *Service) isCreatedBeforeStart(e *Event, o onset) bool {
	return isCreation(e) && o.subject.Kind == kindService &&
		(s.o.SLA == nil || !s.o.SLA.RanBetween(usage.Party(o.subject).Key(), e.At-timeRounding, o.time()))
}

// affectedBy returns the config or service whose clients an event can affect, or the zero Subject.
// Catalog entries, objectives and descriptions affect no client.
func affectedBy(e *Event) service.Subject {
	x := e.Subject.Subject
	switch x.Kind {
	case kindConfig:
		return x
	case kindService, kindCluster, kindInstance, kindHealth, "split", "plans", kindIntentions:
		x.Kind = kindService
		return x
	}
	return service.Subject{}
}

// targetsOtherAddresses reports whether e published the current version of a canary that is
// limited to IP addresses other than the given ones.
func (s *Service) targetsOtherAddresses(e *Event, addresses []string) bool {
	if e.Subject.Kind != kindConfig || len(addresses) == 0 {
		return false
	}
	mayMatch := func(target string) bool {
		_, err := netip.ParseAddr(target)
		return err != nil || slices.ContainsFunc(addresses, func(ip string) bool { return service.SameIP(ip, target) })
	}
	return slices.ContainsFunc(s.o.Config.Cache().Get(e.Subject.configKey()).Grays(), func(g config.GrayCopy) bool {
		return g.Name == e.Subject.Part && g.Modified <= e.At+timeRounding && len(g.IPs) > 0 && !slices.ContainsFunc(g.IPs, mayMatch)
	})
}

// changesBetween returns the events of a period that can affect clients, with their operations,
// newest first.
func (s *Service) changesBetween(ctx context.Context, from, to int64) (changes []recentChange) {
	events := s.log.find(func(e *Event) bool { return e.At >= from && e.At <= to && e.Action != actionCall })
	slices.SortFunc(events, func(a, b *Event) int { return newestFirst(b, a) })
	for i, e := range events {
		if e.TimedStep { // a step sends no change notification, but it can cause a problem
			events[i] = new(*e)
			events[i].TimedStep = false
		}
	}
	var rows []*Event
	_, err := s.o.Config.FindReleases(ctx, config.HistoryFilter{From: time.UnixMilli(from), To: time.UnixMilli(to)}, maxCauseRows, func(h *config.HistoryRow) bool {
		if dubbo.IsMetadata(h.Group, h.DataID) {
			return false
		}
		e := eventOf(new(config.ReleaseOf(h)), strings.TrimSpace(h.Op))
		e.Undoable = config.Revertible(h)
		rows = append(rows, e)
		return true
	})
	if err != nil {
		s.o.Log.Debug("failed to search the config history for possible causes", "error", err)
	}
	slices.Reverse(rows)
	var all []suspect
	for _, op := range slices.Backward(s.operationsOf(ctx, events, rows, func(e *Event) bool { return !e.Protective && affectedBy(e).Kind != "" })) {
		for _, e := range op.events {
			all = append(all, suspect{op: op, event: e})
		}
	}
	slices.SortStableFunc(all, func(a, b suspect) int { return cmp.Compare(b.event.At, a.event.At) })
	for i, x := range all {
		isRemedy := sync.OnceValue(func() bool { return s.isRemedy(ctx, x, all[i+1:]) })
		changes = append(changes, recentChange{x, isRemedy, s.effectTest(ctx, x.event)})
	}
	return changes
}
