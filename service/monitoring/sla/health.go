package sla

import (
	"slices"

	"github.com/pharos-registry/pharos/service/naming"
)

// Values of Health.Level.
const (
	LevelBad  = "bad"  // no instance serves
	LevelWarn = "warn" // a registered instance does not serve, or the service is Shrunk or Flapping
	LevelOK   = "ok"
	LevelIdle = "idle" // no instances are expected, and there are none or they are about to expire
)

// Health is the severity and the instance counts that every page shows for a service.
type Health struct {
	Level   string `json:"level" enum:"bad,idle,ok,warn"`
	Serving int    `json:"serving"`
	// Expected is the number of registered instances, except those on standby in a rollout.
	// Instances that have left count only while the service is Down or Shrunk, so a scale-down
	// within the objective is not a fault.
	Expected int `json:"expected"`
}

// HealthWith combines a status with the current instance counts. The status follows the registry with
// a delay, so the counts take precedence.
func (st Status) HealthWith(serving, instances int) Health {
	h := Health{Level: LevelOK, Serving: serving, Expected: instances}
	if st.State == Shrunk || (st.State == Down && serving == 0) {
		h.Expected = max(instances, int(st.Usual))
	}
	switch {
	case instances == 0 && st.State != Down, serving == 0 && st.trial:
		h.Level = LevelIdle
	case serving == 0:
		h.Level = LevelBad
	case serving < h.Expected, st.State == Flapping:
		h.Level = LevelWarn
	}
	return h
}

// HealthOf combines a status with the current instance counts of the service b. The status follows
// the registry with a delay, so the counts take precedence.
func (st Status) HealthOf(b *naming.Brief) Health {
	return st.HealthWith(b.Serving(), b.Len()-b.Standby())
}

// RanBetween reports whether a service was already running at the time from, and was not started
// again before the time to. Both are in Unix ms. The restarts of a crash loop do not count.
func (s *Service) RanBetween(k naming.Key, from, to int64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.records[k]
	if r == nil {
		return false
	}
	// The end of an outage is a new start, unless the outage began in the period and the service is flapping.
	interrupts := func(o Outage) bool {
		endsInPeriod := o.End >= from && o.End < to
		return endsInPeriod && (o.Start < from || !r.isFlapping(toUint32(to/1000)))
	}
	// Sample times are rounded down to seconds, so the comparisons use the end of that second.
	wasRegistered := func(in instance) bool {
		return toMillis(in.First+1) <= from && (in.leftAt() == 0 || toMillis(in.leftAt()+1) > from)
	}
	return slices.ContainsFunc(r.Instances, wasRegistered) && (r.Trouble == nil || !slices.ContainsFunc(r.Trouble.Outages, interrupts))
}
