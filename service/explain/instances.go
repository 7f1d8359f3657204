package explain

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/causes"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/peers"
)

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
// only if who may see them.
func (s *Service) Instances(ctx context.Context, q InstanceQuestion, who auth.Viewer) (Explanation, error) {
	e := account{language: q.Language}
	if !s.permitted(&e, q.User, q.Key.Resource()) {
		return e.Explanation, nil
	}
	if err := s.o.Naming.Known(q.Key); err != nil {
		return e.Explanation, err
	}
	switch by := s.delivery(ctx, &e, &q); {
	case !s.o.Intentions.Hides(q.Key, by):
	case by == naming.Caller{}:
		e.add(note, "intentions_unchecked", e.say("intentions"), "restrict which callers can discover this service; specify a client to check its access")
	default:
		e.add(no, "intentions", e.say("intentions"), "deny this caller (address %q, user %q, application %q)", by.Address, by.User, by.App)
		e.Summary = e.say("An intention hides the service from the client.")
		return e.Explanation, nil
	}
	v := s.o.Naming.View(q.Key)
	listed, all := s.judge(ctx, &e, &q, v)
	if all == 0 {
		e.add(no, "not_registered", cmp.Or(q.Instance, e.say("instances")), "not registered for %s in the namespace %s", v.Grouped, q.Key.Namespace)
		var names []string
		for _, other := range s.o.Naming.Shown(func(k naming.Key) bool { return strings.EqualFold(k.Service, q.Key.Service) && who.Sees(k.Resource()) }) {
			if slices.ContainsFunc(other.Instances, q.concerns) {
				names = append(names, other.Key.Namespace+"/"+other.Grouped)
			}
		}
		slices.Sort(names)
		e.namesakes(names)
	}
	switch e.Gets = listed > 0; {
	case q.Instance == "":
		e.Summary = e.say("The client gets %d of %d instances.", listed, all)
	case e.Gets:
		e.Summary = e.say("The client gets %s.", q.Instance)
	default:
		e.Summary = e.say("The client does not get %s.", q.Instance)
	}
	return e.Explanation, nil
}

func (q *InstanceQuestion) concerns(in *naming.Instance) bool {
	return q.Instance == "" || q.Instance == naming.Address(in.IP, in.Port)
}

// addDeliverySteps describes how changes reach the client, and defaults q.Clusters to the clusters
// of its first subscription. It returns the caller identity that intentions evaluate.
func (s *Service) delivery(ctx context.Context, e *account, q *InstanceQuestion) naming.Caller {
	by := naming.Caller{Address: q.IP, User: q.User}
	if refusal := s.o.Naming.Gate(false); refusal != "" {
		e.add(note, "status", e.say("server"), "has the status %s, so it rejects HTTP API queries", s.o.Naming.Status())
	}
	if !s.o.Naming.Switches().Push {
		e.add(note, "push_off", e.say("server"), "the switch pushEnabled is off, so subscribers may have an outdated instance list")
	}
	if q.IP == "" {
		return by
	}
	subs := slices.DeleteFunc(s.o.Naming.SubscribersLike(ctx, q.Key, true), func(x naming.Subscriber) bool { return x.Key != q.Key || x.IP != q.IP })
	if len(subs) == 0 {
		e.add(note, "not_subscribed", q.IP, "is not subscribed, so it sees changes only when it looks up the service again")
		return by
	}
	q.Clusters = cmp.Or(q.Clusters, subs[0].Clusters)
	for _, x := range subs[:min(len(subs), maxClients)] {
		e.add(note, "subscribed", q.IP, "is subscribed using %s; clusters: %s", x.Agent, cmp.Or(x.Clusters, e.say("all")))
	}
	e.Steps = slices.Compact(e.Steps) // several processes on one host produce identical steps
	by.App = subs[0].App
	if s.o.Intentions.Covers(q.Key) {
		by = s.caller(ctx, callerQuestion{q.Key, subs[0].ClientID}, by)
	}
	return by
}

// rpcCaller is the peer RPC that returns the caller identity of a subscription.
const askCaller = "explain.caller"

type callerQuestion struct {
	Key naming.Key `json:"key"`
	ID  string     `json:"id"`
}

