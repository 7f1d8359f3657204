package auth

import (
	"slices"
	"strings"
	"time"
)

// SeenSession is a console session with the details of its last use on this node.
type SeenSession struct {
	ConsoleSession

	Address string    // the client address
	Agent   string    // the browser's User-Agent
	Last    time.Time // the time of the last use
}

const (
	// maxTrackedSessions limits the sessions that a node tracks. An evicted session is tracked
	// again on its next use.
	maxTrackedSessions = 10_000
	// maxTrackedSessionsPerUser prevents one user from evicting all other sessions.
	maxTrackedSessionsPerUser = 200
	// maxAgentBytes limits the stored User-Agent of a session.
	maxAgentBytes = 256
)

// SeeSession records a use of a console session.
func (s *Service) SeeSession(c ConsoleSession, address, agent string) {
	s.sessions.recordUse(c, address, agent, time.Now())
}

func (s *sessionTracker) recordUse(c ConsoleSession, address, agent string, now time.Time) {
	agent = agent[:min(len(agent), maxAgentBytes)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.recentlyUsed[c.ID]; known != nil {
		known.Last = now
		if known.Expires.Before(c.Expires) || known.Active < c.Active {
			known.Expires, known.Active = c.Expires, c.Active
		}
		if known.Address != address || known.Agent != agent {
			known.Address, known.Agent = address, strings.Clone(strings.ToValidUTF8(agent, ""))
		}
		return
	}
	if s.recentlyUsed == nil {
		s.recentlyUsed = map[string]*SeenSession{}
	}
	s.makeRoom(c.User, now)
	s.recentlyUsed[c.ID] = &SeenSession{ConsoleSession: c, Address: address, Agent: strings.Clone(strings.ToValidUTF8(agent, "")), Last: now}
}

// makeRoom removes expired sessions and, if a limit is reached, the least recently used session.
// The caller holds s.mu.
func (s *sessionTracker) makeRoom(user string, now time.Time) {
	var oldest, oldestOfUser *SeenSession
	total, ofUser := 0, 0
	for id, x := range s.recentlyUsed {
		if !now.Before(x.Expires) {
			delete(s.recentlyUsed, id)
			continue
		}
		total++
		if oldest == nil || x.Last.Before(oldest.Last) {
			oldest = x
		}
		if x.User != user {
			continue
		}
		ofUser++
		if oldestOfUser == nil || x.Last.Before(oldestOfUser.Last) {
			oldestOfUser = x
		}
	}
	switch {
	case ofUser >= maxTrackedSessionsPerUser:
		delete(s.recentlyUsed, oldestOfUser.ID)
	case total >= maxTrackedSessions:
		delete(s.recentlyUsed, oldest.ID)
	}
}

// SessionsSeen returns the valid sessions that have been used on this node, in unspecified order. A
// nil user means all users.
func (s *Service) SessionsSeen(user *string) []SeenSession {
	return slices.DeleteFunc(s.sessions.list(user), func(x SeenSession) bool { return s.hasEnded(&x.ConsoleSession) })
}

func (s *sessionTracker) list(user *string) []SeenSession {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []SeenSession
	for _, x := range s.recentlyUsed {
		if user == nil || x.User == *user {
			out = append(out, *x)
		}
	}
	return out
}
