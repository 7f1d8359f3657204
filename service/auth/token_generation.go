package auth

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// Each user has a cutoff: the Unix second up to which the user's tokens are revoked. Every revocation
// raises the cutoff by at least one second, so the cutoff also works as a counter. A token or session
// carries its generation, which is the cutoff at the login plus one, and is revoked once the cutoff
// reaches that generation. No clocks are compared.
//
// The cutoff must also be a valid time, because the tokens of Nacos and of identity providers have no
// generation. The issue time of such a token is compared with the cutoff.

// cutoffSyncTimeout limits the delay of a login while the quorum or the database is unavailable.
const cutoffSyncTimeout = 500 * time.Millisecond

// generationAfter returns the first generation that cutoff does not revoke. It is never 0.
func generationAfter(cutoff int64) int64 { return max(cutoff, 0) + 1 }

// nextCutoff returns a cutoff that revokes everything that was issued while current was in effect.
func nextCutoff(current int64) time.Time {
	return time.Unix(max(time.Now().Unix(), generationAfter(current)), 0)
}

// syncCutoffs loads the token cutoffs of a user that other nodes have just stored. With an outdated cutoff, a
// login would issue a revoked generation, and a revocation could miss the current one. If the storage is
// unavailable, the last snapshot stays in use.
func (s *Service) syncCutoffs(ctx context.Context, user string) { s.syncRevocations(ctx, user, false) }

// syncSessionCutoffs is like syncCutoffs, and includes the cutoff of the user's sessions.
func (s *Service) syncSessionCutoffs(ctx context.Context, user string) {
	s.syncRevocations(ctx, user, true)
}

func (s *Service) syncRevocations(ctx context.Context, user string, withSessions bool) {
	ctx, cancel := context.WithTimeout(ctx, cutoffSyncTimeout)
	defer cancel()
	if !s.o.Store.DB.Shared() {
		s.Fresh(ctx, 0)
		return
	}
	// A peer's report can be lost, so the database decides.
	b, isNew := s.cutoffLookups.join(user, withSessions)
	if isNew {
		go s.cutoffLookups.run(ctx, b, func(ctx context.Context, keys persistence.AccountKeys) {
			_ = s.tables.lookUp(ctx, keys, func() {}) // the periodic reload reports a failure
		})
	}
	select {
	case <-b.done:
	case <-ctx.Done():
	}
}
