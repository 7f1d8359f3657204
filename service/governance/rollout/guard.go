package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	rolloutCheckInterval = time.Second
	unhealthyWindow      = 10 * time.Second // how long the canary must be unhealthy before the guard acts
)

// Alarm is an alarm that is firing for a service.
type Alarm struct {
	Key       naming.Key
	Condition string
	Fired     int64 // Unix milliseconds
}

// isGuarded reports whether the rollout has an active guard. A guard is inactive at 0% and after it
// has triggered. It is also inactive at 100%, because the old version may have been shut down by
// then.
func (x *ServiceRollout) isGuarded() bool {
	return x.Guard != "" && x.Share > 0 && x.Share < fullShare && (x.Stopped == nil || x.Stopped.Reason == "")
}

// lastDecisionTime returns when the rollout was last written, ignoring automatic steps, in Unix
// milliseconds. The guard ignores alarms that fired before this time, because the user could
// already see them and the rollout may be meant to fix them.
func lastDecisionTime(d records.Record[ServiceRollout]) int64 {
	if d.Value != nil && d.Value.Stepped == d.Revision {
		return d.Value.Decided
	}
	return d.Modified
}

func (x *ServiceRollout) guard() guardSettings {
	return guardSettings{x.Guard, x.HealthPath, x.HealthPort}
}

// observeRollout returns the members of a service rollout, given the previously observed members. v is
// the service under the rollout, and decidedAt is the result of lastDecisionTime.
func (s *Service) observeRollout(ctx context.Context, v *naming.View, x *ServiceRollout, author *string, ms members, decidedAt int64, probeAll bool) members {
	exits, partial := s.queryExits(ctx, exitQuery{Service: v.Key, Since: decidedAt})
	selected := selectorMatcher(x.Instances)
	isFirst := len(ms) == 0  // this is the first observation
	index := map[place]int{} // positions in ms
	for i := range ms {
		index[ms[i].place] = i
	}
	for _, in := range v.Instances {
		m := member{place: place{v.Key, in.IP, in.Port}, Canary: selected(in)}
		if i, known := index[m.place]; known {
			ms[i].Canary = m.Canary
			continue
		}
		if !isFirst {
			m.Joined = time.Now().UnixMilli()
			m.WarmUp = m.Joined
		}
		index[m.place] = len(ms)
		ms = append(ms, m)
	}
	if len(ms) > 0 && !slices.ContainsFunc(ms, func(m member) bool { return m.Canary }) {
		ms = append(ms, absentCanary(v.Key, x, exits, index))
	}
	s.probe(ctx, ms, x.guard(), s.rolloutPermissions(v.Key, author), probeAll)
	ms.update(func(naming.Key) *naming.View { return v }, exits, decidedAt, partial || s.o.Naming.Incomplete())
	if isFirst {
		ms.excusePath()
	}
	return ms.pruned(false)
}

// absentCanary returns a member that stands for a canary that this node has not seen. The canary is assumed
// to be the instance that left last, among the instances that are not in known.
func absentCanary(k naming.Key, x *ServiceRollout, exits map[place][]exit, known map[place]int) member {
	// Until an exit is found, last is a placeholder with port 0 and the selector as its address.
	last := exit{Service: k, IP: x.Instances, At: time.Now().UnixMilli()}
	for at, all := range exits {
		if _, ok := known[at]; !ok && (last.Port == 0 || all[len(all)-1].At > last.At) {
			last = all[len(all)-1]
		}
	}
	return member{place: last.place, Canary: true, Left: last.At}
}

// rolloutWatch holds what the leader has observed of a service rollout since a user last changed it.
type rolloutWatch struct {
	members    members
	failure    streak
	decided    int64 // see lastDecisionTime
	lastShared int64 // when the canary and the others last failed together, in Unix milliseconds
	lastSlow   time.Time
}

// rolloutMonitor holds the state that the leader carries from one pass over the rollouts to the next.
type rolloutMonitor struct {
	*Service
	watches   map[naming.Key]*rolloutWatch
	lastCheck time.Time
}

