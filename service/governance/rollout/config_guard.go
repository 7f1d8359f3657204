package rollout

import (
	"cmp"
	"context"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/leftover"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

const (
	maxGuardChecks = 64 // concurrent
	// maxEndedGuards limits the records that only retain an outcome, and a health path to suggest.
	maxEndedGuards = 50
	// publishGrace is how long a new guard waits for its rollout to appear.
	publishGrace = time.Minute
	// withdrawalAlarmTime is how long the alarm of a rollback lasts at least.
	withdrawalAlarmTime = time.Minute
	// withdrawalNote starts the note of a rollback. It identifies stored rows, so it must not change.
	withdrawalNote = "Rolled back by the guard: the new version failed on "
)

// configWatch holds what the leader remembers of a guard without storing it.
type configWatch struct {
	id          string // the configGuard.ID that this state belongs to
	failure     streak
	stage       stageClock
	added       addedKeys
	base        string    // the MD5 of a main version whose changes the rollout includes
	lastSlow    time.Time // see isSlowPass; the zero value forces a slow pass
	lastCheck   time.Time
	lastFailing time.Time // when a former canary last failed after the end of the rollout
	due         bool      // a step or a repair must follow this check
}

// Run checks the guards while this node is the leader. It returns when ctx is canceled.
func (c *Configs) Run(ctx context.Context) error {
	var watches map[records.Key]*configWatch
	loop := service.LeaderLoop{Name: "guard config rollouts", Leads: c.s.o.Leads, Elected: c.s.o.Elected, Every: rolloutCheckInterval, Log: c.o.Store.Log}
	return loop.Run(ctx, func(ctx context.Context) error {
		var g errgroup.Group
		g.SetLimit(maxGuardChecks)
		before := watches
		watches = map[records.Key]*configWatch{}
		for key, r := range c.guards.Records {
			if c.guards.Inherited(key) {
				continue
			}
			w := before[key]
			// Start over if a user has changed the guard, or if this node has not checked it for a while.
			if w == nil || w.id != r.Value.ID || time.Since(w.lastCheck) > unhealthyWindow {
				w = &configWatch{id: r.Value.ID}
			}
			watches[key] = w
			g.Go(func() error { return c.check(ctx, key, r, w) })
		}
		g.Go(func() error { return c.forgetOldest(ctx) })
		if err := g.Wait(); !errors.Is(err, persistence.ErrConflict) {
			return err
		}
		return nil
	})
}

// forgetOldest deletes the oldest ended guard if there are too many.
func (c *Configs) forgetOldest(ctx context.Context) (err error) {
	var oldest records.Record[configGuard]
	ended, oldestKey := 0, records.Key{}
	for key, r := range c.guards.Records {
		if g := r.Value; g.Withdrawn && len(g.Members) == 0 && !g.wasRolledBack() && wallclock.Age(g.Ended) > publishGrace && !c.guards.Inherited(key) {
			ended++
			if ended == 1 || r.Modified < oldest.Modified {
				oldest, oldestKey = r, key
			}
		}
	}
	if ended > maxEndedGuards {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		_, err = c.guards.Put(ctx, oldestKey, oldest.Revision, "", nil)
	}
	return err
}

// check stores the next state of a guard, and then performs the step or the repair that is due. The write
// fails if a user has changed the guard, or if this node is no longer the leader.
func (c *Configs) check(ctx context.Context, key records.Key, r records.Record[configGuard], w *configWatch) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	k := guardedConfig(key)
	w.due = false
	next, err := c.advance(ctx, k, *r.Value, w)
	w.lastCheck = time.Now()
	if err == nil && (w.due || !reflect.DeepEqual(next, r.Value)) {
		r.Revision, err = c.guards.Put(ctx, key, r.Revision, "", next)
	}
	if err != nil || !w.due {
		return err
	}
	g := *next
	if g.Withdrawn {
		if err = c.repairCanaries(ctx, k, &g); err == nil {
			return nil
		}
		g.Repair = repairImpossible
		if config.Transient(err) {
			g.Repair = "" // nothing was sent
		}
	} else {
		err = c.performStep(ctx, k, &g, w.base)
		_, overtaken := errors.AsType[*config.OvertakenError](err)
		if err == nil || config.Transient(err) || overtaken { // the next check sees what has changed
			return err
		}
		// The step was rejected. Return to the percentage in the actual target list, and pause.
		g.Auto.Share = newAutoRollout(g.Auto.Seconds, g.Target).Share
		g.Auto.Paused = because(reasonRejected)
		g.Auto.Paused.Message += ": " + service.Text(err)
	}
	_, err = c.guards.Put(ctx, key, r.Revision, "", &g)
	return err
}

