//go:build linux

package cluster

import (
	"strings"
	"time"
)

// The extended suite checks every instance list that a client receives. It does not measure how
// fast a change spreads: an instance is required or forbidden once all nodes and subscribers were
// seen to agree on it.

// release records that the client of an instance is about to remove it.
func (g *ledger) release(i instance) {
	g.markUncertain(i, false)
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.required, i.String())
}

// hide records that a rollout gives a live instance no traffic.
func (g *ledger) hide(i instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.hidden[i.String()] = true
}

// pin turns the current state into requirements for all later lists. Call it after a comparison
// that started at began has succeeded.
func (g *ledger) pin(began time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	add := func(to map[string]time.Time, i string) {
		if to[i].IsZero() {
			to[i] = time.Now()
		}
	}
	for i := range g.live {
		if !g.hidden[i] && g.liveSince[i].Before(began) {
			add(g.required, i)
		}
	}
	for i := range g.deregistered {
		if _, doubted := g.maybe[i]; !doubted {
			add(g.forbidden, i)
		}
	}
}

// unpin permits lists to omit live instances until the next call to pin.
func (g *ledger) unpin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.required)
}

// violations returns the invariants that a list breaks. asOf is when the list was requested or
// pushed.
func (g *ledger) violations(service string, got map[string]bool, asOf time.Time) (wrong []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	served := false // otherwise a version at 0% takes over, as documented
	for i, since := range g.required {
		if !strings.HasPrefix(i, service+" ") || since.After(asOf) {
			continue
		}
		served = true
		if healthy, listed := got[i]; !listed {
			wrong = append(wrong, "omits "+i)
		} else if !healthy {
			wrong = append(wrong, "reports "+i+" as unhealthy")
		}
	}
	for i := range got {
		if since, ok := g.forbidden[i]; ok && since.Before(asOf) {
			wrong = append(wrong, "has the deregistered "+i)
		}
		if served && g.hidden[i] {
			wrong = append(wrong, "has "+i+", whose version is at 0%")
		}
	}
	return wrong
}

// checkList fails the test if a list breaks an invariant.
func (w *workload) checkList(source, service string, got map[string]bool, asOf time.Time) {
	if reason := formatProblems(source, w.ledger.violations(service, got, asOf)); reason != "" {
		w.violation("%s", reason)
	}
}

// violation fails the test, unless the clients are shutting down.
func (w *workload) violation(format string, args ...any) {
	if w.ctx.Err() == nil {
		w.l.t.Errorf(format, args...)
	}
}
