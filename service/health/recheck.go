package health

import "time"

// Recheck schedules an early check of an unhealthy instance that its client reports as healthy. A
// single pass then restores it. Recheck returns false if the instance cannot be checked.
func (s *Scheduler) Recheck(k Key, ip string, port uint16) bool {
	sw := s.o.Switches()
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.all[addr{ip, port}]
	if a == nil || !sw.Check || s.ended {
		return false
	}
	c := a.checks[k]
	if c == nil || c.last.verdict == Unknown && c.last.text != "" {
		return false
	}
	c.ok = max(c.ok, sw.Times-1)
	if time.Since(c.began) >= time.Second { // rate-limit repeated requests
		a.timer.Reset(0)
	}
	return true
}

// warnIfOverdue logs once that a check has exceeded overdueTimeout. Either the check hangs, or
// there are too many checks for this machine. s.mu must be held.
func (s *Scheduler) overdue(c *check) {
	if took := time.Since(c.began); took >= patience && !c.late {
		c.late = true
		s.o.Log.Warn("health check is taking too long", "instance", c.target.Address, "check", c.target.Type, "took", took)
	}
}

// Overdue returns the number of checks that are taking longer than any probe should.
func (s *Scheduler) Overdue() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, a := range s.all {
		for _, c := range a.checks {
			if c.underway && time.Since(c.began) >= patience {
				n++
			}
		}
	}
	return n
}
