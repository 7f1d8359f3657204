package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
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

// databaseName changes if the settings select other rows.
func (t *tracker) databaseName() string {
	e := t.db.external
	return e.sources[0].name + " " + e.sources[0].layoutSetting + e.layoutSetting
}

// start starts the background work, which ends when run is canceled. It updates the local copy first,
// so that no content is missing if an outage follows immediately. outage is the cause if the external
// database is already unavailable.
func (t *tracker) start(ctx, run context.Context, done *sync.WaitGroup, outage error) {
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
		t.db.log.Warn("external database is unavailable; serving reads from the local copy and rejecting writes", "error", outage)
		err = c.db.Rehash(ctx, c.db.Apply) // an earlier release may have cached stale MD5s
	}
	c.addOp(pruneOutbox{})
	err = errors.Join(err, t.loadServed(ctx), t.loadOrigin(ctx))
	t.servesAccounts.Store(outage != nil)
	done.Go(func() { c.run(run, t) })
	if outage == nil {
		err = errors.Join(err, t.fill(OnPrimary(ctx)), c.flush(ctx, writeTimeout))
	}
	if err != nil {
		t.db.log.Warn(logCacheFailed, "error", err)
	}
	done.Go(func() { t.work(run, t.wakeRecorder, "record SQL changes", t.recordWhenSettled) })
}

// loadServed fills the state from the local copy, before any other goroutine uses it.
func (t *tracker) loadServed(ctx context.Context) error {
	db, served, tables := t.cache.db, map[reconcile.Key]reconcile.Version{}, map[string][][]string{}
	defer t.Load(served, tables)
	if err := db.eachSummary(ctx, allRanges()[:1], false, func(row *ConfigInfo) { served[row.retained()] = versions{Main: row}.summary() }); err != nil {
		return err
	}
	canaries, err := db.readCanaries(ctx)
	for k, list := range canaries {
		v := served[reconcile.Key(k)]
		v.Canaries = list
		served[reconcile.Key(k)] = v
	}
	for i := 0; i < len(smalltable.All) && err == nil; i++ {
		var rows [][]string
		if rows, err = db.readSmallTable(ctx, smalltable.All[i], nil); len(rows) > 0 {
			tables[smalltable.All[i].Name] = rows
		}
	}
	return err
}

// loadOrigin trusts the local copy if it is a recent copy of the configured database.
func (t *tracker) loadOrigin(ctx context.Context) error {
	doc, err := t.cache.db.StoreDocument(ctx, cacheOriginName)
	synced, err2 := t.cache.db.MovedAt(ctx)
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	var o cacheOrigin
	if json.Unmarshal([]byte(doc.Body), &o) != nil || o.Database != t.databaseName() || time.Since(synced) > maxTrustedAge {
		// The local copy is not trusted, so empty its outbox. pruneOutbox ensures that the table exists.
		_, err := t.cache.db.Apply(ctx, localCopyBatch{pruneOutbox{}, localCopyTable{Table: "pharos_outbox"}})
		return err
	}
	if o.Memory == nil { // release 0.5.0 stored the origin
		o.Memory = &reconcile.Memory{HeldSince: o.HeldSince}
		o.Seen = synced
		o.Memory.Position, o.Journal, o.Losses = t.loadEarlierJournal(ctx, o.LastHistory)
	}
	var unsent []reconcile.Key
	defer func() { t.Resume(&o.Checkpoint, unsent) }()
	if _, err := t.cache.db.Apply(ctx, pruneOutbox{}); err != nil {
		return err
	}
	return t.cache.db.file.query(ctx, "SELECT data_id, group_id, tenant_id FROM pharos_outbox WHERE sent = 0", nil, func(r *sql.Rows) error {
		var k ConfigKey
		err := scanHistoryKey(r, &k)
		unsent = append(unsent, reconcile.Key(k))
		return err
	})
}

// loadEarlierJournal converts and deletes the journal of 0.5.0. That release stored lastHistory less often than
// the journal, so the position ends at the newest journal entry if that entry is later.
func (t *tracker) loadEarlierJournal(ctx context.Context, lastHistory int64) (_ reconcile.Position, journal []reconcile.Entry, losses []reconcile.Undone) {
	var entries []struct {
		reconcile.Entry

		Lost int64 `json:"lost"` // in Unix milliseconds; 0 unless the change was lost
	}
	end := reconcile.Mark{NID: lastHistory}
	if err := t.takeEarlierJournal(ctx, &entries); err != nil {
		t.db.log.Warn("failed to read recent config changes from the local copy", "error", err)
	}
	for _, e := range entries {
		if v, at := t.Served(e.Key), time.UnixMilli(e.Lost); e.Lost != 0 {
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
func (t *tracker) takeEarlierJournal(ctx context.Context, entries any) error {
	cache := t.db.external.cache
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
func (t *tracker) fill(ctx context.Context) error {
	q, err := t.db.querier(liveOnly)
	if err != nil {
		return err
	}
	end, err := q.historyMark(ctx, "ORDER BY nid DESC")
	if err != nil {
		return err
	}
	if err := t.syncConfigs(ctx, &SyncScope{All: true}); err != nil {
		return err
	}
	if err := t.lookAtTables(ctx, nil); err != nil {
		return err
	}
	if err := t.review(ctx); err != nil {
		return err
	}
	t.MarkFilled(end, t.cache != nil)
	return nil
}

// checkpoint schedules the state to be stored in the local copy.
func (t *tracker) checkpoint() {
	if t.cache != nil {
		t.cache.needsOrigin.Store(true)
		t.cache.wake.notify()
	}
}

// origin returns the state to store, or nil if the local copy is not yet a copy of this database.
func (t *tracker) origin() *cacheOrigin {
	c := t.Checkpoint()
	if c == nil {
		return nil
	}
	return &cacheOrigin{*c, t.databaseName(), c.Memory.Position.End.NID, c.Memory.HeldSince}
}

// requestUncopied schedules a look at some of the configs that the local copy lacks.
func (t *tracker) requestUncopied() {
	for _, k := range t.cache.lacking(limits.ScanPage) {
		t.Request(reconcile.Key(k))
	}
}
