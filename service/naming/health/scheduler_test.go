package health_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestIntervalAdaptsToResults(t *testing.T) {
	for _, c := range []struct {
		kind    string
		verdict health.Verdict
		takes   time.Duration
		want    int // the final interval, in ms
	}{
		{health.TCP, health.Pass, time.Millisecond, 1000},
		{health.HTTP, health.Pass, time.Millisecond, 500},
		{health.MySQL, health.Pass, time.Millisecond, 2000},
		{health.TCP, health.Soft, time.Millisecond, 5000}, // each soft failure counts as twice the interval
		{health.TCP, health.Hard, time.Millisecond, 5000},
		{health.MySQL, health.Unknown, time.Millisecond, 3000},
	} {
		t.Run(fmt.Sprintf("%s %d %v", c.kind, c.verdict, c.takes), func(t *testing.T) {
			withScheduler(t, []health.Target{target(1, c.kind, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
				w.set(func() { w.verdict, w.latency = c.verdict, c.takes })
				faketime.Pass(3 * time.Minute)
				first, gaps := w.gaps()
				if first < 2*time.Second || first > 7*time.Second {
					w.tb.Errorf("first check after %v, want 2 to 7 s", first)
				}
				if last := gaps[len(gaps)-1]; last < c.want-4 || last > c.want {
					w.tb.Errorf("the interval ends at %d ms, want %d; %v", last, c.want, gaps)
				}
			})
		})
	}
}

func TestIntervalIsMovingAverage(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.latency = 7 * time.Millisecond })
		faketime.Pass(2 * time.Minute)
		first, gaps := w.gaps()
		// The second round was scheduled when the first started, before its result was known.
		want := []int{int(first.Milliseconds())}
		for n := want[0]; len(want) < len(gaps); {
			n = min(max(int(0.75*float64(n)+0.25*7), 1000), 5000)
			want = append(want, n)
		}
		if d := gocmp.Diff(want, gaps); d != "" {
			w.tb.Errorf("waits between checks (-want +got):\n%s", d)
		}
	})
}

func TestChecksDoNotOverlap(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.latency = 10 * time.Minute })
		faketime.Pass(5 * time.Minute)
		w.set(func() {})
		if len(w.checkTimes) != 1 {
			w.tb.Errorf("%d checks of one instance at once", len(w.checkTimes))
		}
	})
}

func TestSoftFailuresInARow(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		until := func(n int) {
			for w.count() < n {
				faketime.Pass(time.Millisecond)
			}
			synctest.Wait()
		}
		w.set(func() { w.verdict = health.Soft })
		until(2)
		w.set(func() { w.verdict = health.Pass }) // one pass resets the failure count
		until(3)
		w.set(func() { w.verdict = health.Soft })
		until(5)
		if got := w.takeReports(); len(got) != 0 {
			w.tb.Fatalf("notified %v after two failures in a row", got)
		}
		until(6)
		faketime.Pass(time.Second)
		if d := gocmp.Diff([]string{"10.0.0.1:80 false"}, w.takeReports()); d != "" {
			w.tb.Fatal(d)
		}
		w.set(func() { w.verdict = health.Pass })
		n := w.count()
		until(n + 2)
		if got := w.takeReports(); len(got) != 0 {
			w.tb.Fatalf("notified %v after two successes in a row", got)
		}
		until(n + 3)
		faketime.Pass(time.Second)
		if d := gocmp.Diff([]string{"10.0.0.1:80 true"}, w.takeReports()); d != "" {
			w.tb.Fatal(d)
		}
	})
}

func TestHardFailureIsImmediate(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.verdict = health.Hard })
		faketime.Pass(8 * time.Second)
		if d := gocmp.Diff([]string{"10.0.0.1:80 false"}, w.takeReports()); d != "" {
			w.tb.Error(d)
		}
		faketime.Pass(time.Minute)
		if got := w.takeReports(); len(got) != 0 {
			w.tb.Errorf("notified again: %v", got)
		}
	})
}

func TestUnknownChangesNothing(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.verdict = health.Unknown })
		faketime.Pass(time.Hour)
		if got := w.takeReports(); len(got) != 0 {
			w.tb.Errorf("notified %v", got)
		}
	})
}

func TestSwitchAndOwner(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.switches.Check, w.verdict = false, health.Hard })
		faketime.Pass(time.Minute)
		w.set(func() { w.switches.Check, w.notOwner = true, true })
		faketime.Pass(time.Minute)
		if n := w.count(); n != 0 {
			w.tb.Errorf("checked %d times while switched off or owned by another node", n)
		}
		w.set(func() { w.notOwner = false })
		faketime.Pass(10 * time.Second)
		if d := gocmp.Diff([]string{"10.0.0.1:80 false"}, w.takeReports()); d != "" {
			w.tb.Error(d)
		}
	})
}

