package persistence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// cachePageSize is the number of rows per query during a full sync.
	cachePageSize = 1000
	// cachePollInterval is how often changes by other nodes are copied to the cache.
	cachePollInterval = 30 * time.Second
	// fullSyncInterval is how often all rows are compared, to repair missed changes.
	fullSyncInterval = 10 * time.Minute
	// cacheWriteInterval is the least time between two syncs, so that a burst shares transactions.
	cacheWriteInterval = 50 * time.Millisecond
)

// readCache is a local SQLite copy of an external database, excluding history and capacity. During
// an outage, it serves reads and allows the server to start.
type readCache struct {
	db  *DB // the cache file
	src *DB // the external database

	syncNow chan struct{}

	holdTime time.Duration // ExternalOptions.Hold
	trusted  atomic.Bool   // the cache is a recent copy of this database, so it shows what has vanished

	mu               sync.Mutex         // guards the fields below
	dirty            map[ConfigKey]bool // configs to read from the external database
	smallTablesDirty bool               // one of smallTables may have changed
	needsFullSync    bool               // the next sync must compare all rows
	pending          pendingWrites      // content that the cache file does not have yet
	hold             holdState
	knownHistory     int64 // the highest history ID when the small tables were last copied
}

func openReadCache(path string, src *DB) (*readCache, error) {
	db, err := openCacheFile(path, src)
	if err != nil {
		return nil, err
	}
	m := &readCache{db: db, src: src, syncNow: make(chan struct{}, 1), dirty: map[ConfigKey]bool{}, needsFullSync: true}
	src.external.digests.load(path + digestMemoSuffix)
	src.ObserveRestore(m.requestFullSync)
	return m, nil
}

// prepare updates the cache before the server starts serving, so that no content is missing if an
// outage follows immediately. outage is the cause if the external database is already unavailable.
func (c *readCache) prepare(ctx context.Context, outage error) {
	originErr := c.loadOrigin(ctx)
	var err error
	if outage == nil {
		err = c.sync(ctx)
	} else {
		c.src.log.Warn("external database is unavailable; serving reads from the local copy and rejecting writes", "error", outage)
		err = c.db.Rehash(ctx, c.db.Apply) // no sync can replace the stale MD5s that an earlier release may have cached
	}
	if err := errors.Join(originErr, err); err != nil {
		c.src.log.Warn("failed to update local copy of external database", "error", err)
	}
}

// isUnfilled reports whether the cache has never completed a full sync, and therefore cannot be
// served.
func (c *readCache) isUnfilled(ctx context.Context) bool {
	at, err := c.db.MovedAt(ctx)
	return err != nil || at.IsZero()
}

// markFilled records that a full sync has completed. It reuses the column pharos_meta.moved.
func (c *readCache) markFilled(ctx context.Context) error {
	first := c.isUnfilled(ctx)
	if _, err := c.db.Apply(ctx, markMoved{time.Now()}); err != nil {
		return err
	}
	if first {
		c.src.log.Info("created local copy of external database for use during outages", "file", c.db.file.path)
	}
	c.trusted.Store(true)
	return c.recordLastHistory(ctx)
}

func (c *readCache) close() error { return c.db.Close() }

// recordWrite schedules the rows that a local op changed for the next sync, and holds published
// content in the pending writes until then.
func (c *readCache) recordWrite(op Op, res Result) {
	c.mu.Lock()
	switch op := op.(type) {
	case PublishConfig:
		delete(c.hold.configs, op.ConfigKey)
		c.addRow(res.Row)
	case RemoveConfig:
		delete(c.hold.configs, op.ConfigKey)
		c.dirty[op.ConfigKey] = true
	case UpdateMetadata:
		c.dirty[op.ConfigKey] = true
	case PublishGray:
		c.dirty[op.ConfigKey] = true
		c.pending.put(op.ConfigKey, op.Name, Text{MD5: op.MD5, Content: op.Content}, nil)
	case RemoveGray:
		c.dirty[op.ConfigKey] = true
	case RemoveConfigs:
		for _, k := range res.Keys {
			c.dirty[k] = true
		}
	case PurgeHistory, EnsureCapacity, UpdateCapacity, CorrectUsage, MergeAggregate:
	default:
		c.smallTablesDirty = true
	}
	c.mu.Unlock()
	c.wake()
}

