package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"reflect"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/naming"
)

// The ways to stop a rollout: pause it, or roll it back. These are also the values of ServiceRollout.Guard.
const (
	stopPause    = "hold"
	stopRollBack = "back"
)

const (
	fullShare = 100.0 // percent
	minShare  = 0.1
)

// ServiceRollout is a service rollout. It divides the service's traffic between the canary instances and the
// others until it is removed. Each node converts it to instance weights.
type ServiceRollout struct {
	Instances string  `json:"instances,omitempty"`              // the canary's selector, as in Request; empty if the rollout only enables instances
	Others    string  `json:"others,omitempty"`                 // the stable side's selector; empty means all other instances
	Out       string  `json:"out,omitempty"`                    // selector of the instances rolled back earlier, which are excluded from the stable side
	Share     float64 `json:"share"`                            // the canary's current percentage
	Rise      *Rise   `json:"rise,omitempty"`                   // the gradual increase in progress, or nil
	Guard     string  `json:"guard,omitempty" enum:"back,hold"` // the guard's action: "hold" (pause) or "back" (roll back); empty if there is no guard
	Stopped   *Stop   `json:"stopped,omitempty"`
	Enables   string  `json:"enables,omitempty"` // selector of the instances that plans have enabled, so that they stay enabled when they re-register
	Plan      int64   `json:"plan,omitempty"`    // the ID of the swap that created the rollout, or 0

	// HealthPath is an HTTP path that the guard polls on each instance, on HealthPort if that is not 0.
	HealthPath string `json:"healthPath,omitempty"`
	HealthPort int    `json:"healthPort,omitempty"`

	// Baseline identifies the versions that the canary competed with, such as "version=1". When the
	// rollout is finished, an instance of any other version is a later release and gets traffic. If
	// Baseline is empty, as in the rollouts that 0.3.0 stored, no instance counts as a later release.
	Baseline string `json:"baseline,omitempty"`

	// An automatic step of a gradual increase does not count as a user's decision. Each step stores
	// its own revision in Stepped, and the time of the last decision in Decided.
	Stepped int64 `json:"stepped,omitempty"`
	Decided int64 `json:"decided,omitempty"` // Unix milliseconds
}

// Rise is a gradual increase of the canary's percentage, by Step at a time until it reaches Target.
type Rise struct {
	Target float64 `json:"target"`
	Step   float64 `json:"step"`
	Every  float64 `json:"every"` // seconds between steps
}

// next returns the percentage that follows share. A result within half a step of Target becomes Target.
func (r *Rise) next(share float64) float64 {
	share = max(math.Round((share+r.Step)*100)/100, minShare)
	if share > r.Target-r.Step/2 {
		return r.Target
	}
	return share
}

// Stop records how a rollout was paused or rolled back.
type Stop struct {
	Act    string  `json:"act" enum:"back,hold"` // the action taken: "hold" (pause) or "back" (roll back)
	From   float64 `json:"from"`                 // the canary's percentage before the stop
	Reason string  `json:"reason,omitempty"`     // set only by the guard: "unhealthy", or an alarm's condition
}

func validShare(share float64) bool { return share == 0 || (share >= minShare && share <= fullShare) }

func (x *ServiceRollout) validate() error {
	switch r := x.Rise; {
	case len(termsOf(x.Instances, x.Enables)) == 0 || max(len(x.Instances), len(x.Others), len(x.Out), len(x.Enables), len(x.Baseline)) > maxSelectorBytes:
		return service.Errorf(service.BadParam, "instances must be a selector of at most %d bytes, such as version=2, cluster=east or 10.0.0.7:80", maxSelectorBytes).
			Because("format", "example", "version=2, cluster=east, 10.0.0.7:80").At("instances")
	case !validShare(x.Share), r != nil && !validShare(r.Target):
		return service.Errorf(service.BadParam, "share must be 0 or a percentage between %v and 100", minShare).Because("share", "min", minShare).At("share")
	case r != nil && (r.Target <= x.Share || r.Step < minShare || r.Every < 1 || r.Every > maxSeconds):
		return service.Errorf(service.BadParam, "a gradual increase requires a target above the current percentage, steps of at least %v percent, and 1 to %d seconds between steps", minShare, maxSeconds).
			Because("gradual_increase", "min", minShare, "max", maxSeconds)
	}
	return x.guard().validate()
}

func (x *ServiceRollout) hasCanary() bool { return x != nil && x.Instances != "" }

