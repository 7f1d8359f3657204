package sla

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// retire stops measuring a service that has just stopped as expected, without counting an outage.
func (r *record) retire(c *clock) {
	if today := r.accrue(c); today.Outages > 0 {
		today.Outages--
	}
	r.stopMeasuring(c)
}

// retireSuperseded finds the troubled services that another service has replaced, and stops
// measuring those that are down.
func (s *Service) retireSuperseded(ctx context.Context) {
	if s.o.Superseded == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	s.mu.RLock()
	keys := slices.Collect(maps.Keys(s.troubled))
	s.mu.RUnlock()
	keys = slices.DeleteFunc(keys, func(k naming.Key) bool { return ctx.Err() != nil || !s.o.Superseded(ctx, k) })

	s.mu.Lock()
	defer s.mu.Unlock()
	s.superseded = map[naming.Key]bool{}
	for _, k := range keys {
		s.superseded[k] = true
		r := s.records[k]
		switch {
		case r == nil || r.Ended || !r.isDown():
			continue
		case r.Trouble.DownSince == s.clock.Now:
			r.retire(&s.clock)
		default: // the service was down before its replacement started
			r.stopMeasuring(&s.clock)
		}
		s.unsaved[k] = r
	}
}