func (c *readCache) requestFullSync() {
	c.mu.Lock()
	c.needsFullSync = true
	c.mu.Unlock()
	c.wake()
}

func (c *readCache) wake() {
	select {
	case c.syncNow <- struct{}{}:
	default:
	}
}

// run keeps the cache in sync until ctx is canceled.
func (c *readCache) run(ctx context.Context) {
	follow, compare := time.NewTicker(cachePollInterval), time.NewTicker(fullSyncInterval)
	defer follow.Stop()
	defer compare.Stop()
	since := time.Now()
	c.wake()
	for {
		var err error
		select {
		case <-ctx.Done():
			c.flush(ctx)
			return
		case <-c.syncNow:
			err = c.sync(ctx)
			c.pause(ctx)
		case damage := <-c.db.Damage():
			err = c.discard(damage) //nolint:contextcheck // replacing a local file is not cancelable
		case <-compare.C:
			c.requestFullSync()
		case now := <-follow.C:
			// The windows overlap, because timestamps are whole seconds and come from the clocks of
			// several nodes.
			if err = c.pollChanges(ctx, since.Add(-10*time.Second)); err == nil {
				since = now
			}
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrUnavailable) {
			c.src.log.Warn("failed to update local copy of external database", "error", err)
		}
	}
}

// sync copies the rows that are marked as changed or, if a full sync is due, compares all rows. If
// it fails, the next sync is a full sync.
func (c *readCache) sync(ctx context.Context) error {
	c.mu.Lock()
	dirty, small, all, seq := c.dirty, c.smallTablesDirty, c.needsFullSync, c.pending.currentSeq()
	c.dirty, c.smallTablesDirty, c.needsFullSync = map[ConfigKey]bool{}, false, false
	rows := c.pending.takeRows()
	c.mu.Unlock()
	err := c.storeRows(ctx, rows)
	switch {
	case all:
		ctx := OnPrimary(ctx)
		err = errors.Join(c.syncAllConfigs(ctx), c.syncAllGrays(ctx), c.syncSmallTables(ctx))
		if err == nil {
			err = errors.Join(c.markFilled(ctx), c.src.external.digests.save(c.db.file.path+digestMemoSuffix))
		}
	default:
		if small && err == nil {
			err = c.syncSmallTables(ctx)
		}
		for k := range dirty {
			if err == nil {
				err = c.syncConfig(ctx, k)
			}
		}
	}
	c.mu.Lock()
	if err != nil {
		c.needsFullSync = true // probably an outage; compare everything after it
	} else {
		c.pending.dropThrough(seq)
	}
	c.mu.Unlock()
	return err
}

// pollChanges copies the rows that any node has changed since the given time.
func (c *readCache) pollChanges(ctx context.Context, since time.Time) error {
	changed, err := c.src.ConfigsSince(ctx, since, maxRows)
	if err != nil {
		return err
	}
	grays, err := c.src.GraysSince(ctx, since, maxRows)
	if err != nil {
		return err
	}
	deleted, err := c.src.RemovedSince(ctx, since, 0, maxRows)
	if err != nil {
		return err
	}
	keys := map[ConfigKey]bool{}
	for _, r := range changed {
		keys[r.ConfigKey] = true
	}
	for _, r := range grays {
		keys[r.ConfigKey] = true
	}
	for _, r := range deleted {
		keys[r.ConfigKey] = true
	}
	if err := c.syncDiffering(ctx, slices.Collect(maps.Keys(keys))); err != nil {
		return err
	}
	if err := c.syncSmallTables(ctx); err != nil {
		return err
	}
	return c.recordLastHistory(ctx)
}