// compile converts x to the registry's form. It returns nil if x is nil or invalid.
func (x *ServiceRollout) compile() *naming.Rollout {
	if x == nil || x.validate() != nil {
		return nil
	}
	c := &naming.Rollout{Share: x.Share, Enables: selectorMatcher(x.Instances, x.Others, x.Enables)}
	if x.hasCanary() {
		c.Chosen = selectorMatcher(x.Instances)
	}
	if x.Others != "" {
		c.Others = selectorMatcher(x.Others)
	} else if x.Out != "" {
		out := selectorMatcher(x.Out)
		c.Others = func(in *naming.Instance) bool { return !out(in) }
	}
	// A later release joins the winning side. If c.Others is nil, the stable side already includes it.
	if later := x.laterReleaseMatcher(); x.Share == fullShare && x.hasCanary() {
		c.Chosen = matchEither(c.Chosen, later)
	} else if c.Others != nil {
		c.Others = matchEither(c.Others, later)
	}
	return c
}

// withStop returns a copy of x that is paused or rolled back, as act says. reason is empty if a user stops it.
func (x *ServiceRollout) withStop(act, reason string) *ServiceRollout {
	next := *x
	next.Rise = nil
	next.Stepped, next.Decided = 0, 0
	next.Stopped = &Stop{Act: act, From: x.Share, Reason: reason}
	if act == stopRollBack {
		next.Share = 0
	}
	return &next
}

// ServiceRequest is a change to a rollout. Nil fields are left unchanged.
type ServiceRequest struct {
	Instances, Others, Guard *string
	Share                    *float64
	Seconds                  int  // the duration of the increase, in seconds; 0 applies it immediately
	Force                    bool // accept a selector that matches no instance yet

	HealthPath *string
	HealthPort *int
}

// applyTo returns the rollout that results from applying the request to the old rollout, which may be
// nil. If incomplete is true, v may lack instances.
func (r *ServiceRequest) applyTo(old *ServiceRollout, v *naming.View, incomplete bool) (*ServiceRollout, error) {
	old = cmp.Or(old, &ServiceRollout{})
	next := ServiceRollout{Instances: old.Instances, Others: old.Others, Out: old.Out, Share: old.Share, Enables: old.Enables, Baseline: old.Baseline}
	g := GuardRequest{Action: r.Guard, HealthPath: r.HealthPath, HealthPort: r.HealthPort}.applyTo(old.guard())
	next.Guard, next.HealthPath, next.HealthPort = g.Action, g.HealthPath, g.HealthPort
	if err := r.setSelectors(&next, v, old.laterReleaseSelector(v)); err != nil {
		return nil, err
	}
	switch {
	case r.Seconds < 0 || r.Seconds > maxSeconds:
		return nil, service.Errorf(service.BadParam, "seconds must be between 0 and %d", maxSeconds).
			Because("out_of_range", "min", 0, "max", maxSeconds).At("seconds")
	case r.Share == nil && next.Instances != old.Instances:
		return nil, service.Errorf(service.BadParam, "share is required; set it to the percentage of traffic that the selected instances should receive").
			Because("required").At("share")
	case r.Share == nil:
		next.Rise, next.Stopped = old.Rise, old.Stopped
	case r.Seconds > 0 && *r.Share > next.Share:
		increase := *r.Share - next.Share
		steps := max(1, min(float64(r.Seconds), maxSteps, math.Floor(increase/minShare)))
		next.Rise = &Rise{Target: *r.Share, Step: max(increase/steps, minShare), Every: float64(r.Seconds) / steps}
	default:
		next.Share = *r.Share
	}
	// Repeating a promotion or a rollback must not turn a later release into an old version.
	repeated := old.isFinished() && next.isFinished() && next.Instances == old.Instances && next.Share <= old.Share
	if !repeated || old.Baseline == "" {
		next.Baseline = next.baselineWith(v, incomplete)
	}
	return &next, next.validate()
}

