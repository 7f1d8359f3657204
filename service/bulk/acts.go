package bulk

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/listeners"
	"github.com/pharos-registry/pharos/service/mask"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/peers"
)

// Act is one act of a plan. It keeps nothing of the request that planned it.
type Act interface {
	// allowed asks for all permissions that the act needs: when it is planned, and again
	// when it is done.
	allowed(ctx context.Context, s *Acts, who *Actor, ask ask) error
	// plan describes the effect of the act, and remembers the present state.
	plan(p *planning) Item
	// do carries out the act if the state is still the same, and returns the act that
	// undoes it, nil if there is none. It returns service.Stale if the state has changed.
	do(ctx context.Context, s *Acts, who *Actor) (Act, error)
	// about returns what the audit log records of it.
	about() Record
}

// All kinds of acts.
var (
	_ Act = (*removal)(nil)
	_ Act = (*putBack)(nil)
	_ Act = (*duplicate)(nil)
	_ Act = (*labelling)(nil)
	_ Act = (*setting)(nil)
	_ Act = (*emptying)(nil)
	_ Act = (*refounding)(nil)
)

// ask returns the refusal of an action, nil if it is allowed.
type ask func(auth.Resource, auth.Action) error

// Actor is the user who plans and does acts.
type Actor struct {
	User    string        // "" if no login is needed
	By      config.Author // of writes to configs
	Viewer  auth.Viewer
	Secrets mask.Viewer
	// May returns the refusal of an action as a service.Error, and counts it.
	May func(auth.Resource, auth.Action) error
}

// Record is what the audit log records of an act.
type Record struct {
	Resource      string            // auth.Config or auth.Naming
	Names         map[string]string // of the target, and further values
	Before, After string            // digests of configs
}

// Acts plans and does acts on configs, instances and services.
type Acts struct {
	config    *config.Service // nil: switched off, as the next two
	listeners *listeners.Service
	naming    *naming.Service
	owns      func(ip string, port uint16) bool
	plans     *Plans[Act]

	// Subscribers counts the subscribers of services on all nodes. If it is nil, plans count those of this node.
	Subscribers func(context.Context, []naming.Key) (map[naming.Key]int, []peers.Answer)
}

// NewActs returns Acts without plans. Services that are nil are switched off. owns reports
// whether this node owns the client at an address.
func NewActs(c *config.Service, l *listeners.Service, n *naming.Service, owns func(ip string, port uint16) bool) *Acts {
	return &Acts{config: c, listeners: l, naming: n, owns: owns, plans: New[Act]()}
}

// planning is what acts are planned with.
type planning struct {
	*Acts
	who         *Actor
	listening   listeners.Counts
	subscribers map[naming.Key]int
}

func warning(key string, pairs ...string) Warning {
	w := Warning{Key: key, Params: map[string]string{}}
	for i := 0; i+1 < len(pairs); i += 2 {
		w.Params[pairs[i]] = pairs[i+1]
	}
	return w
}

// errStale returns the error for a target that is not as it was when the plan was made.
func errStale() error {
	return service.Errorf(service.Stale, "modified or deleted by another request")
}

// errNotAllowed is returned while planning, when refusals are not counted.
func errNotAllowed() error { return service.Errorf(service.Forbidden, "authorization failed!") }

// Plan plans acts of a user, and keeps the plan. undoes is the id of the plan that they
// undo, "" if there is none.
func (s *Acts) Plan(ctx context.Context, who *Actor, action, undoes string, acts []Act) (View, error) {
	p := planning{Acts: s, who: who, subscribers: s.countSubscribers(ctx, acts)}
	if s.listeners != nil {
		p.listening = s.listeners.CountsHere()
		if keys := configsOf(acts); len(keys) > 0 { // without keys it would count all
			s.listeners.AddOthers(ctx, p.listening, keys[0].Tenant, keys)
		}
	}
	ask := func(r auth.Resource, do auth.Action) error {
		if who.Viewer.Allows(r, do) {
			return nil
		}
		return errNotAllowed()
	}
	items := make([]Item, len(acts))
	for i, act := range acts {
		items[i] = act.plan(&p)
		items[i].Allowed = act.allowed(ctx, s, who, ask) == nil
	}
	if s.naming != nil {
		s.warnLast(acts, items)
	}
	made, err := s.plans.Add(strings.Clone(who.User), strings.Clone(action), strings.Clone(undoes), items, acts)
	if err != nil {
		return View{}, service.Wrap(service.Unavailable, err, "too many bulk operations are in progress; try again later")
	}
	return made.View(), nil
}