// checkRollouts advances the gradual increases that are due, and stops each guarded rollout whose
// canary keeps failing or whose service has a new alarm. While the registry may lack instances,
// only a health path can stop a rollout, and no percentage increases.
func (m *rolloutMonitor) checkRollouts(ctx context.Context) error {
	before := m.watches
	if time.Since(m.lastCheck) > unhealthyWindow { // another node has been the leader in the meantime
		before = nil
	}
	m.watches = map[naming.Key]*rolloutWatch{}
	defer func() { m.lastCheck = time.Now() }()
	alarms := sync.OnceValue(m.o.Alarms)
	var g errgroup.Group
	g.SetLimit(maxWorkers)
	for key, d := range m.rollouts.Records {
		k := naming.KeyOf(key)
		if (d.Value.Rise == nil && !d.Value.isGuarded()) || m.rollouts.Inherited(key) {
			continue
		}
		w := before[k]
		if w == nil || w.decided != lastDecisionTime(d) {
			w = &rolloutWatch{decided: lastDecisionTime(d)}
		}
		m.watches[k] = w
		g.Go(func() (err error) {
			if next, act := m.nextRollout(ctx, k, d, w, alarms); next != nil {
				ctx, cancel := context.WithTimeout(audit.With(ctx, act), stepTimeout)
				defer cancel()
				_, err = m.rollouts.Put(ctx, key, d.Revision, act.User, next)
			}
			return err
		})
	}
	if err := g.Wait(); !errors.Is(err, persistence.ErrConflict) {
		return err
	}
	return nil
}

// isSlowPass reports whether slowPassInterval has passed since last, and then sets last.
func isSlowPass(last *time.Time) bool {
	if time.Since(*last) < slowPassInterval {
		return false
	}
	*last = time.Now()
	return true
}

// stopReason returns why the guard must act, or "". It ignores the alarms of a shared outage.
func (w *rolloutWatch) stopReason(k naming.Key, current *sides, alarms []Alarm) string {
	if current.isSharedOutage() || current.canary.Healthy+current.others.Healthy == 0 {
		w.lastShared = time.Now().UnixMilli()
	}
	for _, a := range alarms {
		if a.Key != k || a.Condition == "service_down" || a.Fired <= w.lastShared {
			continue
		}
		// Only an alarm that fired after the user's last decision counts. If the decision time is in the
		// future, the order is unknown, and the alarm counts too.
		if a.Fired > w.decided || wallclock.IsFuture(w.decided) {
			return a.Condition
		}
	}
	if w.failure.observe(w.members.blamesCanary()) {
		return HeldUnhealthy
	}
	return ""
}

// nextRollout returns the value to store for a rollout now, and the job to attribute the write to. It
// returns nil if no change is due.
func (m *rolloutMonitor) nextRollout(ctx context.Context, k naming.Key, d records.Record[ServiceRollout], w *rolloutWatch, alarms func() []Alarm) (*ServiceRollout, *audit.Act) {
	x, since := d.Value, w.decided
	w.members = m.observeRollout(ctx, m.o.Naming.View(k), x, &d.Author, w.members, since, isSlowPass(&w.lastSlow))
	current := cmp.Or(w.members.byService()[k], new(sides))
	incomplete := m.o.Naming.Incomplete()
	if incomplete {
		alarms = func() []Alarm { return nil }
	}
	if x.isGuarded() {
		if reason := w.stopReason(k, current, alarms()); reason != "" {
			return x.withStop(x.Guard, reason), &audit.Act{Job: "split guard", Note: reason, ID: fmt.Sprint("split guard ", k, since), Protective: true}
		}
	}
	inDoubt := incomplete || slices.ContainsFunc(w.members, func(x member) bool { return x.Unknown })
	unhealthy := inDoubt || current.canary.isFailing() || current.canary.Healthy+current.canary.Unguarded == 0
	// A gradual increase pauses while the canary is unhealthy. Otherwise the canary would, on
	// recovering, get a percentage that it has never handled.
	if x.Rise == nil || unhealthy {
		return nil, nil
	}
	// Half an interval is added so that the step happens in the pass that is closest to its due time.
	if (wallclock.Age(d.Modified) + rolloutCheckInterval/2).Seconds() < x.Rise.Every {
		return nil, nil
	}
	next := *x
	next.Stepped = d.Revision + 1 // marks the new revision as an automatic step; see lastDecisionTime
	next.Decided = since
	next.Share = x.Rise.next(x.Share)
	if next.Share == x.Rise.Target {
		next.Rise = nil
		next.Baseline = next.baselineWith(m.o.Naming.View(k), false)
	}
	return &next, &audit.Act{User: d.Author, Job: "split", ID: fmt.Sprint("split ", k, since), TimedStep: true}
}
