package sla

import (
	"slices"

	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxOutages  = 50
	minDeparted = 20 // minimum cap on the departed instances retained per service
	peakWindow  = hour
)

// record is this node's availability history for a service. It starts when the service first has a
// serving instance.
type record struct {
	Days      calendar
	Instances []instance       // sorted by address
	Trouble   *serviceFailures `json:",omitempty"` // failure history; nil until the first failure or capacity loss
	Booked    Seconds          // time up to which elapsed time has been accrued in Days
	Present   uint32           // number of registered addresses
	Wanted    uint32           // number of registered addresses that are enabled and have a positive weight
	Serving   uint32           // number of Wanted addresses that are healthy
	Ended     bool             // the service is no longer in use, and is not measured until it serves again

	Attendance uint16 // attended, unattended or neglected

	surge surge // not saved
}

// serviceFailures is the part of a record that is allocated only after the first failure or
// capacity loss.
type serviceFailures struct {
	DownSince Seconds // 0 if the service is not down
	FlapUntil Seconds
	Recent    dropTimes
	Peaks     []peak // monotonic queue for the maximum of Serving within peakWindow
	Outages   []Outage
}

type peak struct {
	Serving uint32
	Until   Seconds
}

// Outage is a period in which a service had no serving instance.
type Outage struct {
	Start   int64   `json:"start"` // Start and End are in Unix ms
	End     int64   `json:"end"`
	Down    Seconds `json:"downSeconds"` // seconds of the outage that the node observed
	Ongoing bool    `json:"ongoing,omitempty"`
}

func isEnabledWithWeight(in *naming.Instance) bool { return in.Enabled && in.Weight > 0 }

// Serving returns v.Serving as the type that Status uses.
func Serving(v *naming.View) uint32 { return toUint32(int64(v.Serving())) }

func (r *record) ensureFailures() *serviceFailures {
	if r.Trouble == nil {
		r.Trouble = new(serviceFailures)
	}
	return r.Trouble
}

func (r *record) isDown() bool { return r.Trouble != nil && r.Trouble.DownSince != 0 }

// accrue adds the time elapsed since r.Booked to the daily tallies, and returns today's tally. It
// returns a throwaway tally if the record has ended or the current second is unobserved.
func (r *record) accrue(c *clock) *Tally {
	if r.Ended {
		r.Booked = c.Now
		return new(Tally)
	}
	c.forEachDay(r.Booked, func(date uint32, n Seconds) {
		t := r.Days.tallyFor(date)
		t.Observed += n
		if r.isDown() {
			t.Down += n
		}
	})
	r.Booked = c.Now
	if c.inGap() {
		return new(Tally)
	}
	return r.Days.tallyFor(c.Now / day)
}

// update applies the service's current instances, which must be sorted by address. It returns the
// scratch buffer for reuse in the next call.
func (r *record) update(c *clock, current []*naming.Instance, scratch []instance) []instance {
	today := r.accrue(c)
	wasServing := r.Serving
	scratch = r.mergeInstances(c, current, scratch[:0])
	if len(scratch) > cap(r.Instances) {
		r.Instances = nil // reallocate without excess capacity
	}
	r.Instances = append(r.Instances[:0], scratch...)
	if r.Serving > wasServing {
		r.surge.noteRise(max(wasServing, r.recentPeak(c.Now)), c.Now)
	}
	if r.Serving < wasServing {
		t, usual := r.ensureFailures(), r.surge.countBeforeDrop(wasServing, r.Serving, c.Now)
		t.Peaks = slices.DeleteFunc(t.Peaks, func(p peak) bool { return p.Serving <= usual || p.Until <= c.Now })
		t.Peaks = append(t.Peaks, peak{usual, c.Now + peakWindow})
	}
	switch {
	case r.Serving > 0:
		r.Ended = false
		r.endOutage(c)
	case wasServing > 0: // an outage begins; the block above has allocated r.Trouble
		today.Outages++
		r.Trouble.DownSince = c.Now
		if r.Trouble.Recent.add(c.Now) { // a crash loop may use a new address each time
			r.Trouble.FlapUntil = c.Now + flapWindow
		}
	}
	r.pruneDeparted(c)
	return scratch
}

// mergeInstances merges the recorded instances with the current ones, appends the result to dst,
// and recomputes the counts. Both lists are sorted by address.
func (r *record) mergeInstances(c *clock, current []*naming.Instance, dst []instance) []instance {
	known := r.Instances
	r.Present, r.Wanted, r.Serving = 0, 0, 0
	for len(known)+len(current) > 0 {
		if len(current) == 0 || (len(known) > 0 && known[0].compare(current[0].IP, current[0].Port) < 0) {
			// The first known address is not registered.
			if in := &known[0]; in.leftAt() == 0 {
				r.setHealth(c, in, false)
				in.Past.Left = c.Now
			}
			dst = append(dst, known[0])
			known = known[1:]
			continue
		}
		in := instance{IP: current[0].IP, Port: current[0].Port, First: c.Now}
		if len(known) > 0 && known[0].IP == in.IP && known[0].Port == in.Port {
			in.resume(c, &known[0])
			known = known[1:]
		}
		n, healthy := r.countAddress(current)
		r.setHealth(c, &in, healthy)
		dst = append(dst, in)
		current = current[n:]
	}
	return dst
}

