package auth

import (
	"context"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

// revokedSessions is an immutable view of the console session revocations in the database.
type revokedSessions struct {
	byID   map[string]string // session ID → user
	byUser map[string]persistence.EndedSession
}

func newRevokedSessions(rows []persistence.EndedSession) revokedSessions {
	e := revokedSessions{byID: map[string]string{}, byUser: map[string]persistence.EndedSession{}}
	for _, r := range rows {
		if r.ID == "" {
			e.byUser[r.User] = r
			continue
		}
		e.byID[r.ID] = r.User
	}
	return e
}

// contains reports whether c is revoked, either individually or with all sessions of its user.
func (r revokedSessions) contains(c *ConsoleSession) bool {
	if user, ok := r.byID[c.ID]; ok && user == c.User {
		return true
	}
	row, ok := r.byUser[c.User]
	return ok && c.ID != row.Kept && c.generation() <= row.Before.Unix()
}

// sessionCutoffOf returns the Unix second up to which the user's sessions are revoked, or a
// negative number if they were never revoked.
func (s *snapshot) sessionCutoffOf(user string) int64 {
	cutoff := s.cutoffOf(user)
	if r, ok := s.revokedSessions.byUser[user]; ok {
		cutoff = max(cutoff, r.Before.Unix())
	}
	return cutoff
}

const (
	// maxRevocationRows limits the individually revoked sessions per user. A row is removed once
	// its session would have expired.
	maxRevocationRows = 1000
	// clockSkewMargin extends the retention of a revocation beyond the session lifetime, because
	// node clocks differ.
	clockSkewMargin = 5 * time.Minute
	// bestEffortWriteTimeout limits writes that may fail without harm to the caller: a logout, or
	// an update of last-used times.
	bestEffortWriteTimeout = 2 * time.Second
)

// EndSession revokes one console session on all nodes.
func (s *Service) EndSession(ctx context.Context, user, id string) error {
	now := time.Now()
	return s.commitSessionRevocation(ctx, persistence.EndSession{User: user, ID: id, Expires: now.Add(s.o.Signer.ttl + clockSkewMargin), Now: wallclock.Now(s.o.Retention), Max: maxRevocationRows})
}

// EndSessions revokes all console sessions of a user on all nodes, except the session current. If
// that session is already revoked, it stays revoked.
func (s *Service) EndSessions(ctx context.Context, user string, current ConsoleSession) error {
	s.syncSessionCutoffs(ctx, user)
	at := nextCutoff(s.snapshots.Load().sessionCutoffOf(user))
	return s.commitSessionRevocation(ctx, persistence.EndSession{
		User: user, Before: at, Kept: current.ID, Since: time.Unix(current.generation(), 0),
		Expires: at.Add(s.o.Signer.ttl + clockSkewMargin), Now: wallclock.Now(s.o.Retention), Max: maxRevocationRows,
	})
}

func (s *Service) commitSessionRevocation(ctx context.Context, op persistence.EndSession) error {
	err := s.commit(ctx, op)
	switch {
	case errors.Is(err, persistence.ErrUnsupported):
		return service.Errorf(service.Unsupported, "cannot revoke sessions: a required table is missing and the database user does not have permission to create it").
			Because("table_missing")
	case errors.Is(err, persistence.ErrTooMany):
		return service.Errorf(service.TooMany, "too many sessions have been revoked individually; revoke all of the user's sessions instead").
			Because("too_many_revocations")
	}
	return translateDBError(err)
}

// CloseSession logs out the session encoded in text. The session is revoked on this node
// immediately, and on other nodes if the database write succeeds. An invalid session is ignored.
func (s *Service) CloseSession(ctx context.Context, text string) {
	c, err := s.Session(text)
	if err != nil {
		return
	}
	s.sessions.markLoggedOut(c, time.Now())
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), bestEffortWriteTimeout)
	defer cancel()
	if err := s.EndSession(ctx, c.User, c.ID); err != nil {
		s.o.Log.Warn("failed to store logout; session is revoked on this node only", "user", c.User, "error", err)
	}
}
