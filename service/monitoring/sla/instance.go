package sla

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/naming"
)

const (
	// maxAbsence is the longest absence of an address that counts as downtime. An address that
	// returns later is a new instance.
	maxAbsence = hour
	// An instance or a service that fails flapThreshold times within flapWindow counts as flapping
	// for the next flapWindow.
	flapThreshold = 4
	flapWindow    = 10 * minute
)

// instance is the record of one address of a service. It uses 32 bytes until its first failure.
type instance struct {
	IP    string // shares memory with the registry
	Port  uint16
	First Seconds           // when the address was first registered
	Past  *instanceFailures `json:",omitempty"` // failure history; nil until the first failure
}

type instanceFailures struct {
	Since  Seconds // when the instance became unhealthy or left; 0 if it is healthy
	Left   Seconds // when the instance was deregistered; 0 if it is registered
	Recent dropTimes
	Days   []failureDay
}

type failureDay struct {
	Date, Drops uint32
	Down        Seconds
}

// dropTimes holds the times of the most recent drops, oldest first. A drop is a healthy instance
// becoming unhealthy or leaving, or a service going down.
type dropTimes [flapThreshold - 1]Seconds

// add records a drop, and reports whether there have now been flapThreshold drops within
// flapWindow.
func (d *dropTimes) add(now Seconds) (flaps bool) {
	flaps = now-d[0] <= flapWindow
	copy(d[:], d[1:])
	d[len(d)-1] = now
	return flaps
}

func (f *instanceFailures) dayFor(date uint32) *failureDay {
	if n := len(f.Days); n == 0 || f.Days[n-1].Date < date {
		f.Days = append(lastN(f.Days, MaxDays-1), failureDay{Date: date})
	}
	return &f.Days[len(f.Days)-1]
}

func (in *instance) compare(ip string, port uint16) int {
	return cmp.Or(strings.Compare(in.IP, ip), cmp.Compare(in.Port, port))
}

func (in *instance) isHealthy() bool { return in.Past == nil || in.Past.Since == 0 }

func (in *instance) leftAt() Seconds {
	if in.Past == nil {
		return 0
	}
	return in.Past.Left
}

// UnhealthySince returns when the longest-failing registered instance of a service became
// unhealthy, in Unix ms. It returns 0 if there is none.
func (s *Service) UnhealthySince(k naming.Key) int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var since Seconds
	if r := s.records[k]; r != nil {
		for i := range r.Instances {
			if in := &r.Instances[i]; !in.isHealthy() && in.leftAt() == 0 {
				since = min(cmp.Or(since, in.Past.Since), in.Past.Since)
			}
		}
	}
	return toMillis(since)
}

// markHealthy records the downtime of an instance that has recovered.
func (in *instance) markHealthy(c *clock) {
	c.forEachDay(in.Past.Since, func(date uint32, n Seconds) { in.Past.dayFor(date).Down += n })
	in.Past.Since = 0
}

// Instance is the availability report for one address.
type Instance struct {
	IP           string   `json:"ip"`
	Port         uint16   `json:"port"`
	State        string   `json:"state" enum:"down,flapping,gone,shrunk,unknown,up"` // Up, Down or Gone
	Availability *float64 `json:"availability"`
	Observed     Seconds  `json:"observedSeconds"`
	Down         Seconds  `json:"downSeconds"`
	Drops        uint32   `json:"drops"` // times the instance became unhealthy or left
}

func (in *instance) report(c *clock, firstDay uint32) Instance {
	from, to := max(in.First, firstDay*day), cmp.Or(in.leftAt(), c.Now)
	out := Instance{IP: in.IP, Port: in.Port, State: Up, Observed: c.observed(from, to)}
	if !in.isHealthy() {
		out.State, out.Down = Down, c.observed(max(from, in.Past.Since), to)
	}
	if in.leftAt() != 0 {
		out.State = Gone
	}
	if in.Past != nil {
		for _, d := range in.Past.Days {
			if d.Date >= firstDay {
				out.Down, out.Drops = out.Down+d.Down, out.Drops+d.Drops
			}
		}
	}
	out.Availability = availability(out.Observed, out.Down)
	return out
}

// maxReportedInstances limits the instances in a report.
const maxReportedInstances = 200

// worstInstances returns up to maxReportedInstances distinct addresses, sorted by descending downtime.
func worstInstances(all []Instance) []Instance {
	slices.SortFunc(all, func(a, b Instance) int {
		return cmp.Or(cmp.Compare(b.Down, a.Down), strings.Compare(a.IP, b.IP), cmp.Compare(a.Port, b.Port), cmp.Compare(b.Observed, a.Observed))
	})
	out, seen := []Instance{}, map[Instance]bool{}
	for _, in := range all {
		if at := (Instance{IP: in.IP, Port: in.Port}); !seen[at] && len(out) < maxReportedInstances {
			out, seen[at] = append(out, in), true
		}
	}
	return out
}
