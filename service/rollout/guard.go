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
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	splitTick = time.Second
	sickFor   = 10 * time.Second // that the chosen side has to be unhealthy before the guard acts
)

// Alarm is one that fires for a service.
type Alarm struct {
	Key       naming.Key
	Condition string
	Fired     int64 // unix ms
}

// guarded reports whether the guard watches. It does not at 100 %, when the old version is shut down.
func (x *Split) guarded() bool {
	return x.Guard != "" && x.Share > 0 && x.Share < everything && (x.Stopped == nil || x.Stopped.Reason == "")
}

// decided returns when somebody last wrote the split, steps aside. An alarm that fired before
// that was known, and the rollout may well be its cure.
func decided(d doctable.Record[Split]) int64 {
	if d.Value.Stepped == d.Revision {
		return d.Value.Decided
	}
	return d.Modified
}

// sick reports whether the chosen side has no instance that serves, or more unhealthy than healthy ones.
func (x *Split) sick(v *naming.View) bool {
	chosen, healthy, unhealthy := matcher(x.Instances), 0, 0
	for _, in := range v.Instances {
		switch {
		case !in.Enabled || in.Weight <= 0 || !chosen(in):
		case in.Healthy:
			healthy++
		default:
			unhealthy++
		}
	}
	return healthy == 0 || unhealthy > healthy
}

// watch is what a leader remembers from round to round.
type watch struct {
	*Service

	sickSince map[naming.Key]time.Time
	last      time.Time
}

// round takes the steps of rises that are due, and stops the splits whose guards have a reason.
func (w *watch) round(ctx context.Context) error {
	before := w.sickSince
	if time.Since(w.last) > sickFor { // another node has led meanwhile
		before = nil
	}
	w.sickSince, w.last = map[naming.Key]time.Time{}, time.Now()
	alarms := sync.OnceValue(w.o.Alarms)
	var g errgroup.Group
	g.SetLimit(workers)
	for key, d := range w.splits.Records {
		k, x := naming.KeyOf(key), d.Value
		if x.Rise == nil && !x.guarded() || w.o.Naming.Incomplete() {
			continue
		}
		if x.sick(w.o.Naming.View(k)) {
			if w.sickSince[k] = before[k]; before[k].IsZero() {
				w.sickSince[k] = time.Now()
			}
		}
		if next, act := w.next(k, d, alarms); next != nil {
			g.Go(func() error {
				ctx, cancel := context.WithTimeout(audit.With(ctx, act), stepTime)
				defer cancel()
				_, err := w.splits.Put(ctx, key, d.Revision, act.User, next)
				return err
			})
		}
	}
	if err := g.Wait(); !errors.Is(err, persistence.ErrConflict) {
		return err
	}
	return nil
}

// next returns what is to become of a split now, nil if nothing, and the job that does it.
func (w *watch) next(k naming.Key, d doctable.Record[Split], alarms func() []Alarm) (*Split, *audit.Act) {
	x, since := d.Value, decided(d)
	sickSince, sick := w.sickSince[k]
	if x.guarded() {
		reason := ""
		if i := slices.IndexFunc(alarms(), func(a Alarm) bool { return a.Key == k && a.Fired > since }); i >= 0 {
			reason = alarms()[i].Condition
		} else if sick && min(time.Since(sickSince), time.Since(time.UnixMilli(since))) >= sickFor {
			reason = HeldUnhealthy
		}
		if reason != "" {
			return x.stopped(x.Guard, reason), &audit.Act{Job: "split guard", Note: reason, ID: fmt.Sprint("split guard ", k, since)}
		}
	}
	// A rise waits for its instances, which would otherwise come back to a share that they never had.
	if x.Rise == nil || sick || (time.Since(time.UnixMilli(d.Modified))+splitTick/2).Seconds() < x.Rise.Every {
		return nil, nil
	}
	next := *x
	next.Stepped, next.Decided = d.Revision+1, since
	if next.Share = max(math.Round((x.Share+x.Rise.Step)*100)/100, minShare); next.Share > x.Rise.Target-x.Rise.Step/2 {
		next.Share, next.Rise = x.Rise.Target, nil
		next.Baseline = next.baselineWith(w.o.Naming.View(k), false)
	}
	return &next, &audit.Act{User: d.Author, Job: "split", ID: fmt.Sprint("split ", k, since), TimedStep: true}
}
