package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	// retryInterval is the minimum time for which restored instances serve before they are drained
	// again. It also separates the retries of competing drains, so it must exceed the replication delay.
	retryInterval = time.Second
	maxRetryRank  = 5
)

// servicePhase is the state of an address drain in one service.
type servicePhase int

const (
	phaseHeld      servicePhase = iota // the instances serve until another instance can take over
	phaseDraining                      // the instances are drained while another instance serves
	phaseRestoring                     // the instances are being enabled again
	phaseForced                        // the instances are drained without further checks
)

// serviceDrain is the part of an addressDrain that concerns one service.
type serviceDrain struct {
	phase   servicePhase
	retryAt time.Time // restored instances are not drained before this time

	// The following fields are set only in a forced drain.
	change DrainChange
	losses []service.Warning
}

// keysIn returns the services that are in one of the phases.
func (d *addressDrain) keysIn(phases ...servicePhase) (keys []naming.Key) {
	for k, x := range d.services {
		if slices.Contains(phases, x.phase) {
			keys = append(keys, k)
		}
	}
	return keys
}

func (d *addressDrain) active() []naming.Key { return d.keysIn(phaseDraining, phaseForced) }
func (d *addressDrain) held() []naming.Key   { return d.keysIn(phaseHeld, phaseRestoring) }

func (d *addressDrain) isAtAddress(in *naming.Instance) bool {
	return slices.ContainsFunc(d.hosts, func(h naming.Host) bool { return h.Has(in) })
}

// selects reports whether an ordinary drain decides if callers get an instance.
func (d *addressDrain) selects(in *naming.Instance) bool {
	return d.isAtAddress(in) && in.Drainable() && !in.Kept()
}

// isDrained reports whether the drain selects instances of k, and all of them are drained.
func (d *addressDrain) isDrained(k naming.Key) bool {
	return d.hasInstance(k, true) && !d.hasInstance(k, false)
}

// impacts returns the effect of the drain on the callers of each service.
func (d *addressDrain) impacts(ctx context.Context, keys []naming.Key) map[naming.Key]gapImpact {
	n, gaps := d.s.o.Naming, make([]gap, len(keys))
	for i, k := range keys {
		gaps[i] = findGap(n.View(k), d.selects, func() *naming.View { return n.UndrainedView(k, d.selects) })
	}
	return d.s.queryImpact(ctx, gaps...)
}

// hasInstance reports whether the drain selects an instance of k with the given drain state.
func (d *addressDrain) hasInstance(k naming.Key, drained bool) bool {
	return slices.ContainsFunc(d.s.o.Naming.View(k).Instances, func(in *naming.Instance) bool { return in.Drained() == drained && d.selects(in) })
}

// checkReplacements decides in which services the instances are drained during this round. A
// service stays in its phase while the impact is unknown.
func (d *addressDrain) checkReplacements(ctx context.Context) {
	keys := d.keysIn(phaseHeld, phaseDraining)
	impacts := d.impacts(ctx, keys)
	for _, k := range keys {
		switch x, impact := d.services[k], impacts[k]; {
		case x.phase == phaseDraining && impact == impactOutage:
			x.phase, x.retryAt = phaseRestoring, time.Now().Add(d.retryDelay(k))
		case x.phase == phaseDraining, time.Now().Before(x.retryAt):
		case impact == impactNone:
			x.phase, d.stage = phaseDraining, stageDisabling
		case impact == impactOutage && d.isDrained(k): // drained by another request, perhaps with force
			x.phase, d.stage = phaseForced, stageDisabling
		}
	}
}

// retryDelay returns how long restored instances of k serve at least. Simultaneous drains that
// relied on each other's instances retry in address order, so that they do not collide again.
func (d *addressDrain) retryDelay(k naming.Key) time.Duration {
	rank := 1
	for _, in := range d.s.o.Naming.View(k).Instances {
		if d.selects(in) {
			break
		}
		if in.Drained() {
			rank++
		}
	}
	return time.Duration(min(rank, maxRetryRank)) * retryInterval
}

// restore enables the instances of the services in phaseRestoring. A service remains in that phase
// until every node has responded and this node has seen the result.
func (d *addressDrain) restore(ctx context.Context) {
	keys := d.keysIn(phaseRestoring)
	if len(keys) == 0 {
		return
	}
	ctx = context.WithoutCancel(ctx) // callers need the instances even if the request has just ended
	undone := d.s.queryDrain(ctx, &d.r.DrainTarget, drainUndo, keys)
	ended := d.s.queryDrain(ctx, &d.r.DrainTarget, drainEnd, keys)
	for _, k := range keys {
		if undone.SilentNodes+ended.SilentNodes == 0 && !d.hasInstance(k, true) {
			d.services[k].phase = phaseHeld
		}
	}
}
