package explain

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
)

const expiryAdvice = "an ephemeral instance is removed when its connection closes, or by default after 30 seconds without a heartbeat; to keep an instance that sends no heartbeats, register it with ephemeral=false"

// InstanceQuestion is a query for the instances of a service that a client gets.
type InstanceQuestion struct {
	Client

	Key         naming.Key
	Instance    string // ip:port; "" means all
	Clusters    string // "" means the clusters of the client's subscription, or all
	HealthyOnly bool
	Language    string // "zh" for Chinese, otherwise English
}

// Instances explains which instances of a service a client gets. The result names other services
// only if the viewer may see them.
func (s *Service) Instances(ctx context.Context, q InstanceQuestion, viewer auth.Viewer) (Explanation, error) {
	e := builder{language: q.Language}
	lookup := q.Key.Resource()
	lookup.Kind = auth.Discovery // all that an SDK needs; a naming permission includes it
	if allowed, err := s.checkAccess(ctx, &e, &q.Client, lookup, viewer); !allowed {
		return e.Explanation, err
	}
	if err := s.o.Naming.Known(q.Key); err != nil {
		return e.Explanation, err
	}
	switch caller := s.addDeliverySteps(ctx, &e, &q); {
	case !s.o.Intentions.Hides(q.Key, caller): // no step is needed
	case caller == naming.Caller{}: // the query names no client
		e.add(outcomeNote, "intentions_unchecked", e.sprintf("intentions"), "restrict which callers can discover this service; specify a client to check its access")
	default:
		e.add(outcomeNo, "intentions", e.sprintf("intentions"), "deny this caller (address %q, user %q, application %q)", caller.Address, caller.User, caller.App)
		e.Summary = e.sprintf("An intention hides the service from the client.")
		return e.Explanation, nil
	}
	v := s.o.Naming.View(q.Key)
	listed, total := s.addInstanceSteps(ctx, &e, &q, v)
	if total == 0 {
		e.add(outcomeNo, "not_registered", cmp.Or(q.Instance, e.sprintf("instances")), "not registered for %s in the namespace %s; %s", v.Grouped, q.Key.Namespace, e.sprintf(expiryAdvice))
		s.suggestServices(&e, &q, viewer)
	}
	e.Gets = listed > 0
	switch {
	case q.Instance == "":
		e.Summary = e.sprintf("The client gets %d of %d instances.", listed, total)
	case e.Gets:
		e.Summary = e.sprintf("The client gets %s.", q.Instance)
	default:
		e.Summary = e.sprintf("The client does not get %s.", q.Instance)
	}
	return e.Explanation, nil
}

// suggestServices adds the services that have the requested instances and whose names differ only in
// namespace, group or letter case. Those in the requested namespace come first.
func (s *Service) suggestServices(e *builder, q *InstanceQuestion, viewer auth.Viewer) {
	all := s.o.Naming.Shown(func(k naming.Key) bool {
		return strings.EqualFold(k.Service, q.Key.Service) && viewer.Sees(k.Resource())
	})
	all = slices.DeleteFunc(all, func(v *naming.View) bool { return !slices.ContainsFunc(v.Instances, q.selects) })
	otherNamespace := func(v *naming.View) string {
		if v.Key.Namespace == q.Key.Namespace {
			return ""
		}
		return v.Key.Namespace
	}
	slices.SortFunc(all, func(a, b *naming.View) int {
		return cmp.Or(cmp.Compare(otherNamespace(a), otherNamespace(b)), cmp.Compare(a.Grouped, b.Grouped))
	})
	var names []string
	for _, v := range all[:min(len(all), maxSuggestions)] {
		names = append(names, v.Key.Namespace+"/"+v.Grouped)
		e.Similar = append(e.Similar, service.Subject{Kind: "service", Namespace: v.Key.Namespace, Group: v.Key.Group, Name: v.Key.Service})
	}
	e.suggestNames(names)
}

func (q *InstanceQuestion) selects(in *naming.Instance) bool {
	return q.Instance == "" || q.Instance == naming.Address(in.IP, in.Port)
}

// addDeliverySteps describes how changes reach the client, and defaults q.Clusters to the clusters
// of its first subscription. It returns the caller identity that intentions evaluate.
func (s *Service) addDeliverySteps(ctx context.Context, e *builder, q *InstanceQuestion) naming.Caller {
	caller := naming.Caller{Address: q.IP, User: q.User}
	if rejection := s.o.Naming.Gate(false); rejection != "" {
		e.add(outcomeNote, "status", e.sprintf("server"), "has the status %s, so it rejects HTTP API queries", s.o.Naming.Status())
	}
	if !s.o.Naming.Switches().Push {
		e.add(outcomeNote, "push_off", e.sprintf("server"), "the switch pushEnabled is off, so subscribers may have an outdated instance list")
	}
	if q.IP == "" {
		return caller
	}
	subs, nodes := s.o.Naming.SubscribersOf(ctx, q.Key, true)
	subs = slices.DeleteFunc(subs, func(x naming.Subscriber) bool { return !service.SameIP(x.IP, q.IP) })
	complete := e.addMissingNodes(nodes)
	if len(subs) == 0 {
		if complete {
			e.add(outcomeNote, "not_subscribed", q.IP, "is not subscribed, so it sees changes only when it looks up the service again")
		}
		return caller
	}
	q.Clusters = cmp.Or(q.Clusters, subs[0].Clusters)
	for _, x := range subs[:min(len(subs), maxClients)] {
		e.add(outcomeNote, "subscribed", q.IP, "is subscribed using %s; clusters: %s", x.Agent, cmp.Or(x.Clusters, e.sprintf("all")))
	}
	e.Steps = slices.Compact(e.Steps) // several processes on one host produce identical steps
	caller.App = subs[0].App
	if s.o.Intentions.Covers(q.Key) {
		caller = s.resolveCaller(ctx, e, callerRequest{q.Key, subs[0].ClientID}, caller)
	}
	return caller
}

