package tracker

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

const (
	// Keys of the local copy's store documents.
	cacheOriginName = "origin"
	checkpointName  = "checkpoint" // the journal of 0.5.0

	// maxTrustedAge is the age at which a local copy no longer shows that data has vanished, because
	// the history of ordinary deletions may have been purged since.
	maxTrustedAge = 24 * time.Hour
)

// cacheOrigin is what the local copy remembers about the external database across restarts.
type cacheOrigin struct {
	reconcile.Checkpoint

	Database    string    `json:"database"`
	LastHistory int64     `json:"lastHistory"`
	HeldSince   time.Time `json:"heldSince,omitzero"`
}

// Start implements [persistence.Tracker]. It updates the local copy first, so that no content is missing if an
// outage follows immediately.
func (t *Tracker) Start(ctx, run context.Context, done *sync.WaitGroup, outage error) {
	defer done.Go(func() { t.work(run, t.wakeSync, "read changes", t.syncRequested) })
	defer done.Go(func() { t.work(run, t.wakeTables, "read accounts and namespaces", t.lookAtRequestedTables) })
	c := t.cache
	if c == nil {
		return
	}
	t.active.Store(true)
	c.isStarting.Store(true)
	defer c.isStarting.Store(false)
	var err error
	if outage != nil {
		t.log.Warn("external database is unavailable; serving reads from the local copy and rejecting writes", "error", outage)
		err = c.db.Rehash(ctx, c.db.Apply) // an earlier release may have cached stale MD5s
	}
	c.addOp(persistence.PruneOutbox{})
	err = errors.Join(err, t.loadServed(ctx), t.loadOrigin(ctx))
	t.servesAccounts.Store(outage != nil)
	done.Go(func() { c.run(run, t) })
	if outage == nil {
		err = errors.Join(err, t.fill(persistence.OnPrimary(ctx)), c.flush(ctx, dbhost.WriteTimeout))
	}
	if err != nil {
		t.log.Warn(logCacheFailed, "error", err)
	}
	done.Go(func() { t.work(run, t.wakeRecorder, "record SQL changes", t.recordWhenSettled) })
}

// loadServed fills the state from the local copy, before any other goroutine uses it.
func (t *Tracker) loadServed(ctx context.Context) error {
	served, tables := map[reconcile.Key]reconcile.Version{}, map[string][][]string{}
	defer t.state.Load(served, tables)
	return t.cache.file.ReadServed(ctx, served, tables)
}

// loadOrigin trusts the local copy if it is a recent copy of the configured database.
func (t *Tracker) loadOrigin(ctx context.Context) error {
	doc, err := t.cache.db.StoreDocument(ctx, cacheOriginName)
	synced, err2 := t.cache.db.MovedAt(ctx)
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	var o cacheOrigin
	if json.Unmarshal([]byte(doc.Body), &o) != nil || o.Database != t.source.Name() || time.Since(synced) > maxTrustedAge {
		return t.cache.file.ClearOutbox(ctx) // the local copy is not trusted
	}
	if o.Memory == nil { // release 0.5.0 stored the origin
		o.Memory = &reconcile.Memory{HeldSince: o.HeldSince}
		o.Seen = synced
		o.Memory.Position, o.Journal, o.Losses = t.loadEarlierJournal(ctx, o.LastHistory)
	}
	unsent, err := t.cache.file.UnsentKeys(ctx)
	t.state.Resume(&o.Checkpoint, unsent)
	return err
}

// loadEarlierJournal converts and deletes the journal of 0.5.0. That release stored lastHistory less often than
// the journal, so the position ends at the newest journal entry if that entry is later.
func (t *Tracker) loadEarlierJournal(ctx context.Context, lastHistory int64) (_ reconcile.Position, journal []reconcile.Entry, losses []reconcile.Undone) {
	var entries []struct {
		reconcile.Entry

		Lost int64 `json:"lost"` // in Unix milliseconds; 0 unless the change was lost
	}
	end := reconcile.Mark{NID: lastHistory}
	if err := t.takeEarlierJournal(ctx, &entries); err != nil {
		t.log.Warn("failed to read recent config changes from the local copy", "error", err)
	}
	for _, e := range entries {
		if v, at := t.state.Served(e.Key), time.UnixMilli(e.Lost); e.Lost != 0 {
			losses = append(losses, reconcile.Undone{Key: e.Key, Change: e.Mark, MD5: v.MD5, Modified: v.Modified, Found: at, Lost: at})
		} else {
			journal = append(journal, e.Entry)
			if e.NID >= end.NID {
				end = e.Mark
			}
		}
	}
	return reconcile.Position{End: end, Unread: reconcile.After(reconcile.Mark{NID: lastHistory}).Unread}, journal, losses
}

// takeEarlierJournal decodes the journal of 0.5.0 into entries, if the local copy has one, and clears it.
func (t *Tracker) takeEarlierJournal(ctx context.Context, entries any) error {
	cache := t.cache
	if cache == nil {
		return nil
	}
	doc, err := cache.db.StoreDocument(ctx, checkpointName)
	if err == nil && doc.Body != "" {
		err = json.Unmarshal([]byte(doc.Body), entries)
	}
	return errors.Join(err, cache.saveDocument(ctx, checkpointName, nil))
}

// fill makes the first comparison with the whole database.
func (t *Tracker) fill(ctx context.Context) error {
	end, err := t.source.HistoryEnd(ctx)
	if err != nil {
		return err
	}
	if err := t.syncConfigs(ctx, &persistence.SyncScope{All: true}); err != nil {
		return err
	}
	if err := t.lookAtTables(ctx, nil); err != nil {
		return err
	}
	if err := t.review(ctx); err != nil {
		return err
	}
	t.state.MarkFilled(end, t.cache != nil)
	return nil
}

// checkpoint schedules the state to be stored in the local copy.
func (t *Tracker) checkpoint() {
	if t.cache != nil {
		t.cache.needsOrigin.Store(true)
		t.cache.wake.notify()
	}
}

// origin returns the state to store, or nil if the local copy is not yet a copy of this database.
func (t *Tracker) origin() *cacheOrigin {
	c := t.state.Checkpoint()
	if c == nil {
		return nil
	}
	return &cacheOrigin{*c, t.source.Name(), c.Memory.Position.End.NID, c.Memory.HeldSince}
}

// requestUncopied schedules a look at some of the configs that the local copy lacks.
func (t *Tracker) requestUncopied() {
	for _, k := range t.cache.lacking(limits.ScanPage) {
		t.state.Request(reconcile.Key(k))
	}
}
