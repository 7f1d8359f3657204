package dbsync

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/internal/historytail"
)

// Stats holds a Follower's counters since startup.
type Stats struct {
	Told  int64 // configs that peers have reported as changed
	Found int64 // changed configs that polling found before any peer reported them
	Lost  int64 // reports to peers that failed
}

type stats struct{ reported, found, failedReports atomic.Int64 }

// Stats returns the current counters.
func (f *Follower) Stats() Stats {
	return Stats{Told: f.stats.reported.Load(), Found: f.stats.found.Load(), Lost: f.stats.failedReports.Load()}
}

// poll follows the config history until ctx is canceled.
func (f *Follower) poll(ctx context.Context) {
	tick := time.NewTicker(f.o.Poll)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			f.logFailure(ctx, f.pollHistory(ctx, now))
		}
	}
}

// pollHistory passes the new history rows to [persistence.DB.Sync]. The cursor advances only if that succeeds.
func (f *Follower) pollHistory(ctx context.Context, now time.Time) (err error) {
	var next historytail.Cursor
	var batch historytail.Batch
	if f.cursor != nil {
		next = *f.cursor
		if batch, err = next.Read(ctx, f.o.DB); err != nil {
			return err
		}
	}
	scope := persistence.SyncScope{Modified: f.cursor == nil, All: batch.More}
	// On the first poll, or if the batch is full, skip to the end of the history. The scope
	// makes Sync compare the configs instead of reading the skipped rows.
	if f.cursor == nil || batch.More {
		if next, err = historytail.End(ctx, f.o.DB); err != nil {
			return err
		}
		ctx = persistence.OnPrimary(ctx)
		batch = historytail.Batch{Rewound: true}
	}
	last := persistence.Change{NID: next.Row, Modified: time.UnixMilli(next.RowTime)}
	scope.History = &persistence.HistoryTail{Rows: batch.Rows, Last: last, Unread: next.Unread(), Rewound: batch.Rewound}
	if err := f.o.DB.Sync(ctx, scope); err != nil {
		f.restored.Store(true)
		return err
	}
	f.cursor = &next
	// After a restore, a failed Sync or a jump of the cursor, the rows are not attributed to other servers.
	if !f.restored.Swap(false) && !batch.Rewound {
		f.recordUnclaimed(batch.Rows, now)
	}
	return nil
}

// scan looks for changes that have no history row until ctx is canceled. While the database is idle,
// one node scans the modification times, and the others only compare its checksum.
func (f *Follower) scan(ctx context.Context) {
	due, full := time.NewTimer(f.o.Scan), time.NewTicker(f.o.Full)
	defer due.Stop()
	defer full.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-due.C:
			due.Reset(f.o.Scan)
			if err = f.o.DB.Sync(ctx, persistence.SyncScope{Modified: true}); err == nil {
				f.report(&changeReport{Scan: f.o.Tracker.ScanChecksum()})
			}
		case <-f.peerScanned:
			// Postpone this node's scan until just after the peer's next one, so that only the peer scans.
			margin := f.o.Scan / 25
			due.Reset(f.o.Scan + margin + rand.N(margin+1)) //nolint:gosec // only jitter
			if f.peerScan.Load() != f.o.Tracker.ScanChecksum() {
				err = f.o.DB.Sync(ctx, persistence.SyncScope{Modified: true})
			}
		case <-full.C:
			err = f.o.DB.Sync(ctx, persistence.SyncScope{All: true})
		}
		f.logFailure(ctx, err)
	}
}