// advance returns the next state of a guard, or nil to delete it. The decision to roll back is stored
// before the rollback, so that a new leader completes it.
func (c *Configs) advance(ctx context.Context, k config.Key, g configGuard, w *configWatch) (*configGuard, error) {
	grays := c.o.Configs.Cache().Get(k).Grays()
	i := slices.IndexFunc(grays, func(x config.GrayCopy) bool { return x.Name == persistence.BetaName })
	switch {
	case g.Withdrawn:
		return c.followEnded(ctx, k, &g, w), nil
	case g.wasRolledBack():
		return c.withdraw(ctx, k, &g)
	case i < 0 && g.MD5 == "" && wallclock.Age(g.Since) < publishGrace:
		// A guard is stored before its rollout is published, so wait for the rollout.
	case i < 0:
		return &g, c.recordEnd(ctx, k, &g, w)
	default:
		if g.MD5 != "" && g.MD5 != grays[i].MD5 { // the content has changed, so earlier failures do not count
			g.Since = time.Now().UnixMilli()
			g.Stopped = nil
			w.failure = streak{}
		}
		g.MD5, g.Target = grays[i].MD5, strings.Join(grays[i].IPs, ",")
		o := c.observe(ctx, k, &g, w)
		c.updateAddedKeys(ctx, k, &w.added)
		o.stopIfFailing(&g, w)
		if g.wasRolledBack() { // stored with the decision, so that the alarm's first notification has it
			g.Leftover = c.findLeftover(ctx, k, &g, &w.added)
		}
		w.due = g.Auto.Seconds > 0 && g.Stopped == nil && !g.isPaused() && o.planStep(ctx, &g, w)
	}
	return &g, nil
}

// recordEnd records a promotion, or a rollback by a user. It reads the database, because the cache may lag.
func (c *Configs) recordEnd(ctx context.Context, k config.Key, g *configGuard, w *configWatch) error {
	if row, err := c.o.Configs.Gray(ctx, k, persistence.BetaName); err != nil || row != nil {
		return err
	}
	main, err := c.o.Configs.Detail(ctx, k)
	g.markWithdrawn()
	if g.MD5 == "" || (main != nil && main.MD5 == g.MD5) { // the leader never saw the rollout, or it was promoted
		g.Members, g.Stopped = nil, &configStop{}
	} else {
		g.Leftover = c.findLeftover(ctx, k, g, &w.added)
	}
	g.Auto.Promoted = g.Auto.Seconds > 0 && main != nil && main.MD5 == g.Auto.MD5
	return err
}

// followEnded returns the next state of a guard whose rollout has ended, or nil to delete the guard.
func (c *Configs) followEnded(ctx context.Context, k config.Key, g *configGuard, w *configWatch) *configGuard {
	main := c.o.Configs.Copy(k, "")
	switch {
	case main == nil:
		return nil
	case c.o.Configs.Copy(k, persistence.BetaName) != nil: // another rollout has started, unless the cache lags
		if row, _ := c.o.Configs.Gray(ctx, k, persistence.BetaName); row != nil {
			g.Members, g.Stopped, g.Auto, g.Leftover = nil, &configStop{}, autoRollout{}, leftover.Report{}
		}
	case len(g.Members) > 0:
		w.due = c.followRecovery(ctx, k, g, w)
	case g.hasLeftover() && main.Modified <= g.Ended && wallclock.Age(g.Ended) <= planTTL:
		// Continue to report the leftover keys, also after a user's rollback, which does not set Stopped.At.
	case main.Modified > g.Stopped.At, wallclock.Age(g.Stopped.At) > planTTL: // no longer worth reporting
		g.Leftover = leftover.Report{}
		g.Stopped, g.Readers = new(configStop), nil
		if g.HealthPath == "" && g.Auto.Seconds == 0 { // there is no path to suggest, and no outcome to show
			return nil
		}
	}
	return g
}