// syncDiffering copies the given configs whose digests differ from the cache. Rows with a timestamp
// in the future appear in every poll, and their content must not be transferred each time.
func (c *readCache) syncDiffering(ctx context.Context, keys []ConfigKey) error {
	remote, err := c.src.Digests(ctx, keys)
	if err != nil {
		return err
	}
	cached, err := c.db.Digests(ctx, keys)
	if err != nil {
		return err
	}
	for _, k := range keys {
		if a, b := remote[k], cached[k]; a.Formal == b.Formal && a.MD5 == b.MD5 && maps.Equal(a.Grays, b.Grays) {
			continue
		}
		if err := c.syncConfig(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// syncConfig copies one config and its canary versions.
func (c *readCache) syncConfig(ctx context.Context, k ConfigKey) error {
	row, grays, err := c.src.ServedConfig(ctx, k)
	if err != nil {
		return err
	}
	op := mirrorRows{Keys: []ConfigKey{k}, GrayKeys: []ConfigKey{k}, Grays: grays}
	if row != nil {
		op.Configs = []ConfigInfo{*row}
	}
	_, err = c.db.Apply(ctx, op)
	return err
}

// smallTables lists the tables that are replaced as a whole when they differ from the cache.
//
//nolint:gochecknoglobals // a table
var smallTables = []struct{ table, cols string }{
	{"tenant_info", "id, kp, tenant_id, tenant_name, tenant_desc, create_source, gmt_create, gmt_modified"},
	{"users", "username, password, enabled"},
	{"roles", "username, role"},
	{"permissions", "role, resource, action"},
	{"pharos_revocations", "username, issued_before"},
	{endedSessionsTable, "id, username, kept, issued_before, expires"},
	{preferencesTable, "username, name, value"},
	{policiesTable, "tenant_id, policy"},
}

func (c *readCache) syncSmallTables(ctx context.Context) error {
	ctx = OnPrimary(ctx)
	src, err := c.src.querier(liveOnly)
	if err != nil {
		return err
	}
	dst, err := c.db.querier(liveOnly)
	if err != nil {
		return err
	}
	for _, t := range smallTables {
		if strings.HasPrefix(t.table, "pharos_") && !src.layout.hasPharosTable(t.table) {
			continue
		}
		op := mirrorTable{Table: t.table, Columns: t.cols}
		if op.Rows, err = readTableAsStrings(ctx, src, t.table, t.cols); err != nil {
			return err
		}
		have, err := readTableAsStrings(ctx, dst, t.table, t.cols)
		if err != nil {
			return err
		}
		if slices.EqualFunc(op.Rows, have, slices.Equal) {
			continue
		}
		if err := c.replaceTable(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

// replaceTable applies op, unless the table is empty because a dump has not loaded the accounts yet.
func (c *readCache) replaceTable(ctx context.Context, op mirrorTable) error {
	if len(op.Rows) == 0 {
		if held, err := c.src.HeldAccounts(ctx); err != nil || held != nil {
			return err
		}
	}
	_, err := c.db.Apply(ctx, op)
	return err
}

// readTableAsStrings returns all rows of a table as strings, with nullMarker for NULL. It sorts
// them in Go, because collations differ between databases.
func readTableAsStrings(ctx context.Context, s querier, table, cols string) (all [][]string, _ error) {
	err := s.eachRawRow(ctx, strings.Split(cols, ", "), table, func(row []any) error {
		texts := make([]string, len(row))
		for i, v := range row {
			if texts[i] = nullMarker; v != nil {
				texts[i] = fmt.Sprint(v)
			}
		}
		all = append(all, texts)
		return nil
	})
	slices.SortFunc(all, slices.Compare)
	return all, s.layout.translate(err)
}

// nullMarker represents NULL in the result of readTableAsStrings.
const nullMarker = "\x00"
