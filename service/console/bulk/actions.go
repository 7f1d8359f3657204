package bulk

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/naming"
)

// Act is one action in a bulk plan. It retains no reference to the request that planned it.
type Act interface {
	// authorize checks every permission that the action needs. It runs when the action is planned,
	// and again when it is executed.
	authorize(ctx context.Context, s *Acts, who *Actor, ask permissionFunc) error
	// plan describes the action's effect and saves the target's current state.
	plan(p *planner) Item
	// execute performs the action and returns its inverse, or nil if it cannot be undone. It fails
	// with service.Stale if the target has changed since planning.
	execute(ctx context.Context, s *Acts, who *Actor) (Act, error)
	// auditRecord returns the action's record for the audit log.
	auditRecord() Record
}

// The implementations of Act.
var (
	_ Act = (*deleteConfig)(nil)
	_ Act = (*restoreConfig)(nil)
	_ Act = (*copyConfig)(nil)
	_ Act = (*relabelConfig)(nil)
	_ Act = (*updateInstance)(nil)
	_ Act = (*deleteService)(nil)
	_ Act = (*restoreService)(nil)
)

// permissionFunc returns an error if an action on a resource is denied.
type permissionFunc func(auth.Resource, auth.Action) error

// Actor is the user who plans and executes bulk actions.
type Actor struct {
	User    string        // empty if authentication is not required
	By      config.Author // the author of config writes
	Viewer  auth.Viewer
	Secrets mask.Viewer
	// May authorizes an action. If the action is denied, May counts the denial and returns a
	// service.Error.
	May func(auth.Resource, auth.Action) error
}

// Record describes an action for the audit log.
type Record struct {
	Resource      string            // auth.Config or auth.Naming
	Names         map[string]string // the target's identifiers, and other parameters
	Before, After string            // config digests
}

// Acts plans and executes bulk actions on configs, instances and services.
type Acts struct {
	config    *config.Service // nil if the feature is disabled, as are listeners and naming
	listeners *listeners.Service
	naming    *naming.Service
	isOwner   func(ip string, port uint16) bool
	plans     *Plans[Act]
	holders   *peers.Query[planKey, bool] // nil without Options.Peers

	clusterSubscribers func(context.Context, []naming.Key) (map[naming.Key]int, []peers.Answer)
}

// Options configures an Acts.
type Options struct {
	Config    *config.Service // nil if the feature is disabled, as are Listeners and Naming
	Listeners *listeners.Service
	Naming    *naming.Service
	IsOwner   func(ip string, port uint16) bool // reports whether this node is the owner of the client at an address
	Peers     *peers.Nodes                      // lets the nodes locate each other's plans; may be nil

	// Subscribers counts the subscribers of services on all nodes. If it is nil, plans count only
	// the subscribers on this node.
	Subscribers func(context.Context, []naming.Key) (map[naming.Key]int, []peers.Answer)
}

// NewActs returns an Acts with no plans.
func NewActs(o Options) *Acts {
	a := &Acts{config: o.Config, listeners: o.Listeners, naming: o.Naming, isOwner: o.IsOwner, plans: New[Act](), clusterSubscribers: o.Subscribers}
	if o.Peers != nil {
		a.holders = peers.NewQuery(o.Peers, rpcHolds, a.holds)
	}
	return a
}

// planner holds the state that the actions of one plan share during planning.
type planner struct {
	*Acts
	actor          *Actor
	listenerCounts map[config.Key]int
	subscribers    map[naming.Key]int
}

func newWarning(key string, pairs ...string) Warning {
	w := Warning{Key: key, Params: map[string]string{}}
	for i := 0; i+1 < len(pairs); i += 2 {
		w.Params[pairs[i]] = pairs[i+1]
	}
	return w
}

// errStale returns the error for a target that has changed since the plan was created.
func errStale() error {
	return service.Errorf(service.Stale, "modified or deleted by another request").Because("changed")
}

// errNotAllowed returns the error for an action that is denied during planning. Unlike Actor.May,
// it does not count the denial.
func errNotAllowed() error { return service.Errorf(service.Forbidden, "authorization failed!") }

// Plan creates and stores a bulk plan for a user's actions. If the actions revert another plan,
// undoneID is its ID; otherwise it is empty.
func (a *Acts) Plan(ctx context.Context, actor *Actor, action, undoneID string, acts []Act) (View, error) {
	p := planner{Acts: a, actor: actor, subscribers: a.countSubscribers(ctx, acts)}
	if a.listeners != nil {
		p.listenerCounts, _ = a.listeners.CountConnected(ctx, configsOf(acts)) // an unreachable node must not block the plan
	}
	check := func(r auth.Resource, do auth.Action) error {
		if actor.Viewer.Allows(r, do) || (do == auth.Write && actor.Viewer.Allows(r, auth.Propose)) { // a plan can become a change request
			return nil
		}
		return errNotAllowed()
	}
	items := make([]Item, len(acts))
	for i, act := range acts {
		items[i] = act.plan(&p)
		items[i].Allowed = act.authorize(ctx, a, actor, check) == nil
	}
	if a.naming != nil {
		a.addLossWarnings(actor.Viewer, acts, items)
	}
	plan, err := a.plans.Add(strings.Clone(actor.User), strings.Clone(action), strings.Clone(undoneID), items, acts)
	if err != nil {
		return View{}, service.Wrap(service.Unavailable, err, "too many bulk operations are in progress; try again later")
	}
	return plan.View(), nil
}

