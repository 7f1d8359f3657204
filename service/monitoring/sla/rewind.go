package sla

import "slices"

// rewind continues the measurement at an earlier time, after the wall clock was set back. It retains
// all daily tallies, because the new time may be the wrong one. The caller must hold s.mu.
func (s *Service) rewind(to Seconds) {
	for k, r := range s.records {
		r.accrue(&s.clock)
		r.rewind(to)
		s.unsaved[k] = r
	}
	gaps := slices.DeleteFunc(s.clock.Gaps, func(gap [2]Seconds) bool { return gap[0] >= to })
	if n := len(gaps); n > 0 {
		gaps[n-1][1] = min(gaps[n-1][1], to)
	}
	remainingGrace := max(s.graceEnd, s.clock.Now) - s.clock.Now
	s.graceEnd = to + remainingGrace
	s.clock.Now = to
	s.clock.Gaps = gaps
	s.lastSweep, s.lastSave = to, to
}

// rewind caps the times that describe the record's current state.
func (r *record) rewind(to Seconds) {
	r.Booked = to
	if t := r.Trouble; t != nil {
		t.DownSince, t.FlapUntil = min(t.DownSince, to), min(t.FlapUntil, to+flapWindow)
		for i := range t.Peaks {
			t.Peaks[i].Until = min(t.Peaks[i].Until, to+peakWindow)
		}
	}
	for i := range r.Instances {
		in := &r.Instances[i]
		in.First = min(in.First, to)
		if in.Past != nil {
			in.Past.Since, in.Past.Left = min(in.Past.Since, to), min(in.Past.Left, to)
		}
	}
}

// earlierTally returns the tally for a date that precedes the last recorded day. It gives the date a
// range of its own.
func (c *calendar) earlierTally(date uint32) *Tally {
	i := slices.IndexFunc(*c, func(r dayRange) bool { return r.Last >= date })
	r := (*c)[i]
	if r.First > date {
		*c = slices.Insert(*c, i, dayRange{First: date, Last: date})
		return &(*c)[i].Tally
	}
	// The date lies within r. Split r into the days before the date, the date itself, and the days after it.
	(*c)[i].First, (*c)[i].Last = date, date
	if r.Last > date {
		*c = slices.Insert(*c, i+1, dayRange{r.Tally, date + 1, r.Last})
	}
	if r.First < date {
		*c = slices.Insert(*c, i, dayRange{r.Tally, r.First, date - 1})
		i++
	}
	return &(*c)[i].Tally
}
