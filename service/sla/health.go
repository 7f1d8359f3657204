package sla

import "github.com/pharos-registry/pharos/service/naming"

// Values of Health.Level.
const (
	LevelBad  = "bad"  // no instance serves
	LevelWarn = "warn" // a registered instance does not serve, or the service is Shrunk or Flapping
	LevelOK   = "ok"
	LevelIdle = "idle" // there are no instances, and none are expected
)

// Health is the severity and the instance counts that every page shows for a service.
type Health struct {
	Level   string `json:"level"`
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
	if st.State == Shrunk || st.State == Down && serving == 0 {
		h.Expected = max(instances, int(st.Usual))
	}
	switch {
	case instances == 0 && st.State != Down:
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
