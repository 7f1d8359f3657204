package rollout

import (
	"context"
	"maps"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// DrainChange lists the instances of one service that an address drain disabled, or that its undo restored.
type DrainChange struct {
	Key       naming.Key
	Instances []*naming.Instance
	At        time.Time
	Undo      bool
}

// OnDrain sets the function that is called when a forced drain takes all or most of a service's
// capacity, and when any drain is undone. Call OnDrain before the node serves requests.
func (s *Service) OnDrain(fn func(context.Context, []DrainChange)) { s.onDrain = fn }

// pendingChange returns the change that the drain, or its undo, is about to make to k.
func (d *addressDrain) pendingChange(k naming.Key, undo bool) DrainChange {
	c := DrainChange{Key: k, At: time.Now(), Undo: undo}
	for _, in := range d.s.o.Naming.View(k).Instances {
		if in.Drained() == undo && d.selects(in) {
			c.Instances = append(c.Instances, in)
		}
	}
	return c
}

// checkLosses finds the services that a forced drain has left with little or no capacity. It checks
// the result instead of a prediction, because simultaneous drains can cause a loss together.
func (d *addressDrain) checkLosses(ctx context.Context) {
	if !d.r.Force || d.r.kept != nil || d.stage == stageSettling {
		return
	}
	var changes []DrainChange
	for k, x := range d.services {
		if len(x.losses) > 0 || d.hasInstance(k, false) {
			continue
		}
		x.losses = d.s.o.Naming.UndrainedView(k, d.selects).LossWarnings(d.s.o.Naming.View(k))
		if len(x.losses) > 0 {
			changes = append(changes, x.change)
		}
	}
	d.s.onDrain(ctx, changes)
}

// lossWarnings returns each distinct loss warning once, with the names of its services.
func (d *addressDrain) lossWarnings() (all []service.Warning) {
	keys := map[string][]naming.Key{}
	for _, k := range sortedKeys(d.active()) {
		for _, w := range d.services[k].losses {
			keys[w.Message] = append(keys[w.Message], k)
			if len(keys[w.Message]) == 1 {
				all = append(all, w)
			}
		}
	}
	for i, w := range all {
		names := formatServices(keys[w.Message])
		all[i].Message, all[i].Params = names+": "+w.Message, map[string]string{"services": names}
		maps.Copy(all[i].Params, w.Params)
	}
	return all
}
