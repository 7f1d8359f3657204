package zones

import (
	"context"
	"maps"
	"strings"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service/naming/health"
)

// Checks runs the health checks of address records. Each node that serves DNS runs its own checks,
// so its responses reflect failures even while the cluster has no leader.
type Checks struct {
	scheduler *health.Scheduler
	states    atomic.Pointer[map[health.Key]*checkState]
}

// checkState is the state of one health check. An address is healthy until a check fails.
type checkState struct {
	target health.Target
	down   atomic.Bool
}

func checkKeyOf(e *Entry) health.Key {
	return health.Key{Namespace: "DNS", Group: e.Check, Service: e.Value}
}

func newChecks(s *Service) *Checks {
	c := &Checks{}
	c.states.Store(&map[health.Key]*checkState{})
	c.scheduler = health.New(health.Options{
		Services: func(yield func(health.Key) bool) { maps.Keys(*c.states.Load())(yield) },
		Targets: func(k health.Key) []health.Target {
			x := (*c.states.Load())[k]
			if x == nil {
				return nil
			}
			t := x.target
			t.Healthy = !x.down.Load()
			return []health.Target{t}
		},
		Report: func(_ context.Context, t health.Target, healthy bool) error {
			if x := (*c.states.Load())[t.Key]; x != nil {
				x.down.Store(!healthy)
			}
			return nil
		},
		Switches: s.o.Switches, Probes: s.o.Probes, Log: s.o.Log,
	})
	return c
}

// Run runs the health checks until ctx is canceled.
func (c *Checks) Run(ctx context.Context) error { return c.scheduler.Run(ctx) }

// syncTargets updates the set of health checks to match zones. Records with the same address and
// check share their state.
func (c *Checks) syncTargets(zones map[string]*Zone) {
	old, next := *c.states.Load(), map[health.Key]*checkState{}
	for _, z := range zones {
		for _, e := range z.Entries {
			if e.Check == "" {
				continue
			}
			k := checkKeyOf(e)
			next[k] = old[k]
			if next[k] == nil {
				next[k] = &checkState{target: targetOf(e)}
			}
		}
	}
	c.states.Store(&next)
	for _, m := range []map[health.Key]*checkState{old, next} {
		for k := range m {
			if old[k] != next[k] {
				c.scheduler.Changed(k)
			}
		}
	}
}

func targetOf(e *Entry) health.Target {
	kind, _, _ := strings.Cut(e.Check, ":")
	port, path := e.checkTarget()
	return health.Target{Key: checkKeyOf(e), IP: e.Value, Port: port, Type: strings.ToUpper(kind), Address: health.Address(e.Value, int(port)), Path: path}
}

// Down reports whether the health check of e is failing.
func (c *Checks) Down(e *Entry) bool {
	if e.Check == "" {
		return false
	}
	x := (*c.states.Load())[checkKeyOf(e)]
	return x != nil && x.down.Load()
}

// Cause returns the reason why the health check of e fails or cannot run, or "".
func (c *Checks) Cause(e *Entry) string {
	port, _ := e.checkTarget()
	text, _ := c.scheduler.Cause(checkKeyOf(e), e.Value, port, !c.Down(e))
	return text
}