// Get returns one of the user's plans.
func (a *Acts) Get(user, id string) (*Plan[Act], error) {
	p, err := a.plans.Get(user, id)
	if err != nil {
		return nil, service.Wrap(service.NotFound, err, "bulk operation plan not found: it has expired, or the node that created it has restarted; create the plan again").
			Because("plan_lost")
	}
	return p, nil
}

// Apply executes the actions of a plan, and calls record for each action that has an effect. A
// failed action is reported in its outcome, not as an error. Apply does nothing if the plan is
// running or has finished, and returns ErrExpired if the plan expired before it was applied.
func (a *Acts) Apply(ctx context.Context, actor *Actor, p *Plan[Act], record func(r Record, outcome Outcome, msg string)) error {
	// p.Apply requests one result at a time, but actions are executed in batches. pending holds the actions that
	// p.Apply has yet to request, and results holds the unrequested results of the last batch.
	pending := p.Pending()
	ctx = a.readAhead(ctx, pending)
	config.JobOf(ctx).Expect(len(pending))
	var results []actionResult
	return p.Apply(func(act Act) Result[Act] {
		if len(results) == 0 {
			results = a.executeBatch(ctx, actor, pending)
		}
		x := results[0]
		results, pending = results[1:], pending[1:]
		r := Result[Act]{Outcome: outcomeOf(x.err)}
		if x.err != nil {
			r.Error = service.Text(x.err)
		}
		if x.undo != nil && (x.err == nil || errors.Is(x.err, service.ErrUnconfirmed)) {
			r.Undo = &x.undo
		}
		record(act.auditRecord(), r.Outcome, r.Error)
		return r
	})
}

// actionResult is the result of executing one action.
type actionResult struct {
	undo Act
	err  error
}

func (a *Acts) execute(ctx context.Context, actor *Actor, act Act) (x actionResult) {
	x.err = act.authorize(ctx, a, actor, actor.May)
	if x.err == nil {
		x.undo, x.err = act.execute(ctx, a, actor)
	}
	return x
}

// executeBatch executes acts[0]. If that is a config action, it also executes as many of the
// following config actions as fit in the same change set. It returns one result for each action
// executed.
func (a *Acts) executeBatch(ctx context.Context, actor *Actor, acts []Act) (results []actionResult) {
	first := configsOf(acts[:1])
	if len(first) == 0 {
		defer config.JobOf(ctx).Advance(1)
		return []actionResult{a.execute(ctx, actor, acts[0])}
	}
	set := a.config.NewSet("bulk", first[0].Tenant, actor.By)
	actionOfWrite := []int{} // for each of set.Writes, the index of the action that planned it
	set.Anyway = true
	for i, act := range acts {
		if k := configsOf(acts[i : i+1]); len(k) == 0 || k[0].Tenant != set.Tenant || set.Full(0) {
			break
		}
		results = append(results, a.execute(set.Plan(ctx), actor, act))
		for len(actionOfWrite) < len(set.Writes) {
			actionOfWrite = append(actionOfWrite, i)
		}
	}
	_, err := set.Apply(ctx)
	for i, w := range set.Writes {
		results[actionOfWrite[i]].err = cmp.Or(err, w.Err)
	}
	return results
}

// outcomeOf returns the outcome of an action that returned err.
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

// configsOf returns the keys of the configs that the actions change.
func configsOf(acts []Act) (keys []config.Key) {
	for _, act := range acts {
		switch x := act.(type) {
		case *deleteConfig:
			keys = append(keys, x.key)
		case *restoreConfig:
			keys = append(keys, x.previous.ConfigKey)
		case *copyConfig:
			keys = append(keys, x.to)
		case *relabelConfig:
			keys = append(keys, x.key)
		}
	}
	return keys
}

// readAhead returns a context for executing the actions in order.
func (a *Acts) readAhead(ctx context.Context, acts []Act) context.Context {
	if a.config == nil {
		return ctx
	}
	var sources []config.Key
	for _, act := range acts {
		if x, ok := act.(*copyConfig); ok {
			sources = append(sources, x.from)
		}
	}
	return a.config.ReadAhead(a.config.ReadAhead(ctx, sources), configsOf(acts))
}

// Concerned returns the namespaces whose protection policies apply to the actions, possibly with
// duplicates. needConfirm lists the namespaces in which a config changes, a service is deleted or
// an instance is deregistered. needNote lists the namespaces in which a config changes. Overriding
// an instance's values is not protected.
func Concerned(acts []Act) (needConfirm, needNote []string) {
	for _, k := range configsOf(acts) {
		needConfirm, needNote = append(needConfirm, k.Tenant), append(needNote, k.Tenant)
	}
	for _, act := range acts {
		switch x := act.(type) {
		case *deleteService:
			needConfirm = append(needConfirm, config.Namespace(x.key.Namespace))
		case *updateInstance:
			if x.change.Deregister {
				needConfirm = append(needConfirm, config.Namespace(x.key.Namespace))
			}
		}
	}
	return needConfirm, needNote
}