// setSelectors sets the canary and stable selectors of x from r. If the canary selector changes,
// the percentage is reset to 0. The laterSelector argument selects the releases that have taken
// over since x finished.
func (r *ServiceRequest) setSelectors(x *ServiceRollout, v *naming.View, laterSelector string) error {
	instances, others := *cmp.Or(r.Instances, &x.Instances), *cmp.Or(r.Others, &x.Others)
	if max(len(instances), len(others)) > maxSelectorBytes || len(termsOf(instances)) == 0 {
		return service.Errorf(service.BadParam, "instances must be a selector of at most %d bytes, such as version=2, cluster=east or 10.0.0.7:80", maxSelectorBytes).
			Because("format", "example", "version=2, cluster=east, 10.0.0.7:80").At("instances")
	}
	instances, others = joinSelectors(instances), joinSelectors(others)
	if !r.Force { // each term that the request adds must match an instance
		fresh := Request{Instances: subtractSelector(instances+","+others, x.Instances+","+x.Others)}
		if _, err := fresh.selectInstances(v); err != nil {
			return err
		}
	}
	if instances != x.Instances {
		switch former := subtractSelector(x.Instances, instances); {
		case r.Others != nil: // the request sets the stable side itself
		case x.Share == fullShare: // the promoted version becomes the stable side, and older versions stay excluded
			others = subtractSelector(joinSelectors(former, laterSelector), instances)
		case x.Share == 0: // the previous canary was rolled back, and stays excluded
			x.Out = subtractSelector(joinSelectors(x.Out, former), instances)
			if others != "" {
				others = subtractSelector(joinSelectors(others, laterSelector), instances)
			}
		default: // the previous canary joins the stable side
			x.Enables = joinSelectors(x.Enables, former)
			if others != "" {
				others = joinSelectors(others, former)
			}
		}
		x.Share = 0
	}
	x.Instances, x.Others = instances, others
	return nil
}

// ServiceRef identifies the rollout to change and the author of the change.
type ServiceRef struct {
	Key      naming.Key
	Revision *int64 // the expected revision; a mismatch is rejected, and nil accepts any
	By       string // the author's user name
}

func (r ServiceRef) recordRef() records.Ref {
	return records.Ref{Key: r.Key.Record(), Revision: r.Revision, Author: r.By}
}

// PreviewRollout returns the traffic distribution once a request has reached its target, or the error
// that rejects the request.
func (s *Service) PreviewRollout(k naming.Key, r ServiceRequest) (Traffic, error) {
	d := s.rollouts.Read(k.Record())
	next, err := r.applyTo(d.Value, s.o.Naming.View(k), s.o.Naming.Incomplete())
	if err != nil {
		return Traffic{}, err
	}
	c := s.rolloutChange(k, d.Value, next)
	d.Value = c.next
	t := s.traffic(d, c.after, true)
	t.Warnings = c.warnings()
	return t, nil
}

// changeRollout stores the rollout that edit returns, and returns its revision. In a dry run it records
// the effect instead.
func (s *Service) changeRollout(ctx context.Context, ref ServiceRef, edit func(old records.Record[ServiceRollout]) (*ServiceRollout, error)) (int64, error) {
	dry := service.PlanOf(ctx)
	if !dry.IsPreview() {
		return s.rollouts.Change(ctx, ref.recordRef(), edit)
	}
	old, err := s.rollouts.Latest(ctx, ref.recordRef())
	if err != nil {
		return 0, err
	}
	next, err := edit(old)
	if err == nil && old.Value == nil {
		err = s.rollouts.Room(ref.Key.Namespace)
	}
	if err == nil && !reflect.DeepEqual(next, old.Value) {
		dry.AddEffect(s.rolloutEffect(ctx, ref.Key, old.Value, next, &ref.By))
	}
	return old.Revision, err
}

// SetRollout starts or changes a rollout, and returns its revision.
func (s *Service) SetRollout(ctx context.Context, ref ServiceRef, r ServiceRequest) (int64, error) {
	return s.changeRollout(ctx, ref, func(old records.Record[ServiceRollout]) (*ServiceRollout, error) {
		for _, p := range s.List(ref.Key) {
			if p.Kind == Swap && p.isRunning() {
				return nil, service.Errorf(service.Conflict, "rollout plan %d is swapping the instances of this service; wait for it to finish, or undo it", p.ID).Keyed("plan_running")
			}
		}
		return r.applyTo(old.Value, s.o.Naming.View(ref.Key), s.o.Naming.Incomplete())
	})
}

// PauseRollout pauses a gradual increase at its current percentage, and returns the rollout's revision.
// It changes nothing if no increase is in progress, and fails if the service has no rollout.
func (s *Service) PauseRollout(ctx context.Context, ref ServiceRef) (int64, error) {
	return s.changeRollout(ctx, ref, func(old records.Record[ServiceRollout]) (*ServiceRollout, error) {
		switch {
		case !old.Value.hasCanary():
			return nil, noRolloutError()
		case old.Value.Rise == nil:
			return old.Value, nil
		}
		return old.Value.withStop(stopPause, ""), nil
	})
}

