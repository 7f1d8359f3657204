package sla

import "github.com/pharos-registry/pharos/service/naming"

// Service states, worst first.
const (
	Down     = "down"   // no instance serves
	Shrunk   = "shrunk" // fewer instances serve than the objective requires
	Flapping = "flapping"
	Up       = "up"
	Unknown  = "unknown" // the service has never served, or may be waiting for its instances to reconnect to this node
	Gone     = "gone"    // no longer in use
)

// Status is the current state of a service.
type Status struct {
	State     string `json:"state" enum:"down,flapping,gone,shrunk,unknown,up"`
	Flaps     bool   `json:"flaps"` // the service is flapping, whatever its State
	Serving   uint32 `json:"serving"`
	Usual     uint32 `json:"usual"`               // baseline: how many instances are expected to serve
	DownSince int64  `json:"downSince,omitempty"` // start of the current outage, in Unix ms

	trial bool // the remaining instances belong to a trial, and are about to expire
}

func (s *Service) status(k naming.Key) Status {
	r, now := s.records[k], s.clock.Now
	trial := s.looksLikeTrial(k, r)
	switch {
	case r == nil, trial && !r.Ended:
		return Status{State: Unknown, trial: trial}
	case now < s.graceEnd:
		st := s.statusInGrace(k, r)
		st.trial = trial
		return st
	}
	st := Status{State: Up, Flaps: r.isFlapping(now), Serving: r.Serving, Usual: r.usualCount(now)}
	switch {
	case r.Ended:
		return Status{State: Gone, trial: trial}
	case r.isDown():
		st.State, st.DownSince = Down, toMillis(r.Trouble.DownSince)
	case st.Serving < st.Usual && r.isShrunk(s.Objective(k), now):
		st.State = Shrunk
	case st.Flaps:
		st.State = Flapping
	}
	return st
}

// statusInGrace returns Up if enough instances already serve, and otherwise Unknown, because the others
// may yet reconnect. It reads the registry, as r is not updated during the grace period.
func (s *Service) statusInGrace(k naming.Key, r *record) Status {
	now := s.clock.Now
	if r.isFlapping(now) || !s.o.Naming.Ready() {
		return Status{State: Unknown}
	}
	var current record
	for rest := s.o.Naming.View(k).Instances; len(rest) > 0; {
		n, _ := current.countAddress(rest)
		rest = rest[n:]
	}
	current.Wanted = max(current.Wanted, r.usualCount(now)) // a missing instance counts as lost
	if current.Serving == 0 || (current.Serving < current.Wanted && current.isShrunk(s.Objective(k), now)) {
		return Status{State: Unknown}
	}
	return Status{State: Up, Serving: current.Serving, Usual: current.Wanted}
}

// Status returns the state of a service as this node sees it.
func (s *Service) Status(k naming.Key) Status {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.status(k)
}

// Troubled returns the services that are expected to run but are down, shrunk or flapping.
func (s *Service) Troubled() map[naming.Key]Status {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := map[naming.Key]Status{}
	for k := range s.troubled {
		if st := s.status(k); (st.State == Down || st.State == Shrunk || st.Flaps) && !s.superseded[k] && !s.o.Exempt(k) {
			all[k] = st
		}
	}
	return all
}
