package sla

const (
	// maxSurgeTime is how long a deployment may run extra instances before they count as usual.
	maxSurgeTime = 15 * minute
	// startupGap is the longest gap between the first instances of a service that starts.
	startupGap = minute
)

// surge is the latest rise in a service's number of serving instances. A deployment adds up to as many
// instances as the service has, and then removes either the old or the new ones. That is not a loss.
type surge struct {
	base  uint32 // the count before the rise; 0 if the service was starting
	start Seconds
}

// noteRise records a rise from the count base, unless it continues the current surge.
func (s *surge) noteRise(base uint32, now Seconds) {
	switch {
	case s.base == 0 && now < s.start+startupGap:
		s.start = now
	case s.base == 0 || base <= s.base || now > s.start+maxSurgeTime:
		*s = surge{base, now}
	}
}

// countBeforeDrop returns the count that was usual before a drop from the count before to after. It
// omits the extra instances of a surge.
func (s *surge) countBeforeDrop(before, after uint32, now Seconds) uint32 {
	if after >= s.base && before <= 2*s.base && now <= s.start+maxSurgeTime {
		return s.base
	}
	return before
}
