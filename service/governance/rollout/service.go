package rollout

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// Limits on all plans of one service combined. Finished plans are dropped to stay within them.
const (
	maxPlans   = 20
	maxTargets = 1000
)

// Options configures a Service.
type Options struct {
	Store   records.Store
	Naming  *naming.Service
	Hub     *push.Hub
	Peers   *peers.Nodes
	Leads   func() bool            // reports whether this node is the leader
	Elected func() <-chan struct{} // signals that leadership may have changed
	Alarms  func() []Alarm         // returns the firing alarms, for rollout guards; may be nil
	Probe   health.Probe           // requests the health path of a guard; may be nil
	Auth    *auth.Service          // decides whether a guard may probe the port of another namespace; may be nil

	Retention wallclock.Retention // the clock for deleting old data; nil means the wall clock
}

// Service manages the plans and rollouts of all services.
type Service struct {
	o        Options
	plans    tables.Table[[]Plan] // each service's plans, newest first
	rollouts tables.Table[ServiceRollout]
	kept     tables.Table[keptRecord]
	wake     service.Signal
	drains   atomic.Int64 // the number of address drains in progress

	callersQuery  *peers.Query[naming.Key, nodeCallers]
	deliveryQuery *peers.Query[deliveryRequest, nodeDelivery]
	drainQuery    *peers.Query[drainMessage, drainStatus]
	exitsQuery    *peers.Query[exitQuery, []exit]
	gapsQuery     *peers.Query[[]gap, []naming.Key]

	onDrain func(context.Context, []DrainChange)
}

// New loads the plans and rollouts. Call it before the node serves requests.
//
// Plan records are not portable, because a restored plan would run again. They retain no earlier
// revisions, because each record already lists past plans.
func New(ctx context.Context, o Options) (s *Service, err error) {
	if o.Alarms == nil {
		o.Alarms = func() []Alarm { return nil }
	}
	s = &Service{o: o, wake: make(service.Signal, 1), onDrain: func(context.Context, []DrainChange) {}}
	s.callersQuery = peers.NewQuery(o.Peers, rpcCallers, s.localCallers)
	s.deliveryQuery = peers.NewQuery(o.Peers, rpcDelivery, s.localDelivery)
	s.drainQuery = peers.NewQuery(o.Peers, rpcDrain, s.localDrain)
	s.exitsQuery = peers.NewQuery(o.Peers, rpcExits, s.localExits)
	s.gapsQuery = peers.NewQuery(o.Peers, rpcGaps, s.localOutages)
	s.rollouts, err = records.Open(ctx, o.Store, records.Kind{
		Name: rolloutKind, Plural: "service rollouts", Of: records.OfService, Limit: 2000, Total: 20_000, History: 2 * maxSteps, Portable: true, EndsWithService: true,
		OwnCluster: true, // if replicated, each cluster's leader would advance and guard it based on its own instances
	}, records.Hooks[ServiceRollout]{Check: (*ServiceRollout).validate, Changed: func(k records.Key, x *ServiceRollout) { o.Naming.SetRollout(naming.KeyOf(k), x.compile()) }})
	if err != nil {
		return nil, err
	}
	if err = s.openKeptDrains(ctx); err != nil {
		return nil, err
	}
	s.plans, err = records.Open(ctx, o.Store, records.Kind{
		Name: "plans", Plural: "services with rollout plans", Of: records.OfService, Limit: 2000, Total: 20_000, EndsWithService: true,
	}, records.Hooks[[]Plan]{Changed: func(records.Key, *[]Plan) { s.wake.Notify() }})
	return s, err
}

// Reload reloads the plans, rollouts and kept drains from the database.
func (s *Service) Reload(ctx context.Context) error {
	return errors.Join(s.rollouts.Reload(ctx), s.plans.Reload(ctx), s.kept.Reload(ctx))
}

// catchUp waits briefly for the acknowledged writes to a record, and reports whether this node has them.
// A status needs them, because a load balancer may have sent the caller's last write to another node.
func catchUp[T any](ctx context.Context, table tables.Table[T], k records.Key) bool {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	_, err := table.Latest(ctx, records.Ref{Key: k})
	return err == nil
}

