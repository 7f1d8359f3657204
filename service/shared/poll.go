package shared

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service/config"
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

// poll checks the database for other servers' writes until ctx is canceled.
func (f *Follower) poll(ctx context.Context) {
	history, scan, full := time.NewTicker(f.o.Poll), time.NewTicker(f.o.Scan), time.NewTicker(f.o.Full)
	defer history.Stop()
	defer scan.Stop()
	defer full.Stop()
	f.loadJournal(ctx)
	defer f.saveJournal(ctx)
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case now := <-history.C:
			if err = f.pollHistory(ctx, now); err != nil {
				f.restored.Store(true) // the rows that were read may not have been applied
			}
			f.saveJournal(ctx)
		case <-scan.C:
			if err = f.scanModified(ctx); err == nil {
				err = f.findLosses(ctx, false)
			}
		case <-full.C:
			if err = f.compareAll(ctx); err == nil {
				err = f.findLosses(ctx, true)
			}
		}
		if err != nil {
			f.logFailure(ctx, err)
		}
	}
}

// pollHistory reloads the configs that have new rows in the config history. It compares all configs
// with the database if a change may have been missed or lost.
func (f *Follower) pollHistory(ctx context.Context, now time.Time) error {
	all, err := f.followHistory(ctx, now)
	if err != nil {
		return err
	}
	found := f.stats.found.Load()
	if err := f.compare(ctx, f.journal.takeUnseen(now)); err != nil {
		return err
	}
	all = f.restored.Swap(false) || all || f.stats.found.Load() > found
	holdChanged, err := f.followHold(ctx, all)
	if err != nil || !all && !holdChanged {
		return err
	}
	if err := f.compareAll(ctx); err != nil {
		return err
	}
	return f.findLosses(ctx, false)
}

// followHistory applies the new history rows, and reports whether all configs must be compared.
func (f *Follower) followHistory(ctx context.Context, now time.Time) (all bool, err error) {
	var batch historytail.Batch
	if f.cursor != nil {
		if batch, err = f.cursor.Read(ctx, f.o.DB); err != nil {
			return false, err
		}
	}
	if f.cursor == nil || batch.More {
		end, err := historytail.End(ctx, f.o.DB)
		if err == nil {
			f.cursor = &end
		}
		return true, err
	}
	keys := map[config.Key]bool{}
	for _, r := range batch.Rows {
		keys[r.ConfigKey] = true
	}
	if err := f.compare(ctx, slices.Collect(maps.Keys(keys))); err != nil {
		return false, err
	}
	for _, r := range batch.Rows {
		f.journal.record(journalEntry{Key: r.ConfigKey, NID: r.NID, At: r.Modified.UnixMilli(), Digest: f.o.Config.Cache().Digest(r.ConfigKey)})
	}
	if !batch.Rewound && !f.restored.Load() {
		f.recordUnclaimed(batch.Rows, now)
	}
	return batch.Rewound, nil
}

// holdSummary changes when a hold starts, makes progress or ends; see persistence.DB.Held.
type holdSummary struct {
	active  bool
	configs int
}

// followHold updates the hold if there is one or if force is set, and reloads the caches if the hold
// has changed.
func (f *Follower) followHold(ctx context.Context, force bool) (changed bool, _ error) {
	if force || f.hold.active {
		if err := f.o.DB.UpdateHold(ctx); err != nil {
			f.logFailure(ctx, err) // a broken read cache must not stop the comparison
		}
	}
	held, until := f.o.DB.Held()
	now := holdSummary{!until.IsZero(), len(held)}
	if now == f.hold {
		return false, nil
	}
	f.o.Auth.Stale()
	if err := f.o.Config.Load(ctx); err != nil {
		return false, err
	}
	f.hold = now
	return true, nil
}

func (f *Follower) compare(ctx context.Context, keys []config.Key) error {
	if len(keys) == 0 {
		return nil
	}
	n, err := f.o.Config.Compare(ctx, keys)
	f.stats.found.Add(int64(n))
	return err
}

func (f *Follower) compareAll(ctx context.Context) error {
	if f.stamps.stamps == nil {
		if err := f.stamps.start(ctx); err != nil {
			return err
		}
	}
	return f.recordComparison(f.o.Config.CompareAll(ctx))
}

// scanModified uses modification times to find changes that have no history row: canary versions
// (Nacos: gray) that an older Nacos server published, and rows that were edited by hand.
func (f *Follower) scanModified(ctx context.Context) error {
	if f.stamps.stamps == nil {
		return f.compareAll(ctx)
	}
	ranges, err := f.stamps.advance(ctx)
	if err != nil {
		return err
	}
	return f.recordComparison(f.o.Config.CompareRanges(ctx, ranges))
}

// recordComparison counts the stale configs that a comparison has found, and returns err. After a
// failure, the next scan compares all configs, because the stamps may cover unapplied changes.
func (f *Follower) recordComparison(stale int, err error) error {
	f.stats.found.Add(int64(stale))
	if err != nil {
		f.stamps.stamps = nil
	}
	return err
}