// resume continues the history of previous, an earlier record of the same address, unless that
// instance left more than maxAbsence ago.
func (in *instance) resume(c *clock, previous *instance) {
	if left := previous.leftAt(); left != 0 {
		if c.Now-left > maxAbsence {
			return
		}
		previous.Past.Left = 0
	}
	in.First, in.Past = previous.First, previous.Past
}

// countAddress adds the first address in current to the record's counts. It returns the number of
// registrations of that address, and whether any of them is healthy.
func (r *record) countAddress(current []*naming.Instance) (n int, healthy bool) {
	var isWanted, isServing bool
	for ; n < len(current) && current[n].Port == current[0].Port && current[n].IP == current[0].IP; n++ {
		healthy = healthy || current[n].Healthy
		isWanted = isWanted || isEnabledWithWeight(current[n])
		isServing = isServing || current[n].Serving()
	}
	r.Present++
	if isWanted {
		r.Wanted++
	}
	if isServing {
		r.Serving++
	}
	return n, healthy
}

// setHealth records a change of an instance's health. A failure counts as a drop and can mark the
// service as flapping, unless the instance has only just registered. A drop in an unobserved period
// is not added to the tallies.
func (r *record) setHealth(c *clock, in *instance, healthy bool) {
	switch {
	case healthy == in.isHealthy():
		return
	case healthy:
		in.markHealthy(c)
		return
	case in.Past == nil:
		in.Past = new(instanceFailures)
	}
	in.Past.Since = c.Now
	if in.First == c.Now { // never healthy, so this is not a drop
		return
	}
	if in.Past.Recent.add(c.Now) {
		r.ensureFailures().FlapUntil = c.Now + flapWindow
	}
	if !c.inGap() {
		in.Past.dayFor(c.Now/day).Drops++
		r.accrue(c).Drops++
	}
}

func (r *record) currentOutage(c *clock) Outage {
	since := r.Trouble.DownSince
	return Outage{Start: toMillis(since), End: toMillis(c.Now), Down: c.observed(since, c.Now)}
}

func (r *record) endOutage(c *clock) {
	if !r.isDown() {
		return
	}
	if o := r.currentOutage(c); o.Down > 0 {
		r.Trouble.Outages = append(lastN(r.Trouble.Outages, maxOutages-1), o)
	}
	r.Trouble.DownSince = 0
}

// usualCount returns how many instances are expected to serve: the greater of r.Wanted and the
// recent peak number of serving instances.
func (r *record) usualCount(now Seconds) uint32 { return max(r.recentPeak(now), r.Wanted) }

// recentPeak returns the highest count from which Serving has dropped within peakWindow, or 0.
func (r *record) recentPeak(now Seconds) uint32 {
	if r.Trouble != nil {
		for _, p := range r.Trouble.Peaks {
			if p.Until > now {
				return p.Serving
			}
		}
	}
	return 0
}

// departedCount returns the number of recorded instances that are no longer registered.
func (r *record) departedCount() int { return len(r.Instances) - int(r.Present) }

// appendDepartureTimes appends the time at which each departed instance left.
func (r *record) appendDepartureTimes(times []Seconds) []Seconds {
	for i := range r.Instances {
		if left := r.Instances[i].leftAt(); left != 0 {
			times = append(times, left)
		}
	}
	return times
}

// pruneDeparted limits the departed instances to minDeparted or the usual instance count, whichever
// is greater, by removing those that left earliest.
func (r *record) pruneDeparted(c *clock) {
	if excess := r.departedCount() - int(max(minDeparted, r.usualCount(c.Now))); excess > 0 {
		times := r.appendDepartureTimes(nil)
		slices.Sort(times)
		r.removeDeparted(times[excess-1], excess)
	}
}

// removeDeparted removes at most limit instances that left at or before cutoff, and returns the
// number removed.
func (r *record) removeDeparted(cutoff Seconds, limit int) (n int) {
	rest := slices.DeleteFunc(r.Instances, func(in instance) bool {
		if n == limit || in.leftAt() == 0 || in.leftAt() > cutoff {
			return false
		}
		n++
		return true
	})
	if n > 0 {
		r.Instances = append([]instance(nil), rest...) // copy to release the unused capacity
	}
	return n
}

// trim removes data from before the day first.
func (r *record) trim(c *clock, first uint32) {
	r.accrue(c)
	r.Days = slices.DeleteFunc(r.Days, func(x dayRange) bool { return x.Last < first })
	r.Instances = slices.DeleteFunc(r.Instances, func(in instance) bool { return in.leftAt() != 0 && in.leftAt()/day < first })
	r.pruneDeparted(c)
}