func TestCheckTimesSwitch(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.switches.Times, w.verdict = 1, health.Soft })
		for w.count() < 1 {
			faketime.Pass(time.Millisecond)
		}
		faketime.Pass(10 * time.Millisecond)
		if d := gocmp.Diff([]string{"10.0.0.1:80 false"}, w.takeReports()); d != "" {
			w.tb.Error(d)
		}
	})
}

func TestMadeCountsByType(t *testing.T) {
	targets := []health.Target{target(1, health.TCP, true), target(2, health.HTTP, true), target(3, health.HTTP, true)}
	withScheduler(t, targets, func(w *fakeRegistry, s *health.Scheduler) {
		faketime.Pass(20 * time.Second)
		synctest.Wait()
		tcp, http := s.Made(health.TCP), s.Made(health.HTTP)
		if tcp == 0 || http == 0 || tcp+http != int64(w.count()) || s.Made(health.MySQL) != 0 {
			t.Errorf("%d by TCP, %d by HTTP, of %d in all", tcp, http, w.count())
		}
	})
}

func TestFollowsTheRegistry(t *testing.T) {
	withScheduler(t, nil, func(w *fakeRegistry, s *health.Scheduler) {
		if s.Len() != 0 {
			w.tb.Fatal("checks without instances")
		}
		w.set(func() {
			w.targets[key] = []health.Target{target(1, health.TCP, true), target(2, health.HTTP, true), target(3, "NONE", true), target(4, "NOSUCH", true)}
		})
		s.Changed(key)
		synctest.Wait()
		if n := s.Len(); n != 2 {
			w.tb.Errorf("%d instances are checked, want those with a known type: 2", n)
		}
		w.set(func() { w.targets[key] = w.targets[key][1:3] })
		s.Changed(key)
		synctest.Wait()
		if n := s.Len(); n != 1 {
			w.tb.Errorf("%d instances are checked after one has gone, want 1", n)
		}
		w.set(func() { delete(w.targets, key) })
		faketime.Pass(2 * time.Minute) // no notification; the periodic resync finds the change
		if n := s.Len(); n != 0 {
			w.tb.Errorf("%d instances are checked, want 0", n)
		}
		w.gaps()
		faketime.Pass(time.Minute)
		if n := w.count(); n != 0 {
			w.tb.Errorf("%d checks of what is gone", n)
		}
	})
}

// A health change that could not be stored is detected and reported again.
func TestFailedReportIsRetried(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, true)}, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.verdict, w.reportErr = health.Hard, errors.New("no leader") })
		faketime.Pass(30 * time.Second)
		if d := gocmp.Diff([]string{"10.0.0.1:80 false"}, w.takeReports()); d != "" {
			w.tb.Error(d)
		}
	})
}

func TestChecksAreBoundedAndSpread(t *testing.T) {
	const n = 2000
	var targets []health.Target
	for i := range n {
		targets = append(targets, target(i, health.TCP, true))
	}
	withScheduler(t, targets, func(w *fakeRegistry, _ *health.Scheduler) {
		w.set(func() { w.latency = 500 * time.Millisecond })
		faketime.Pass(7500 * time.Millisecond)
		w.set(func() {})
		if w.maxRunning > 128 {
			w.tb.Errorf("%d checks at once", w.maxRunning)
		}
		perSecond := map[int]int{}
		for _, at := range w.checkTimes {
			perSecond[int(at.Seconds())]++
		}
		if len(w.checkTimes) < n/2 || len(perSecond) < 4 {
			w.tb.Errorf("%d first checks in seconds %v, want them spread", len(w.checkTimes), perSecond)
		}
	})
}

// Recheck checks an unhealthy instance early, and a single pass restores it.
func TestRecheck(t *testing.T) {
	withScheduler(t, []health.Target{target(1, health.TCP, false), target(2, "NONE", false)}, func(w *fakeRegistry, s *health.Scheduler) {
		w.set(func() { w.verdict = health.Hard })
		faketime.Pass(time.Minute)
		n := w.count()
		for range 10 {
			if !s.Recheck(key, "10.0.0.1", 80) {
				t.Error("it is not checked")
			}
			faketime.Pass(10 * time.Millisecond)
		}
		if more := w.count() - n; more > 1 {
			t.Errorf("checked %d times within 0.1 s", more)
		}
		w.set(func() { w.verdict = health.Pass })
		faketime.Pass(time.Second)
		s.Recheck(key, "10.0.0.1", 80)
		faketime.Pass(10 * time.Millisecond)
		if d := gocmp.Diff([]string{"10.0.0.1:80 true"}, w.takeReports()); d != "" {
			t.Error(d)
		}
		if s.Recheck(key, "10.0.0.2", 80) || s.Recheck(key, "10.0.0.3", 80) {
			t.Error("it is not checked")
		}
	})
}
