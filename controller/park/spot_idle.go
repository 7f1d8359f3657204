package park

import "time"

// This file handles a connection between its requests: in stateIdle, and in stateServing once data has arrived.

// holdIdle keeps c until it becomes readable, or until deadline unless that is zero.
func (l *Lot) holdIdle(c *keptConn, deadline time.Time, isNew bool) error {
	s := &Spot{lot: l, conn: c, state: stateIdle, guestless: true, isNew: isNew, idleDeadline: deadline}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := l.addSpot(s, c.port.srv); err != nil {
		return err
	}
	if !deadline.IsZero() {
		s.timer = time.AfterFunc(time.Until(deadline), s.expire)
	}
	if l.poller.watch(s) != nil {
		s.state = stateDone
		go s.returnToServer()
	}
	return nil
}

// postponeTimeout restarts the timer if the connection has been used since it was set, and reports whether it
// did. Restarting it for each request could wake a thread. The caller must hold s.mu.
func (s *Spot) postponeTimeout() bool {
	left := time.Until(s.idleDeadline)
	switch {
	case s.state == stateServing:
		left = max(left, min(s.lot.o.Idle, time.Second))
	case s.state != stateIdle || left <= 0:
		return false
	}
	s.timer.Reset(left)
	return true
}

// resumeIdle makes a connection in stateServing wait for its next request.
func (s *Spot) resumeIdle(hasAnswered bool) {
	s.mu.Lock()
	s.request = nil
	if hasAnswered {
		s.idleDeadline = time.Now().Add(s.lot.o.Idle)
		if s.isNew && s.timer != nil { // it was set for the header timeout
			s.timer.Reset(s.lot.o.Idle)
		}
		s.isNew = false
	}
	closes := s.closeAfter && !s.isNew
	if !s.closeAfter && s.lot.poller.rearm(s, true) == nil {
		s.state = stateIdle
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	if closes {
		s.finish()
	} else {
		s.leave()
	}
}

// leave returns a connection in stateServing to the http.Server.
func (s *Spot) leave() {
	s.setDone()
	s.returnToServer()
}

// finish closes a connection in stateServing.
func (s *Spot) finish() {
	s.setDone()
	s.closeConn()
}

func (s *Spot) setDone() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state, s.request = stateDone, nil
}
