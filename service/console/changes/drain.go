package changes

import (
	"context"

	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

// recordDrain records the instances of a harmful address drain. It records the undo of a drain only
// if the drain itself was recorded.
func (s *Service) recordDrain(ctx context.Context, changes []rollout.DrainChange) {
	act := audit.ActOf(ctx)
	if act == nil || len(changes) == 0 {
		return
	}
	s.catchUp(ctx) // another node may have run the drain
	from, latest := s.originOf(act), s.latestEvents(func(e *Event) bool { return e.Drain })
	for _, c := range changes {
		for _, in := range c.Instances {
			x := newSubject(kindInstance, c.Key.Namespace, c.Key.Group, c.Key.Service, formatInstancePart(in.Cluster, in.IP, in.Port))
			if c.Undo && (latest[x] == nil || addsCapacity(latest[x])) {
				continue
			}
			e := &Event{
				Subject: x, Action: actionUpdate, Drain: true,
				Before: encode(&instanceState{Weight: in.Weight, Enabled: !c.Undo}), After: encode(&instanceState{Weight: in.Weight, Enabled: c.Undo}),
			}
			from.At = c.At.UnixMilli()
			from.attribute(e)
			s.log.add(e)
			s.o.Changed(e)
		}
	}
	s.saveSoon()
}

// latestEvents returns the newest matching event of each subject.
func (s *Service) latestEvents(match func(*Event) bool) map[Subject]*Event {
	latest := map[Subject]*Event{}
	for _, e := range s.log.find(match) {
		if old := latest[e.Subject]; old == nil || newestFirst(e, old) < 0 {
			latest[e.Subject] = e
		}
	}
	return latest
}