func (s *Service) callerHere(q callerQuestion) (by naming.Caller) {
	s.o.Naming.Followers(q.Key, func(f naming.Follower) {
		if f.ClientID == q.ID {
			by = f.By
		}
	})
	return by
}

// resolveCaller combines the identity in the query with the identity that intentions evaluated for
// the subscription, which has the client's socket address and authenticated user.
func (s *Service) caller(ctx context.Context, q callerQuestion, asked naming.Caller) naming.Caller {
	by := s.callerHere(q)
	if by == (naming.Caller{}) {
		peers.Ask(ctx, s.o.Peers, askCaller, q, func(other naming.Caller) { by = cmp.Or(by, other) })
	}
	return naming.Caller{Address: cmp.Or(by.Address, asked.Address), User: cmp.Or(asked.User, by.User), App: cmp.Or(by.App, asked.App)}
}

// addInstanceSteps adds a step for each instance that q selects. It returns how many of them the
// client gets, and their total.
func (s *Service) judge(ctx context.Context, e *account, q *InstanceQuestion, v *naming.View) (listed, all int) {
	why, protected := v.Omissions(q.Clusters, q.HealthyOnly, q.IP, s.o.Naming.Labels())
	if sel := v.Selector(); len(sel.Names) > 0 && !slices.Contains(why, naming.NotSelected) {
		e.add(note, "selector_idle", e.say("selector"), "excludes no instances, because the client's labels (%s) match either all instances or none", s.labels(sel, q.IP))
	}
	var sick []causes.Instance
	var steps []int // index in e.Steps of each unhealthy instance
	for i, in := range v.Instances {
		if !q.concerns(in) {
			continue
		}
		if why[i] == naming.Listed {
			listed++
		}
		if all++; all > maxInstances {
			continue
		}
		if !in.Healthy {
			sick, steps = append(sick, causes.Instance{Key: q.Key, At: naming.At{IP: in.IP, Port: in.Port, Cluster: in.Cluster}}), append(steps, len(e.Steps))
		}
		s.describe(e, q, v, in, why[i], protected)
	}
	for i, c := range s.o.Causes.Of(ctx, sick) {
		if c.Text != "" {
			e.Steps[steps[i]].Text += " (" + c.Text + ")"
		}
	}
	if all > maxInstances {
		e.add(note, "more", e.say("instances"), "%d more are not shown; specify an address to check a single instance", all-maxInstances)
	}
	return listed, all
}

func (s *Service) describe(e *account, q *InstanceQuestion, v *naming.View, in *naming.Instance, why naming.Omission, protected bool) {
	switch at, reason := naming.Address(in.IP, in.Port), string(why); {
	case why == naming.IsDisabled:
		e.add(no, reason, at, "is disabled")
	case why == naming.NoShare:
		e.add(no, reason, at, "gets 0%% of the traffic in the service's rollout")
	case why == naming.OtherCluster:
		e.add(no, reason, at, "is in the cluster %s, but the client requests %s", in.Cluster, q.Clusters)
	case why == naming.IsUnhealthy:
		e.add(no, reason, at, "is unhealthy, and the client requests only healthy instances")
	case why == naming.NotSelected:
		e.add(no, reason, at, "has the labels %s, but the service's selector requires the client's labels %s", s.labels(v.Selector(), in.IP), s.labels(v.Selector(), q.IP))
	case !in.Healthy && protected:
		e.add(yes, "protected", at, "is unhealthy, but is returned as healthy because the protection threshold %g is reached", v.Threshold())
	case !in.Healthy:
		e.add(yes, "listed_unhealthy", at, "is returned as unhealthy, so SDKs do not select it")
	case in.Weight <= 0:
		e.add(yes, "no_weight", at, "is returned with weight 0, so SDKs do not select it")
	default:
		e.add(yes, "listed", at, "is enabled and healthy")
	}
}

// selectorLabels formats the labels of ip that a selector compares.
func (s *Service) labels(sel naming.Selector, ip string) string {
	var has map[string]string
	if of := s.o.Naming.Labels(); of != nil {
		has = of(ip)
	}
	pairs := make([]string, len(sel.Names))
	for i, name := range sel.Names {
		pairs[i] = name + "=" + cmp.Or(has[name], "(none)")
	}
	return strings.Join(pairs, ", ")
}
