package rollout

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	splitCheckInterval = time.Second
	unhealthyWindow    = 10 * time.Second // how long the canary must be unhealthy before the guard acts
)

// Alarm is an alarm that is firing for a service.
type Alarm struct {
	Key       naming.Key
	Condition string
	Fired     int64 // Unix milliseconds
}

// isGuarded reports whether the split has an active guard. A guard is inactive at 0% and after it
// has triggered. It is also inactive at 100%, because the old version may have been shut down by
// then.
func (x *Split) isGuarded() bool {
	return x.Guard != "" && x.Share > 0 && x.Share < fullShare && (x.Stopped == nil || x.Stopped.Reason == "")
}

// lastDecisionTime returns when the split was last written, ignoring automatic steps, in Unix
// milliseconds. The guard ignores alarms that fired before this time, because the user could
// already see them and the rollout may be meant to fix them.
func lastDecisionTime(d doctable.Record[Split]) int64 {
	if d.Value.Stepped == d.Revision {
		return d.Value.Decided
	}
	return d.Modified
}

// isCanaryUnhealthy reports whether the canary has no serving instance, or more unhealthy instances
// than healthy ones. Disabled and zero-weight instances do not count.
func (x *Split) isCanaryUnhealthy(v *naming.View) bool {
	selected, healthy, unhealthy := selectorMatcher(x.Instances), 0, 0
	for _, in := range v.Instances {
		switch {
		case !in.Enabled || in.Weight <= 0 || !selected(in):
		case in.Healthy:
			healthy++
		default:
			unhealthy++
		}
	}
	return healthy == 0 || unhealthy > healthy
}

// splitMonitor holds the state that the leader carries from one pass over the splits to the next.
type splitMonitor struct {
	*Service

	unhealthySince map[naming.Key]time.Time
	lastCheck      time.Time
}

// checkSplits advances the gradual increases that are due, and stops each guarded rollout whose
// canary stays unhealthy or whose service has a new alarm. It changes nothing while the registry
// may lack instances.
func (m *splitMonitor) checkSplits(ctx context.Context) error {
	before := m.unhealthySince
	if time.Since(m.lastCheck) > unhealthyWindow { // another node has been the leader in the meantime
		before = nil
	}
	m.unhealthySince, m.lastCheck = map[naming.Key]time.Time{}, time.Now()
	alarms := sync.OnceValue(m.o.Alarms)
	var g errgroup.Group
	g.SetLimit(maxWorkers)
	for key, d := range m.splits.Records {
		k, x := naming.KeyOf(key), d.Value
		if x.Rise == nil && !x.isGuarded() || m.o.Naming.Incomplete() {
			continue
		}
		if x.isCanaryUnhealthy(m.o.Naming.View(k)) {
			if m.unhealthySince[k] = before[k]; before[k].IsZero() {
				m.unhealthySince[k] = time.Now()
			}
		}
		if next, act := m.nextSplit(k, d, alarms); next != nil {
			g.Go(func() error {
				ctx, cancel := context.WithTimeout(audit.With(ctx, act), stepTimeout)
				defer cancel()
				_, err := m.splits.Put(ctx, key, d.Revision, act.User, next)
				return err
			})
		}
	}
	if err := g.Wait(); !errors.Is(err, persistence.ErrConflict) {
		return err
	}
	return nil
}

// nextSplit returns the value to store for a split now, and the job to attribute the write to. It
// returns nil if no change is due.
func (m *splitMonitor) nextSplit(k naming.Key, d doctable.Record[Split], alarms func() []Alarm) (*Split, *audit.Act) {
	x, since := d.Value, lastDecisionTime(d)
	unhealthySince, unhealthy := m.unhealthySince[k]
	if x.isGuarded() {
		reason := ""
		if i := slices.IndexFunc(alarms(), func(a Alarm) bool { return a.Key == k && (a.Fired > since || wallclock.IsFuture(since)) }); i >= 0 {
			reason = alarms()[i].Condition
		} else if unhealthy && min(time.Since(unhealthySince), wallclock.Age(since)) >= unhealthyWindow {
			reason = HeldUnhealthy
		}
		if reason != "" {
			return x.withStop(x.Guard, reason), &audit.Act{Job: "split guard", Note: reason, ID: fmt.Sprint("split guard ", k, since), Protective: true}
		}
	}
	// A gradual increase pauses while the canary is unhealthy. Otherwise the canary would, on
	// recovering, get a percentage that it has never handled.
	if x.Rise == nil || unhealthy || (wallclock.Age(d.Modified)+splitCheckInterval/2).Seconds() < x.Rise.Every {
		return nil, nil
	}
	next := *x
	next.Stepped, next.Decided = d.Revision+1, since
	if next.Share = max(math.Round((x.Share+x.Rise.Step)*100)/100, minShare); next.Share > x.Rise.Target-x.Rise.Step/2 {
		next.Share, next.Rise = x.Rise.Target, nil
		next.Baseline = next.baselineWith(m.o.Naming.View(k), false)
	}
	return &next, &audit.Act{User: d.Author, Job: "split", ID: fmt.Sprint("split ", k, since), TimedStep: true}
}
