package rollout

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	planPollInterval = 250 * time.Millisecond
	stepTimeout      = 10 * time.Second // limits one step, so that a leader that was suspended cannot write an outdated step
	maxWorkers       = 8
	planTTL          = 7 * 24 * time.Hour // how long a service's plans are retained after the last one ends
)

// Run executes plans, and advances and guards rollouts, while this node is the leader. It returns
// when ctx is canceled.
func (s *Service) Run(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error { return s.runPlans(ctx) })
	g.Go(func() error {
		loop := service.LeaderLoop{Name: "advance rollouts", Leads: s.o.Leads, Elected: s.o.Elected, Every: rolloutCheckInterval, Log: s.o.Store.Log}
		return loop.Run(ctx, (&rolloutMonitor{Service: s}).checkRollouts)
	})
	return g.Wait()
}

func (s *Service) runPlans(ctx context.Context) error {
	loop := service.LeaderLoop{Name: "run rollout plans", Leads: s.o.Leads, Elected: s.o.Elected, Every: time.Hour, Wake: s.wake, Log: s.o.Store.Log}
	return loop.Run(ctx, func(ctx context.Context) error {
		for ctx.Err() == nil && s.runDuePlans(ctx) {
			select {
			case <-ctx.Done():
			case <-time.After(planPollInterval):
			}
		}
		return nil
	})
}

// runDuePlans performs the due plan steps and removes expired plans. It reports whether any plan is
// running.
func (s *Service) runDuePlans(ctx context.Context) (busy bool) {
	var g errgroup.Group
	g.SetLimit(maxWorkers)
	for key, d := range s.plans.Records {
		if s.plans.Inherited(key) {
			continue
		}
		k, running := naming.KeyOf(key), slices.ContainsFunc(*d.Value, Plan.isRunning)
		busy = busy || running
		switch {
		case !s.o.Naming.Ready() || s.o.Naming.Known(k) != nil:
			// Wait, because this node may not know all instances of the service yet.
		case s.needsAdvance(k, *d.Value):
			g.Go(func() error { return s.advancePlans(ctx, k) })
		case !running && wallclock.Now(s.o.Retention).Sub(time.UnixMilli(d.Modified)) > planTTL:
			g.Go(func() error {
				_, err := s.plans.Put(ctx, key, d.Revision, "", nil)
				return err
			})
		}
	}
	if err := g.Wait(); err != nil && ctx.Err() == nil && !errors.Is(err, persistence.ErrConflict) {
		s.o.Store.Log.Warn("rollout plan step failed; will retry", "error", err)
	}
	return busy
}

func (p Plan) isDue() bool {
	return p.State == Confirming || p.mustRewind() || (p.isRunning() && time.Now().UnixMilli() >= p.Due)
}

// latestDue returns when the plan's current wait would end if it began now.
func (p Plan) latestDue() int64 {
	seconds := float64(p.Seconds) / float64(max(p.Steps-1, 1))
	if p.State == Confirming {
		seconds = float64(p.Timeout)
	}
	if p.State == Settling {
		seconds = float64(p.Grace)
	}
	return unixMilliAfter(seconds)
}

// waitsTooLong reports whether the plan's current wait was scheduled by a clock that was ahead. It computes
// when the wait began, which is in the future in that case.
func (p Plan) waitsTooLong() bool {
	return p.isRunning() && wallclock.IsFuture(time.Now().UnixMilli()+p.Due-p.latestDue())
}