// RollBackRollout sets the canary's percentage to 0. If a swap created the rollout, it undoes the swap
// instead, which also re-enables the drained instances.
func (s *Service) RollBackRollout(ctx context.Context, ref ServiceRef) (int64, error) {
	d, err := s.rollouts.Latest(ctx, ref.recordRef())
	if err != nil {
		return 0, err
	}
	if d.Value.hasCanary() && slices.ContainsFunc(s.List(ref.Key), func(p Plan) bool { return p.ID == d.Value.Plan && p.Kind == Swap && p.State != Undone }) {
		return d.Revision, s.undo(ctx, ref.Key, d.Value.Plan, false, ref.By, actionAbort)
	}
	return s.changeRollout(ctx, ref, func(old records.Record[ServiceRollout]) (*ServiceRollout, error) {
		switch {
		case !old.Value.hasCanary():
			return nil, noRolloutError()
		case old.Value.Share == 0 && old.Value.Rise == nil:
			return old.Value, nil
		}
		return old.Value.withStop(stopRollBack, ""), nil
	})
}

// rolloutKind is the record kind of rollouts.
const rolloutKind = "split"

// EndRollout removes a rollout, so that the instances get traffic by their own weights. Unless force is
// set, it fails if that would leave no serving instance, or could send traffic to instances that
// were rolled back.
func (s *Service) EndRollout(ctx context.Context, ref ServiceRef, force bool) error {
	_, err := s.changeRollout(ctx, ref, func(old records.Record[ServiceRollout]) (_ *ServiceRollout, err error) {
		switch {
		case old.Value == nil:
			err = noRolloutError()
		case !force:
			err = s.checkEnd(ref.Key, old.Value)
		}
		return nil, err
	})
	return err
}

// CheckRemoval returns the error with which EndRollout would reject the removal of a record. It is for
// callers that remove records of any kind, and returns nil for a record that is not a rollout.
func (s *Service) CheckRemoval(kind string, k records.Key) error {
	if x := s.rollouts.Read(k).Value; x != nil && kind == rolloutKind {
		return s.checkEnd(naming.KeyOf(k), x)
	}
	return nil
}

// CheckRevert returns an error if an undo or a restore must not replace a service's rollout record by the
// earlier value, which is JSON. An empty value removes the record, and is rejected as in EndRollout.
func (s *Service) CheckRevert(k naming.Key, earlier json.RawMessage) error {
	current := s.rollouts.Read(k.Record()).Value
	next, err := parseRecord(earlier)
	switch {
	case err != nil, current == nil:
		return err
	case next == nil && s.checkEnd(k, current) != nil:
		return service.Errorf(service.Conflict, "removing the rollout of service %s could send traffic to a rolled-back version or leave no serving instance; "+
			`end it with "pharos rollout end" instead`, k.Service).Because("rollout_revert_unsafe", "name", k.Service)
	case next != nil && s.reversesRollback(k, current, next):
		return service.Errorf(service.Conflict, "the earlier state of the rollout of service %s could send traffic to a rolled-back version; "+
			`change it with "pharos rollout set" instead`, k.Service).Because("rollout_revert_unsafe", "name", k.Service)
	}
	return nil
}

// reversesRollback reports whether replacing current by next could send traffic to rolled-back instances. It
// includes a canary that has no instances now, because they may restart, or return with the same restore.
func (s *Service) reversesRollback(k naming.Key, current, next *ServiceRollout) bool {
	wasStopped := current.Stopped != nil && current.Share == 0 && current.Rise == nil
	if wasStopped && next.Instances == current.Instances && next.targetShare() > 0 {
		return true
	}
	if selector := current.rolledBackSelector(); selector != "" && selector != next.rolledBackSelector() && s.o.Naming.Incomplete() {
		return true
	}
	return s.rolloutChange(k, current, next).rolledBackWarning() != nil
}

// checkEnd returns an error if removing x would leave no serving instance, or could send traffic to
// rolled-back instances.
func (s *Service) checkEnd(k naming.Key, x *ServiceRollout) error {
	if s.o.Naming.View(k).Serving() > 0 && s.o.Naming.ViewWith(k, nil).Serving() == 0 {
		return service.Errorf(service.BadParam, "ending the rollout would leave no serving instance, because only the rollout enables them; register them as enabled first, or set force=true").Keyed("split_needed")
	}
	if w := s.rolloutChange(k, x, nil).rolledBackWarning(); w != nil {
		return service.Errorf(service.BadParam, "cannot end the rollout: %s; stop those instances first, or set force=true", w.Message).
			Keyed(w.Key, "instances", w.Params["instances"], "share", w.Params["share"])
	}
	if x.rolledBackSelector() != "" && s.o.Naming.Incomplete() {
		return service.Errorf(service.Unavailable, "cannot check for rolled-back instances, because a node is starting or unreachable; try again later, or set force=true").
			Keyed("rolled_back_unknown")
	}
	return nil
}

func noRolloutError() error {
	return service.Errorf(service.NotFound, "service has no rollout; start a rollout by setting instances and share").Because("rollout_missing")
}