// plansOf returns a shallow copy of a record's plans. The copies share their Targets with the
// record.
func plansOf(d records.Record[[]Plan]) []Plan { return slices.Clone(*cmp.Or(d.Value, &[]Plan{})) }

// List returns the plans of a service, newest first. The caller must not modify them.
func (s *Service) List(k naming.Key) []Plan { return plansOf(s.plans.Read(k.Record())) }

// Get returns a plan, even if another node has only just started it.
func (s *Service) Get(ctx context.Context, k naming.Key, id int64) (p Plan, err error) {
	err = s.updatePlans(ctx, k, func(plans []Plan) ([]Plan, error) {
		i, err := findPlan(plans, id)
		if err == nil {
			p = plans[i]
		}
		return nil, err
	})
	return p, err
}

func findPlan(plans []Plan, id int64) (i int, err error) {
	i = slices.IndexFunc(plans, func(p Plan) bool { return p.ID == id })
	if i < 0 {
		err = service.Errorf(service.NotFound, "rollout plan %d not found for this service; GET /v3/admin/governance/plan/list returns the retained plans", id).
			Because("missing")
	}
	return i, err
}

// Preview returns the plan that Start would create, or the error that would reject the
// request. It stores nothing.
func (s *Service) Preview(ctx context.Context, k naming.Key, r Request) (Plan, error) {
	plans, err := s.addPlan(k, s.List(k), r, s.queryCallers(ctx, k))
	if err != nil {
		return Plan{}, err
	}
	return plans[0], nil
}

// Start stores a new plan for the leader to execute, and returns it. In a dry run, Start records
// the plan's effect instead of storing it.
func (s *Service) Start(ctx context.Context, k naming.Key, r Request, author string) (p Plan, err error) {
	callers := s.queryCallers(ctx, k)
	err = s.updatePlans(ctx, k, func(plans []Plan) ([]Plan, error) {
		plans, err := s.addPlan(k, plans, r, callers)
		if err == nil {
			plans[0].Author = author
			p = plans[0]
		}
		return plans, err
	})
	if dry := service.PlanOf(ctx); dry.IsPreview() && err == nil {
		dry.AddEffect(s.effectOfPlanStart(k, p, callers))
	}
	return p, err
}

// addPlan validates r and returns plans with the new plan in front. It stores nothing, but may
// modify plans.
func (s *Service) addPlan(k naming.Key, plans []Plan, r Request, callers Callers) (_ []Plan, err error) {
	if err = r.validate(); err != nil {
		return nil, err
	}
	v := s.o.Naming.View(k)
	p := Plan{ID: 1, State: Shifting, Steps: min(r.Seconds+1, maxSteps), Request: r, Started: time.Now().UnixMilli()}
	if p.Targets, err = r.buildTargets(s.o.Naming, s.o.Naming.UndrainedView(k, (*naming.Instance).Drained)); err != nil {
		return nil, err
	}
	if len(p.Targets) == 0 {
		return nil, service.Errorf(service.BadParam, "nothing to do: no enabled instance would be drained (instances mirrored from another data center are never changed)").Keyed("plan_empty")
	}
	for _, other := range plans {
		p.ID = max(p.ID, other.ID+1)
		if other.isRunning() && p.overlaps(other) {
			return nil, service.Errorf(service.Conflict, "rollout plan %d is already changing some of these instances; wait for it to finish, or undo it", other.ID).Keyed("plan_running")
		}
	}
	if err = p.prepareRolloutUpdate(s.rollouts.Read(k.Record()).Value); err != nil {
		return nil, err
	}
	if p.Kind == Swap {
		swapped := ServiceRollout{Instances: p.Instances, Baseline: cmp.Or(p.Found, &ServiceRollout{}).Baseline}
		p.Baseline = swapped.baselineWith(v, s.o.Naming.Incomplete())
	}
	p.extendGraceForCache(s.callerCacheWarning(callers))
	plans = slices.Insert(plans, 0, p)
	if p.hasTarget(false) && p.pauseReason(v, plans) != "" { // only plans that drain instances are rejected; a ramp can wait for its instances to become healthy
		return nil, unsafePlanError()
	}
	return trimPlans(plans)
}