// observe probes and updates the members of g.
func (c *Configs) observe(ctx context.Context, k config.Key, g *configGuard, w *configWatch) *observation {
	o := c.resume(k, g)
	o.quick = !isSlowPass(&w.lastSlow)
	o.run(ctx)
	c.s.probe(ctx, o.members, g.guardSettings, writableBy(c.o.Auth.Viewer(g.Author)), !o.quick)
	o.update()
	o.recordEvidence(g.HealthPath != "")
	o.members = o.members.pruned(o.automatic)
	g.Members = o.members
	return o
}

// stopIfFailing stops the rollout if its canaries keep failing.
func (o *observation) stopIfFailing(g *configGuard, w *configWatch) {
	k := o.key
	mustStop := w.failure.observe(o.verdict().Verdict == verdictFailing && o.blames())
	if mustStop && g.Stopped == nil {
		others := slices.DeleteFunc(slices.Clone(g.Members), func(m member) bool { return m.Canary })
		share := math.Round(fullShare * float64(len(g.Members)-len(others)) / float64(len(g.Members)))
		g.Stopped = &configStop{Stop: Stop{g.Action, share, HeldUnhealthy}, At: time.Now().UnixMilli(), Addresses: formatNames(g.Members.failedCanaries())}
		if i := slices.IndexFunc(g.Members, func(m member) bool { return m.Canary && m.state() == healthFailed }); i >= 0 {
			first := &g.Members[i]
			g.Stopped.Fault, g.FailedService = first.Fault, first.Service
			if first.Fault == faultPath {
				g.Stopped.PathError = first.PathError
			}
		}
		o.o.Store.Log.Warn("guard is stopping a config rollout", "namespace", service.NamespaceID(k.Tenant), "group", k.Group, "config", k.DataID,
			"action", g.Action, "failed", g.Stopped.Addresses, "fault", g.Stopped.Fault)
	}
}

// withdraw removes the rollout, unless its content has been replaced. This needs no approval.
func (c *Configs) withdraw(ctx context.Context, k config.Key, g *configGuard) (*configGuard, error) {
	note := withdrawalNote + g.Stopped.Addresses
	ctx = audit.With(ctx, &audit.Act{Job: configGuardKind, Note: note, ID: g.ID, Protective: true})
	err := c.o.Configs.RemoveGray(ctx, k, persistence.BetaName, g.MD5, config.Author{Note: note})
	if service.Is(err, service.Stale) {
		g.Stopped, g.Leftover = nil, leftover.Report{}
		return g, nil
	}
	g.markWithdrawn()
	return g, err
}

// GuardJob returns the name of the guard's job if a guard made the release, or else "". The config
// history records no jobs, but every request has a user or an address.
func GuardJob(r *config.Release) string {
	if r.Gray != "" && r.User == "" && r.Address == "" && strings.HasPrefix(r.Note, withdrawalNote) {
		return configGuardKind
	}
	return ""
}

// Stopped calls report for each rollout that has paused itself, that its guard has just rolled back, or
// whose canaries have not recovered since. addresses lists the canaries that are the cause.
func (c *Configs) Stopped(report func(subject service.Subject, stop Stop, addresses string)) {
	for key, r := range c.guards.Records {
		g, subject := r.Value, configSubject(guardedConfig(key))
		switch {
		case g.Stopped == nil:
			if p := g.Auto.Paused; p.Reason != "" && p.Reason != reasonOperator {
				report(subject, Stop{stopPause, g.Auto.Share, p.Reason}, p.Addresses)
			}
		case !g.Withdrawn, g.wasRolledBack() && wallclock.Age(cmp.Or(g.Ended, r.Modified)) < withdrawalAlarmTime:
			report(subject, g.Stopped.Stop, g.Stopped.Addresses)
		case len(g.Members) > 0 && g.Stopped.Act != "":
			report(subject, Stop{stopRollBack, g.Stopped.From, g.Stopped.Reason}, g.Stopped.Addresses)
		}
	}
}
