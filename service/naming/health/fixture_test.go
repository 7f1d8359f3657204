package health_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming/health"
)

// fakeRegistry supplies the scheduler's Options, with a probe whose results the test controls.
type fakeRegistry struct {
	tb    testing.TB
	start time.Time

	mu         sync.Mutex
	targets    map[health.Key][]health.Target
	switches   health.Switches
	notOwner   bool
	verdict    health.Verdict
	reason     error // nil means a generic error
	latency    time.Duration
	reportErr  error // returned by the next Report
	checkTimes []time.Duration
	running    int
	maxRunning int
	reports    []string
}

func newFakeRegistry(tb testing.TB) *fakeRegistry {
	tb.Helper()
	return &fakeRegistry{
		tb: tb, start: time.Now(), targets: map[health.Key][]health.Target{}, verdict: health.Pass,
		switches: health.Switches{
			Check: true, Times: 3,
			HTTP:  health.Params{Max: 5000, Min: 500, Factor: 0.85},
			TCP:   health.Params{Max: 5000, Min: 1000, Factor: 0.75},
			MySQL: health.Params{Max: 3000, Min: 2000, Factor: 0.65},
		},
	}
}

func (f *fakeRegistry) probe(ctx context.Context, _ *health.Target) health.Result {
	f.mu.Lock()
	f.checkTimes = append(f.checkTimes, time.Since(f.start))
	f.running++
	f.maxRunning = max(f.maxRunning, f.running)
	takes := f.latency
	f.mu.Unlock()
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running--
	if f.verdict == health.Pass {
		return health.Result{Verdict: health.Pass}
	}
	return health.Result{Verdict: f.verdict, Err: cmp.Or(f.reason, errors.New("no"))}
}

func (f *fakeRegistry) options() health.Options {
	return health.Options{
		Services: func(yield func(health.Key) bool) {
			f.mu.Lock()
			defer f.mu.Unlock()
			for k := range f.targets {
				if !yield(k) {
					return
				}
			}
		},
		Targets: func(k health.Key) []health.Target {
			f.mu.Lock()
			defer f.mu.Unlock()
			return slices.Clone(f.targets[k])
		},
		Report: func(_ context.Context, t health.Target, healthy bool) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			if err := f.reportErr; err != nil {
				f.reportErr = nil
				return err
			}
			f.reports = append(f.reports, fmt.Sprintf("%s %v", t.Address, healthy))
			for i := range f.targets[t.Key] {
				if x := &f.targets[t.Key][i]; x.IP == t.IP && x.Port == t.Port {
					x.Healthy = healthy
				}
			}
			return nil
		},
		Owns: func(string, uint16) bool {
			f.mu.Lock()
			defer f.mu.Unlock()
			return !f.notOwner
		},
		Switches: func() health.Switches {
			f.mu.Lock()
			defer f.mu.Unlock()
			return f.switches
		},
		Probes: map[string]health.Probe{health.TCP: f.probe, health.HTTP: f.probe, health.MySQL: f.probe},
		Log:    slog.New(slog.DiscardHandler),
	}
}

// set calls fn with the lock held.
func (f *fakeRegistry) set(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
}

// gaps returns the time of the first check and the milliseconds between checks, and clears the
// history.
func (f *fakeRegistry) gaps() (first time.Duration, gaps []int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, at := range f.checkTimes {
		if i == 0 {
			first = at
			continue
		}
		gaps = append(gaps, int((at - f.checkTimes[i-1]).Milliseconds()))
	}
	f.checkTimes = nil
	return first, gaps
}

func (f *fakeRegistry) takeReports() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.reports
	f.reports = nil
	return r
}

var key = health.Key{Namespace: "public", Group: "DEFAULT_GROUP", Service: "s"}

func target(i int, kind string, healthy bool) health.Target {
	ip := fmt.Sprintf("10.0.%d.%d", i/250, i%250)
	return health.Target{Key: key, IP: ip, Port: 80, Address: ip + ":80", Type: kind, Healthy: healthy}
}

// withScheduler runs fn under fake time with a running scheduler for the targets.
func withScheduler(t *testing.T, targets []health.Target, fn func(w *fakeRegistry, s *health.Scheduler)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newFakeRegistry(t)
		w.targets[key] = targets
		s := health.New(w.options())
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- s.Run(ctx) }()
		synctest.Wait()
		fn(w, s)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func (f *fakeRegistry) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.checkTimes)
}
