package naming

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// The keys of the warnings about a loss of serving instances.
const (
	LastServing  = "last_serving_instance"
	CapacityLoss = "capacity_loss"
)

// LossWarnings returns a warning if a change from v to after would leave no serving instance, or
// fewer than half of them. Exactly half is normal after a switch between two versions.
func (v *View) LossWarnings(after *View) []service.Warning {
	had, left := v.Serving(), after.Serving()
	switch {
	case left == 0 && (had > 0 || (v.canRecover() && !after.canRecover())):
		return []service.Warning{{Key: LastServing, Message: "this change leaves no serving instance, so calls to the service will fail"}}
	case left*2 < had:
		return []service.Warning{{
			Key: CapacityLoss, Params: map[string]string{"before": strconv.Itoa(had), "after": strconv.Itoa(left)},
			Message: fmt.Sprintf("this change leaves %d of %d serving instances; make sure that the remaining capacity can handle all traffic", left, had),
		}}
	}
	return nil
}

// canRecover reports whether an instance would serve if it were healthy. Under the protection
// threshold, callers use such an instance already.
func (v *View) canRecover() bool {
	return slices.ContainsFunc(v.Served().Instances, func(in *Instance) bool {
		recovered := *in
		recovered.Healthy = true
		return recovered.Serving()
	})
}

// ViewAfter previews the View of a service after writes to its instances and their overlays. It
// stores nothing, and ignores the service keys of the writes.
func (s *Service) ViewAfter(k Key, writes []persistence.Op) *View {
	p := s.newProjection(k)
	for _, op := range writes {
		p.apply(op)
	}
	slices.SortStableFunc(p.reported, func(a, b Instance) int { return cmp.Or(cmp.Compare(a.IP, b.IP), cmp.Compare(a.Port, b.Port)) })
	v := p.view
	var off []bool
	for i := range p.reported {
		o := p.overlays[overlayKeyOf(&p.reported[i])]
		if in := p.canary.apply(s.kept.apply(k.Namespace, &p.reported[i]), o); !v.containsEqual(in) {
			v.add(in)
			off = append(off, in.Drained() || o.isSwitchedOff())
		}
	}
	if p.canary != nil && p.canary.Chosen != nil {
		v.applyRollout(p.canary, off)
	}
	return v
}

// projection is a private copy of a service, to which planned writes are applied.
type projection struct {
	interner *interner
	view     *View // without instances
	canary   *Rollout
	reported []Instance
	overlays map[overlayKey]*Overlay
}

func (r *Registry) newProjection(k Key) *projection {
	p := &projection{interner: r.interner, view: &View{Key: k, Grouped: k.Grouped()}, overlays: map[overlayKey]*Overlay{}}
	e := r.entry(k)
	if e == nil {
		return p
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p.canary, p.view.Exists, p.view.Ephemeral, p.view.Meta = e.canary, e.exists, e.ephemeral, e.meta
	for key := range e.overlays {
		p.overlays[key] = e.overlay(key)
	}
	for i, reg := range e.regs {
		if !e.isSuperseded(i) {
			p.reported = append(p.reported, *reg.reported)
		}
	}
	return p
}

func (p *projection) apply(op persistence.Op) {
	switch op := op.(type) {
	case persistence.PutOverlays:
		for _, row := range op.Overlays {
			p.overlays[overlayKey{row.IP, row.Port, row.Cluster}] = &Overlay{Weight: row.Weight, Enabled: row.Enabled, Metadata: p.parse(row.Metadata)}
		}
	case persistence.RemoveOverlays:
		for _, row := range op.Overlays {
			delete(p.overlays, overlayKey{row.IP, row.Port, row.Cluster})
		}
	case persistence.PutInstance:
		p.remove(op.IP, op.Port)
		p.reported = append(p.reported, Instance{
			IP: op.IP, Port: op.Port, Cluster: op.Cluster, Weight: op.Weight, Healthy: op.Healthy, Enabled: op.Enabled, Metadata: p.parse(op.Metadata),
		})
	case persistence.RemoveInstance:
		p.remove(op.IP, op.Port)
	case persistence.SetHealth:
		for i := range p.reported {
			if in := &p.reported[i]; in.IP == op.IP && in.Port == op.Port {
				in.Healthy = op.Healthy
			}
		}
	}
}

func (p *projection) remove(ip string, port uint16) {
	p.reported = slices.DeleteFunc(p.reported, func(in Instance) bool { return in.IP == ip && in.Port == port })
}

func (p *projection) parse(metadata string) *Metadata {
	m, _ := p.interner.parse(metadata) // as in a committed row, invalid metadata counts as empty
	return m
}