// advancePlans performs one transition of each due plan of a service, and stores the progress.
func (s *Service) advancePlans(ctx context.Context, k naming.Key) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	d, err := s.plans.Latest(ctx, records.Ref{Key: k.Record()})
	if err != nil {
		return err
	}
	plans := plansOf(d)
	delivery := s.queryDelivery(ctx, k, plans)
	for i := range plans {
		switch p := &plans[i]; {
		case p.mustRewind():
			err = s.rewind(ctx, k, p)
		case p.hasRemovedTraffic() && s.causesOutage(ctx, k, p, plans):
			s.scheduleRewind(k, p)
		case p.waitsTooLong():
			p.Due = p.latestDue()
		case !p.isDue(): // nothing to do yet
		case p.State == Confirming:
			s.checkAcks(ctx, k, p, delivery)
		case p.State == Undoing:
			err = s.applyStep(ctx, k, p, 0, p.UndoneBy)
			p.State = Undone
		default:
			err = s.stepOrPause(ctx, k, p, plans, d.Revision+1)
		}
		if err != nil {
			return err
		}
	}
	if !reflect.DeepEqual(plans, plansOf(d)) {
		_, err = s.plans.Put(ctx, k.Record(), d.Revision, "", &plans)
	}
	return err
}

// stepOrPause performs the next step of p if it is safe. revision is the revision of the record
// that will store the step.
func (s *Service) stepOrPause(ctx context.Context, k naming.Key, p *Plan, plans []Plan, revision int64) error {
	reason := p.pauseReason(s.o.Naming.View(k), plans)
	if reason == "" && p.Kind == Drain && p.State == Shifting && s.causesOutage(ctx, k, p, plans) {
		reason = HeldLast
	}
	p.Held = reason
	if reason != "" {
		return nil
	}
	err := s.applyStep(ctx, k, p, p.Step+1, p.Author)
	p.recordStep(revision)
	return err
}

func unixMilliAfter(seconds float64) int64 { return time.Now().UnixMilli() + int64(seconds*1000) }

// recordStep advances the plan by one step. It schedules the next step relative to now, so that a
// delayed plan does not rush to catch up. revision is the revision of the record that will store
// the step.
func (p *Plan) recordStep(revision int64) {
	p.Step++
	switch {
	case p.Step < p.Steps:
		p.Due = unixMilliAfter(float64(p.Seconds) / float64(p.Steps-1))
	case p.Step == p.Steps && p.hasTarget(false):
		p.State = Confirming
		p.Shifted = revision
		p.Due = unixMilliAfter(float64(p.Timeout))
	default:
		p.State, p.Due = Done, 0
	}
}

// checkAcks starts the grace period when all subscribers have acknowledged or the timeout has passed.
func (s *Service) checkAcks(ctx context.Context, k naming.Key, p *Plan, d Delivery) {
	p.Delivery = d
	if d.Pending+d.SilentNodes == 0 || (p.Timeout > 0 && time.Now().UnixMilli() >= p.Due) {
		p.extendGraceForCache(s.callerCacheWarning(s.queryCallers(ctx, k))) // callers may have subscribed since the plan started
		p.State, p.Due = Settling, unixMilliAfter(float64(p.Grace))
	}
}

// applyStep writes the overrides and the rollout for a step; step 0 undoes the plan. A target whose
// override was changed outside the plan is marked as Released and left alone.
func (s *Service) applyStep(ctx context.Context, k naming.Key, p *Plan, step int, author string) error {
	p.Targets = slices.Clone(p.Targets)
	at := make([]naming.At, len(p.Targets))
	for i, t := range p.Targets {
		at[i] = t.address()
	}
	ctx = audit.With(ctx, &audit.Act{
		User: author, Job: "plan " + strconv.FormatInt(p.ID, 10), ID: fmt.Sprint("plan ", p.Started, step == 0), NoUndo: true, TimedStep: true, Protective: step == 0,
	})
	err := s.o.Naming.Steer(ctx, k, at, func(i int, o *naming.Overlay) bool {
		t := &p.Targets[i]
		next := t.overrideAfterStep(step, p.Steps)
		if next.matches(o) {
			return false
		}
		t.Released = !p.ownsOverride(t, o)
		o.Weight, o.Enabled = next.Weight, next.Enabled
		return !t.Released
	})
	if err != nil {
		return err
	}
	return s.writeRollout(ctx, k, p, step, author)
}
