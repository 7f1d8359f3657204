package node

import (
	"context"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/repair"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
)

// The pause after a scrub is scrubPauseFactor times as long as the scrub, within these limits.
const (
	scrubPauseFactor = 500
	minScrubPause    = time.Minute
	maxScrubPause    = 6 * time.Hour
)

// watchDamage verifies all stored data in the background, and handles the damage that reads find. It
// returns damage that a restart can repair, and otherwise runs until ctx is canceled. raft may be nil.
func (p *storagePart) watchDamage(ctx context.Context, raft *raftlog.Node) error {
	timer := time.NewTimer(minScrubPause)
	defer timer.Stop()
	for {
		var err error
		p.lastRepair.Store(new(repair.LastReason(p.env.settings.Data.Dir)))
		select {
		case <-ctx.Done():
			return nil
		case err = <-p.embeddedDB.Damage():
		case <-timer.C:
			start := time.Now()
			err = p.scrub(ctx, raft)
			timer.Reset(min(max(scrubPauseFactor*time.Since(start), minScrubPause), maxScrubPause))
		}
		switch {
		case err == nil || ctx.Err() != nil || errors.Is(err, raftlog.ErrDamaged):
			// There is nothing to do. If the Raft log is damaged, Raft itself stops the node.
		case !errors.Is(err, persistence.ErrDamaged):
			p.env.log.Warn("failed to verify stored data; will retry", "error", err)
		case raft != nil && (!errors.Is(err, persistence.ErrWrongDigest) || *p.lastRepair.Load() != err.Error()):
			// A cluster node rebuilds its database after a restart. The exception is a wrong digest that
			// already caused the last repair, because that repair did not help.
			return err
		case p.damage.Swap(&err) == nil: // record the damage, and log it only the first time
			p.env.log.Error("found damaged data; requests that need it will fail", "error", databases.WithRestoreAdvice(&p.env.settings, err),
				"hint", "before you stop the server, try \"pharos backup save\"")
		}
	}
}

func (p *storagePart) scrub(ctx context.Context, raft *raftlog.Node) error {
	if err := p.embeddedDB.Verify(ctx); err != nil {
		return err
	}
	p.damage.Store(nil)
	if raft == nil {
		return nil
	}
	return raft.Scrub(ctx)
}
