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

	"github.com/pharos-registry/pharos/service/health"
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

func (w *fakeRegistry) probe(ctx context.Context, _ *health.Target) health.Result {
	w.mu.Lock()
	w.checkTimes = append(w.checkTimes, time.Since(w.start))
	w.running++
	w.maxRunning = max(w.maxRunning, w.running)
	takes := w.latency
	w.mu.Unlock()
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running--
	if w.verdict == health.Pass {
		return health.Result{Verdict: health.Pass}
	}
	return health.Result{Verdict: w.verdict, Err: cmp.Or(w.reason, errors.New("no"))}
}

func (w *fakeRegistry) options() health.Options {
	return health.Options{
		Services: func(yield func(health.Key) bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			for k := range w.targets {
				if !yield(k) {
					return
				}
			}
		},
		Targets: func(k health.Key) []health.Target {
			w.mu.Lock()
			defer w.mu.Unlock()
			return slices.Clone(w.targets[k])
		},
		Report: func(_ context.Context, t health.Target, healthy bool) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			if err := w.reportErr; err != nil {
				w.reportErr = nil
				return err
			}
			w.reports = append(w.reports, fmt.Sprintf("%s %v", t.Address, healthy))
			for i := range w.targets[t.Key] {
				if x := &w.targets[t.Key][i]; x.IP == t.IP && x.Port == t.Port {
					x.Healthy = healthy
				}
			}
			return nil
		},
		Owns: func(string, uint16) bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return !w.notOwner
		},
		Switches: func() health.Switches {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.switches
		},
		Probes: map[string]health.Probe{health.TCP: w.probe, health.HTTP: w.probe, health.MySQL: w.probe},
		Log:    slog.New(slog.DiscardHandler),
	}
}

// set calls fn with the lock held.
func (w *fakeRegistry) set(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
}

// gaps returns the time of the first check and the milliseconds between checks, and clears the
// history.
func (w *fakeRegistry) gaps() (first time.Duration, gaps []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, at := range w.checkTimes {
		if i == 0 {
			first = at
			continue
		}
		gaps = append(gaps, int((at - w.checkTimes[i-1]).Milliseconds()))
	}
	w.checkTimes = nil
	return first, gaps
}

func (w *fakeRegistry) takeReports() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.reports
	w.reports = nil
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

func (w *fakeRegistry) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.checkTimes)
}
