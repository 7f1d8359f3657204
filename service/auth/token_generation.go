package auth

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// Every revocation raises the user's cutoff by at least one second, so the cutoff also works as a
// counter. A token or session carries its generation, which is the cutoff at the login plus one, and
// is revoked once the cutoff reaches that generation. No clocks are compared.
//
// The cutoff is still a time, because the tokens of Nacos, of identity providers and of Pharos 0.4.0
// and earlier have no generation. Their issue time is used instead.

const (
	// maxPostdateSeconds limits how far issueTime runs ahead of the clock.
	maxPostdateSeconds = 60
	// cutoffSyncTimeout limits the delay of a login while the quorum or the database is unavailable.
	cutoffSyncTimeout = 500 * time.Millisecond
)

// generationAfter returns the first generation that cutoff does not revoke. It is never 0.
func generationAfter(cutoff int64) int64 { return max(cutoff, 0) + 1 }

// nextCutoff returns a cutoff that revokes everything issued under the cutoff last.
func nextCutoff(last int64) time.Time {
	return time.Unix(max(time.Now().Unix(), generationAfter(last)), 0)
}

// issueTime returns the issue time of a new token or session. Nodes of 0.4.0 and earlier ignore the
// generation, so the time is after the cutoff, unless that would noticeably extend the lifetime.
func issueTime(cutoff int64) time.Time {
	if at := nextCutoff(cutoff); at.Unix()-time.Now().Unix() <= maxPostdateSeconds+1 {
		return at
	}
	return time.Now()
}

// syncCutoffs loads the cutoffs that other nodes have just stored. With an outdated cutoff, a login
// would issue a revoked generation, and a revocation could miss the current one. If the storage is
// unavailable, the last snapshot stays in use.
func (s *Service) syncCutoffs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cutoffSyncTimeout)
	defer cancel()
	if db, ok := s.o.Store.(*persistence.DB); !ok || !db.Shared() {
		s.Fresh(ctx, 0)
		return
	}
	// Fresh is rate-limited on an external database, so compare the rows.
	tokens, _ := s.o.Store.Revocations(ctx)
	sessions, _ := s.o.Store.EndedSessions(ctx)
	d := s.snapshots.Load()
	if slices.ContainsFunc(tokens, func(r persistence.Revocation) bool { return r.Before.After(d.cutoffs[r.User]) }) ||
		slices.ContainsFunc(sessions, func(r persistence.EndedSession) bool { return r.Before.After(d.revokedSessions.byUser[r.User].Before) }) {
		_ = s.tables.reload(ctx)
	}
}
