package auth

import (
	"context"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// revokedSessions is an immutable view of the console session revocations in the database.
type ended struct {
	one map[string]string // session ID → user
	all map[string]persistence.EndedSession
}

func newEnded(rows []persistence.EndedSession) ended {
	e := ended{one: map[string]string{}, all: map[string]persistence.EndedSession{}}
	for _, r := range rows {
		if r.ID == "" {
			e.all[r.User] = r
			continue
		}
		e.one[r.ID] = r.User
	}
	return e
}

// contains reports whether c is revoked, either individually or with all sessions of its user.
func (e ended) has(c *ConsoleSession) bool {
	if user, ok := e.one[c.ID]; ok && user == c.User {
		return true
	}
	r, ok := e.all[c.User]
	return ok && c.ID != r.Kept && c.Issued.Unix() <= r.Before.Unix()
}

// sessionCutoffOf returns the Unix second up to which the user's sessions are revoked, or a
// negative number if they were never revoked.
func (d *directory) sessionCutOf(user string) int64 {
	cut := d.cutoffOf(user)
	if r, ok := d.ended.all[user]; ok {
		cut = max(cut, r.Before.Unix())
	}
	return cut
}

const (
	// maxRevocationRows limits the individually revoked sessions per user. A row is removed once
	// its session would have expired.
	maxEndedRows = 1000
	// clockSkewMargin extends the retention of a revocation beyond the session lifetime, because
	// node clocks differ.
	endedSlack = 5 * time.Minute
	// bestEffortWriteTimeout limits writes that may fail without harm to the caller: a logout, or
	// an update of last-used times.
	closeTime = 2 * time.Second
)

// EndSession revokes one console session on all nodes.
func (s *Service) EndSession(ctx context.Context, user, id string) error {
	now := time.Now()
	return s.endSessions(ctx, persistence.EndSession{User: user, ID: id, Expires: now.Add(s.o.Signer.valid + endedSlack), Now: now, Max: maxEndedRows})
}

// EndSessions revokes all console sessions of a user on all nodes, except kept. If kept is already
// revoked, it stays revoked.
func (s *Service) EndSessions(ctx context.Context, user string, kept ConsoleSession) error {
	s.Fresh(ctx, 0) // the cutoff is computed from local data
	now := time.Now()
	at := now
	// A login in the second of the last cutoff is dated to the next second, so the new cutoff must
	// cover that second.
	if last := s.dir.Load().sessionCutOf(user); at.Unix() <= last {
		if last-at.Unix() > maxAhead {
			return service.Errorf(service.TooMany, "too many logins and logouts; try again later")
		}
		at = time.Unix(last+1, 0)
	}
	return s.endSessions(ctx, persistence.EndSession{User: user, Before: at, Kept: kept.ID, Since: kept.Issued, Expires: at.Add(s.o.Signer.valid + endedSlack), Now: now, Max: maxEndedRows})
}

func (s *Service) endSessions(ctx context.Context, op persistence.EndSession) error {
	err := s.commit(ctx, op)
	switch {
	case errors.Is(err, persistence.ErrUnsupported):
		return service.Errorf(service.Unsupported, "cannot revoke sessions: a required table is missing and the database user does not have permission to create it")
	case errors.Is(err, persistence.ErrTooMany):
		return service.Errorf(service.TooMany, "too many sessions have been revoked individually; revoke all of the user's sessions instead")
	}
	return stored(err)
}

// CloseSession logs out the session encoded in text. The session is revoked on this node
// immediately, and on other nodes if the database write succeeds. An invalid session is ignored.
func (s *Service) CloseSession(ctx context.Context, text string) {
	c, err := s.Session(text)
	if err != nil {
		return
	}
	s.sessions.end(c, time.Now())
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTime)
	defer cancel()
	if err := s.EndSession(ctx, c.User, c.ID); err != nil {
		s.o.Log.Warn("failed to store logout; session is revoked on this node only", "user", c.User, "error", err)
	}
}
