package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
)

// Call is a dependency on a service that is deprecated or retired.
type Call struct {
	usage.Edge

	Lifecycle string `json:"lifecycle" enum:"deprecated,live,planned,retired"`
	Sunset    string `json:"sunset,omitempty"`
	Successor string `json:"successor,omitempty"`
}

// DeprecatedCalls returns the edges that lead to a deprecated or retired service.
func (s *Service) DeprecatedCalls(edges []usage.Edge) []Call {
	calls := []Call{}
	for i := range edges {
		e := &edges[i]
		if v := s.Saved(e.To.Key()); v != nil && v.Ending() && e.To.Kind == usage.KindService {
			calls = append(calls, Call{*e, v.Lifecycle, v.Sunset, v.Successor})
		}
	}
	return calls
}

// Warnings returns the recent calls to deprecated or retired services in a namespace, indexed by
// both the calling and the called service. It queries other nodes only if the namespace has such a
// service.
func (s *Service) Warnings(ctx context.Context, namespace string, viewer auth.Viewer) map[naming.Key][]Call {
	if len(s.savedKeys(func(k naming.Key, v *Entry) bool { return k.Namespace == namespace && v.Ending() })) == 0 {
		return nil
	}
	byService := map[naming.Key][]Call{}
	for _, c := range s.DeprecatedCalls(s.o.Usage.Report(ctx, namespace, usage.DefaultDays, viewer).Edges) {
		byService[c.To.Key()] = append(byService[c.To.Key()], c)
		if c.From.Kind == usage.KindService {
			byService[c.From.Key()] = append(byService[c.From.Key()], c)
		}
	}
	return byService
}

const (
	pollInterval = 5 * time.Second
	maxLogged    = 20 // limit on the instances, and on the callers, listed in one warning
)

// Run logs a warning whenever a retired service gains instances, until ctx is canceled. It polls in
// order to add no work to the registration path.
func (s *Service) Run(ctx context.Context) error {
	var warned map[instanceKey]bool
	sleep.Every(ctx, pollInterval, func() { warned = s.warnRetiredInstances(ctx, warned) })
	return nil
}

type instanceKey struct {
	service naming.Key
	ip      string
	port    uint16
}

// warnRetiredInstances logs the instances of retired services, except those in alreadyLogged. It
// returns the set of current instances, which the next call receives as alreadyLogged.
func (s *Service) warnRetiredInstances(ctx context.Context, alreadyLogged map[instanceKey]bool) map[instanceKey]bool {
	present, calls := map[instanceKey]bool{}, map[string]map[naming.Key][]Call{}
	for _, k := range s.savedKeys(func(_ naming.Key, v *Entry) bool { return v.Lifecycle == Retired }) {
		var added, callers []string
		for _, in := range s.o.Naming.View(k).Instances {
			at := instanceKey{k, in.IP, in.Port}
			present[at] = true
			if !alreadyLogged[at] {
				added = append(added, naming.Address(in.IP, in.Port))
			}
		}
		if len(added) == 0 {
			continue
		}
		if calls[k.Namespace] == nil {
			calls[k.Namespace] = s.Warnings(ctx, k.Namespace, auth.Viewer{})
		}
		for _, c := range slices.DeleteFunc(calls[k.Namespace][k], func(c Call) bool { return c.To.Key() != k }) {
			callers = append(callers, c.From.String())
		}
		s.o.Store.Log.Warn("retired service has registered instances; stop them or change the lifecycle stage in its catalog entry", "namespace", k.Namespace, "service", k.Grouped(),
			"instances", added[:min(len(added), maxLogged)], "callers", callers[:min(len(callers), maxLogged)])
	}
	return present
}