// rpcCaller is the peer RPC that returns the caller identity of a subscription.
const rpcCaller = "explain.caller"

type callerRequest struct {
	Key naming.Key `json:"key"`
	ID  string     `json:"id"`
}

func (s *Service) localCaller(q callerRequest) (caller naming.Caller) {
	s.o.Naming.Followers(q.Key, func(f naming.Follower) {
		if f.ClientID == q.ID {
			caller = f.By
		}
	})
	return caller
}

// resolveCaller returns the identity that intentions evaluated for a subscription, which has the
// client's socket address and authenticated user. The identity given in the query fills in missing
// fields, and its user takes precedence.
func (s *Service) resolveCaller(ctx context.Context, e *builder, q callerRequest, given naming.Caller) naming.Caller {
	caller := s.localCaller(q)
	if caller == (naming.Caller{}) {
		responses, nodes := s.callerQuery.Others(ctx, q)
		for _, r := range responses {
			caller = cmp.Or(caller, r.Value)
		}
		e.addMissingNodes(nodes)
	}
	return naming.Caller{Address: cmp.Or(caller.Address, given.Address), User: cmp.Or(given.User, caller.User), App: cmp.Or(caller.App, given.App)}
}

// addInstanceSteps adds a step for each instance that q selects, up to maxInstances. It returns how
// many of the selected instances the client gets, and their total.
func (s *Service) addInstanceSteps(ctx context.Context, e *builder, q *InstanceQuestion, v *naming.View) (listed, total int) {
	omissions, protected := v.Omissions(q.Clusters, q.HealthyOnly, q.IP, s.o.Naming.Labels())
	if sel := v.Selector(); len(sel.Names) > 0 && !slices.Contains(omissions, naming.NotSelected) {
		e.add(outcomeNote, "selector_idle", e.sprintf("selector"), "excludes no instances, because the client's labels (%s) match either all instances or none", s.selectorLabels(sel, q.IP))
	}
	var unhealthy []health.Instance
	var steps []int // index in e.Steps of each unhealthy instance
	for i, in := range v.Instances {
		if !q.selects(in) {
			continue
		}
		if omissions[i] == naming.Listed {
			listed++
		}
		total++
		if total > maxInstances {
			continue
		}
		if !in.Healthy {
			unhealthy = append(unhealthy, health.Instance{Key: q.Key, At: naming.At{IP: in.IP, Port: in.Port, Cluster: in.Cluster}})
			steps = append(steps, len(e.Steps))
		}
		s.addInstanceStep(e, q, v, in, omissions[i], protected)
	}
	for i, c := range s.o.Causes.Of(ctx, unhealthy) {
		if c.Text != "" {
			e.Steps[steps[i]].Text += " (" + c.Text + ")"
		}
	}
	if total > maxInstances {
		e.add(outcomeNote, "more", e.sprintf("instances"), "%d more are not shown; specify an address to check a single instance", total-maxInstances)
	}
	return listed, total
}

func (s *Service) addInstanceStep(e *builder, q *InstanceQuestion, v *naming.View, in *naming.Instance, omission naming.Omission, protected bool) {
	switch at, reason := naming.Address(in.IP, in.Port), string(omission); {
	case omission == naming.IsDisabled && in.Kept():
		e.add(outcomeNo, reason, at, "is out for maintenance because of a kept drain, which does not expire; to end the drain, run %s", s.o.Naming.UndrainCommand(v.Key.Namespace, in))
	case omission == naming.IsDisabled && in.Drained():
		e.add(outcomeNo, reason, at, "is disabled by a drain; to end the drain, run %s", s.o.Naming.UndrainCommand(v.Key.Namespace, in))
	case omission == naming.IsDisabled:
		e.add(outcomeNo, reason, at, "is disabled")
	case omission == naming.NoShare:
		e.add(outcomeNo, reason, at, "gets 0%% of the traffic in the service's rollout")
	case omission == naming.OtherCluster:
		e.add(outcomeNo, reason, at, "is in the cluster %s, but the client requests %s", in.Cluster, q.Clusters)
	case omission == naming.IsUnhealthy:
		e.add(outcomeNo, reason, at, "is unhealthy, and the client requests only healthy instances")
	case omission == naming.NotSelected:
		e.add(outcomeNo, reason, at, "has the labels %s, but the service's selector requires the client's labels %s", s.selectorLabels(v.Selector(), in.IP), s.selectorLabels(v.Selector(), q.IP))
	case !in.Healthy && protected:
		e.add(outcomeYes, "protected", at, "is unhealthy, but is returned as healthy because the protection threshold %g is reached", v.Threshold())
	case !in.Healthy:
		e.add(outcomeYes, "listed_unhealthy", at, "is returned as unhealthy, so SDKs do not select it")
	case in.Weight <= 0:
		e.add(outcomeYes, "no_weight", at, "is returned with weight 0, so SDKs do not select it")
	default:
		e.add(outcomeYes, "listed", at, "is enabled and healthy")
	}
}

// selectorLabels formats, as name=value pairs, the labels of the host ip that the selector sel
// compares.
func (s *Service) selectorLabels(sel naming.Selector, ip string) string {
	var labels map[string]string
	if labelsOf := s.o.Naming.Labels(); labelsOf != nil {
		labels = labelsOf(ip)
	}
	pairs := make([]string, len(sel.Names))
	for i, name := range sel.Names {
		pairs[i] = name + "=" + cmp.Or(labels[name], "(none)")
	}
	return strings.Join(pairs, ", ")
}