func unsafePlanError() error {
	return service.Errorf(service.BadParam, "the instances that would receive the traffic are missing or unhealthy; fix them, or set force=true").Keyed("plan_unsafe")
}

// trimPlans drops the oldest finished plans until the limits are met. It fails if the running plans
// alone exceed them.
func trimPlans(plans []Plan) ([]Plan, error) {
	targets := 0
	for _, p := range plans {
		targets += len(p.Targets)
	}
	for i := len(plans) - 1; len(plans) > maxPlans || targets > maxTargets; i-- {
		if i < 0 {
			return nil, service.Errorf(service.TooLarge, "a service is limited to %d running rollout plans and %d instances across those plans; select fewer instances, or wait for a plan to finish", maxPlans, maxTargets).
				Because("too_many_plans", "limit", maxPlans, "instances", maxTargets)
		}
		if !plans[i].isRunning() {
			targets -= len(plans[i].Targets)
			plans = slices.Delete(plans, i, i+1)
		}
	}
	return plans, nil
}

// Undo cancels a running plan or reverts a finished one. The leader then restores the plan's
// instances in one write. Undo does nothing if the plan is already undone or being undone. It fails
// if a later plan changed the same instances or, unless force is set, if no instance would be left
// serving.
func (s *Service) Undo(ctx context.Context, k naming.Key, id int64, force bool, author string) error {
	return s.undo(ctx, k, id, force, author, actionUpdate)
}

// undo marks a plan as Undoing, so that the leader restores its instances. In a dry run, it records
// an effect with the given action instead.
func (s *Service) undo(ctx context.Context, k naming.Key, id int64, force bool, author, action string) error {
	var undone *Plan
	err := s.updatePlans(ctx, k, func(plans []Plan) ([]Plan, error) {
		i, err := findPlan(plans, id)
		if err != nil || plans[i].State == Undoing || plans[i].State == Undone {
			return nil, err
		}
		p := &plans[i]
		for _, later := range plans[:i] {
			if later.State != Undone && p.overlaps(later) {
				return nil, service.Errorf(service.Conflict, "a later rollout plan (%d) changed the same instances; undo that plan first", later.ID).Keyed("plan_superseded")
			}
		}
		p.State, p.Held, p.Due, p.UndoneBy = Undoing, "", 0, author
		if !force && s.undoCausesOutage(k, p, plans) {
			return nil, unsafePlanError()
		}
		undone = p
		return plans, nil
	})
	if dry := service.PlanOf(ctx); dry.IsPreview() && err == nil && undone != nil {
		dry.AddEffect(s.effectOfPlanUndo(k, *undone, action, s.queryCallers(ctx, k)))
	}
	return err
}

// undoCausesOutage reports whether undoing p would remove the last serving instances, as it would
// after a swap whose old instances were shut down.
func (s *Service) undoCausesOutage(k naming.Key, p *Plan, plans []Plan) bool {
	c, draining := s.planChange(k, *p, 0), drainingInstances(plans)
	return slices.ContainsFunc(c.before.Instances, (*naming.Instance).Serving) &&
		!slices.ContainsFunc(c.after.Instances, func(in *naming.Instance) bool { return in.Serving() && !draining[addressOf(in)] })
}

// updatePlans calls edit with the latest plans of a service and stores the plans that edit returns.
// It stores nothing if edit returns nil or an error, or in a dry run.
func (s *Service) updatePlans(ctx context.Context, k naming.Key, edit func([]Plan) ([]Plan, error)) error {
	_, err := s.plans.Change(ctx, records.Ref{Key: k.Record()}, func(old records.Record[[]Plan]) (*[]Plan, error) {
		plans, err := edit(plansOf(old))
		switch {
		case plans == nil:
			return old.Value, err
		case !service.PlanOf(ctx).IsPreview():
			return &plans, err
		case old.Value == nil:
			return old.Value, s.plans.Room(k.Namespace)
		default:
			return old.Value, nil
		}
	})
	return err
}

// Held yields the plans that are paused because their next step would be unsafe.
func (s *Service) Held(yield func(naming.Key, Plan) bool) {
	for k, r := range s.plans.Records {
		for _, p := range *r.Value {
			if p.Held != "" && p.isRunning() && !yield(naming.KeyOf(k), p) {
				return
			}
		}
	}
}