// Get returns a plan of a user.
func (s *Acts) Get(user, id string) (*Plan[Act], error) {
	p, err := s.plans.Get(user, id)
	if err != nil {
		return nil, service.Wrap(service.NotFound, err, "bulk operation plan not found: it has expired or was created on another node; create the plan again")
	}
	return p, nil
}

// Apply does the acts of a plan, and calls record after each. It returns ErrExpired if the
// plan is too old.
func (s *Acts) Apply(ctx context.Context, who *Actor, p *Plan[Act], record func(r Record, how Outcome, msg string)) error {
	pending := p.Pending()
	var done []attempt
	return p.Apply(func(act Act) Result[Act] {
		if len(done) == 0 {
			done = s.doSome(ctx, who, pending)
		}
		x := done[0]
		done, pending = done[1:], pending[1:]
		r := Result[Act]{Outcome: outcomeOf(x.err)}
		if x.err != nil {
			r.Error = service.Text(x.err)
		}
		if x.undo != nil && (x.err == nil || errors.Is(x.err, service.ErrUnconfirmed)) {
			r.Undo = &x.undo
		}
		record(act.about(), r.Outcome, r.Error)
		return r
	})
}

// attempt is what came of an act.
type attempt struct {
	undo Act
	err  error
}

func (s *Acts) do(ctx context.Context, who *Actor, act Act) (x attempt) {
	if x.err = act.allowed(ctx, s, who, who.May); x.err == nil {
		x.undo, x.err = act.do(ctx, s, who)
	}
	return x
}

// doSome does the first act, and with it as many acts on configs as fit into one change set.
func (s *Acts) doSome(ctx context.Context, who *Actor, acts []Act) (done []attempt) {
	first := configsOf(acts[:1])
	if len(first) == 0 {
		return []attempt{s.do(ctx, who, acts[0])}
	}
	set, writers := s.config.NewSet("bulk", first[0].Tenant, who.By), []int{}
	set.Anyway = true
	for i, act := range acts {
		if k := configsOf(acts[i : i+1]); len(k) == 0 || k[0].Tenant != set.Tenant || set.Full(0) {
			break
		}
		for done = append(done, s.do(set.Plan(ctx), who, act)); len(writers) < len(set.Writes); {
			writers = append(writers, i)
		}
	}
	_, err := set.Apply(ctx)
	for i, w := range set.Writes {
		done[writers[i]].err = cmp.Or(err, w.Err)
	}
	return done
}

// outcomeOf returns the outcome of an act that returned err.
func outcomeOf(err error) Outcome {
	if err == nil {
		return Done
	}
	switch service.CodeOf(err) {
	case service.Forbidden, service.Unauthorized:
		return Denied
	case service.Stale, service.Conflict, service.NotFound, service.ServiceMissing, service.ServiceExists, service.ServiceNotEmpty:
		return Conflict
	default:
		return Failed
	}
}

// configsOf returns the configs that acts change.
func configsOf(acts []Act) (keys []config.Key) {
	for _, act := range acts {
		switch x := act.(type) {
		case *removal:
			keys = append(keys, x.key)
		case *putBack:
			keys = append(keys, x.was.ConfigKey)
		case *duplicate:
			keys = append(keys, x.to)
		case *labelling:
			keys = append(keys, x.key)
		}
	}
	return keys
}

// Concerned returns the namespaces in which acts remove or change something that their
// policy protects, and those in which configs change. To set instances is only a switch.
func Concerned(acts []Act) (confirm, noted []string) {
	for _, k := range configsOf(acts) {
		confirm, noted = append(confirm, k.Tenant), append(noted, k.Tenant)
	}
	for _, act := range acts {
		switch x := act.(type) {
		case *emptying:
			confirm = append(confirm, config.Namespace(x.key.Namespace))
		case *setting:
			if x.change.Deregister {
				confirm = append(confirm, config.Namespace(x.key.Namespace))
			}
		}
	}
	return confirm, noted
}
