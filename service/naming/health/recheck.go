package health

import "time"

// Recheck schedules an early check of an unhealthy instance that its client reports as healthy. A
// single passed check then makes the instance healthy. No early check is scheduled if one started
// within the last second. Recheck returns false if the instance cannot be checked.
func (s *Scheduler) Recheck(k Key, ip string, port uint16) bool {
	sw := s.o.Switches()
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.byAddress[addr{ip, port}]
	if a == nil || !sw.Check || s.stopped {
		return false
	}
	c := a.checks[k]
	if c == nil || (c.lastOutcome.verdict == Unknown && c.lastOutcome.failureMessage != "") {
		return false
	}
	c.passes = max(c.passes, sw.Times-1)
	if time.Since(c.startedAt) >= time.Second { // rate-limit repeated requests
		a.timer.Reset(0)
	}
	return true
}

// warnIfOverdue logs once that a check has exceeded overdueTimeout. Either the check hangs, or
// there are too many checks for this machine. s.mu must be held.
func (s *Scheduler) warnIfOverdue(c *check) {
	if took := time.Since(c.startedAt); took >= overdueTimeout && !c.overdueLogged {
		c.overdueLogged = true
		s.o.Log.Warn("health check is taking too long", "instance", c.target.Address, "check", c.target.Type, "took", took)
	}
}

// Overdue returns the number of checks that are taking longer than any probe should.
func (s *Scheduler) Overdue() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, a := range s.byAddress {
		for _, c := range a.checks {
			if c.running && time.Since(c.startedAt) >= overdueTimeout {
				n++
			}
		}
	}
	return n
}
