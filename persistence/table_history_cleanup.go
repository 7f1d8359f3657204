package persistence

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// PurgeHistory deletes history rows that are older than Before, or that are not among the Keep
// newest rows of their config. Result.N is the number of deleted rows; if it equals Limit, more may
// remain.
type PurgeHistory struct {
	Before time.Time `json:",omitzero"`  // zero disables deletion by age
	Keep   int       `json:",omitempty"` // rows to retain per config; 0 means no limit
	Limit  int       // maximum rows to delete; Nacos uses 1000

	// rows selects the rows to delete instead. It is not marshaled, and is set only for
	// an external database, whose ops are not replicated.
	rows *predicate
}

func (PurgeHistory) code() opCode  { return opPurgeHistory }
func (PurgeHistory) rejectsEarly() {}

func (h PurgeHistory) run(tx *txn) (Result, error) {
	if h.rows != nil {
		n, err := tx.exec("DELETE FROM his_config_info"+h.rows.where(), h.rows.args...)
		return Result{N: n}, err
	}
	var res Result
	if !h.Before.IsZero() {
		n, err := tx.exec(tx.layout.purgeHistorySQL("gmt_modified < ?", "gmt_modified, nid"), tx.layout.timeValue(h.Before), h.Limit)
		if err != nil {
			return Result{}, err
		}
		res.N = n
	}
	if h.Keep > 0 && res.N < int64(h.Limit) {
		n, err := h.trim(tx, h.Limit-int(res.N))
		if err != nil {
			return Result{}, err
		}
		res.N += n
	}
	return res, nil
}

// trim deletes up to limit rows that are not among the Keep newest of their config.
func (h PurgeHistory) trim(tx *txn, limit int) (n int64, err error) {
	keys, err := queryAll(tx.Statement.Context, tx.querier(),
		"SELECT data_id, group_id, tenant_id FROM his_config_info GROUP BY "+tx.layout.exactGroups("data_id", "group_id", "tenant_id")+
			" HAVING COUNT(*) > ? ORDER BY data_id, group_id, tenant_id LIMIT ?",
		[]any{h.Keep, limit}, scanHistoryKey)
	if err != nil {
		return 0, err
	}
	for _, k := range keys {
		if n >= int64(limit) {
			break
		}
		ofConfig, args := tx.layout.match(keyPairs("", k, k.Tenant)...)
		var last int64
		ok, err := tx.queryRow("SELECT nid FROM his_config_info WHERE "+ofConfig+" ORDER BY "+tx.layout.newestFirst()+" LIMIT 1 OFFSET ?", append(args, h.Keep), &last)
		if err != nil || !ok {
			return n, err
		}
		isOlder, olderArgs, err := tx.querier().relativeTo(tx.Statement.Context, "<=", last)
		if err != nil {
			return n, err
		}
		m, err := tx.exec(tx.layout.purgeHistorySQL(ofConfig+" AND "+isOlder, tx.layout.oldestFirst()), append(append(args, olderArgs...), limit-int(n))...)
		if err != nil {
			return n, err
		}
		n += m
	}
	return n, nil
}

// HistoryCleaner deletes expired history rows. It is not safe for concurrent use.
type HistoryCleaner struct {
	DB    *DB
	Write func(context.Context, Op) (Result, error)
	Keep  int // rows to retain per config; 0 means no limit

	checked int64 // the configs of the rows up to this NID have been trimmed
}

// Run deletes the rows that are older than before, and then the rows that exceed c.Keep, and their notes.
func (c *HistoryCleaner) Run(ctx context.Context, before time.Time) error {
	if err := c.purgeRows(ctx, before); err != nil {
		return err
	}
	return c.purgeNotes(OnPrimary(ctx))
}

func (c *HistoryCleaner) purgeRows(ctx context.Context, before time.Time) error {
	if err := c.purge(ctx, PurgeHistory{Before: before}); err != nil || c.Keep <= 0 {
		return err
	}
	// Each replica of embedded storage finds the configs with too many rows in its own index. In an external
	// database, only the configs that have changed are checked.
	if !c.DB.Shared() {
		return c.purge(ctx, PurgeHistory{Keep: c.Keep})
	}
	return c.trimChanged(OnPrimary(ctx))
}

// purge repeats op in small transactions, so that other writers can interleave.
func (c *HistoryCleaner) purge(ctx context.Context, op PurgeHistory) error {
	const batchSize = 1000
	for op.Limit = batchSize; ctx.Err() == nil; {
		if res, err := c.Write(ctx, op); err != nil || res.N < batchSize {
			return err
		}
	}
	return ctx.Err()
}

// trimChanged trims the configs that have gained history rows since the last run, one window of
// rows at a time.
func (c *HistoryCleaner) trimChanged(ctx context.Context) error {
	q, err := c.DB.querier(liveOnly)
	if err != nil {
		return err
	}
	newest, err := q.historyAt(ctx, predicate{}, "nid DESC", 0)
	if err != nil {
		return err
	}
	if newest.NID < c.checked || q.layout.isHistoryByTime() { // new rows may have lower NIDs
		c.checked = 0
	}
	seen := map[ConfigKey]bool{}
	for c.checked < newest.NID {
		keys, last, err := q.keysAfter(ctx, c.checked, seen)
		if err != nil || last == 0 {
			return err
		}
		if err := c.trim(ctx, q, keys); err != nil {
			return err
		}
		// The next run must read the rows after newest, which may belong to a config that is already trimmed.
		c.checked = min(last, newest.NID)
	}
	return nil
}

// keysAfter reads the window of history rows after nid. It returns the stored keys that are not yet
// in seen, which it adds, and the last NID, or 0 if there are no rows.
func (q querier) keysAfter(ctx context.Context, nid int64, seen map[ConfigKey]bool) (keys []ConfigKey, last int64, err error) {
	err = q.eachRow(ctx, "SELECT nid, data_id, group_id, tenant_id FROM his_config_info WHERE nid > ? ORDER BY nid LIMIT ?", []any{nid, historyWindow}, func(r *sql.Rows) error {
		var k ConfigKey
		err := r.Scan(&last, stringScanner{&k.DataID}, stringScanner{&k.Group}, stringScanner{&k.Tenant})
		if !seen[k] {
			seen[k], keys = true, append(keys, k)
		}
		return err
	})
	return keys, last, err
}

// trim deletes the rows of the given configs that exceed c.Keep.
func (c *HistoryCleaner) trim(ctx context.Context, q querier, keys []ConfigKey) error {
	for part := range slices.Chunk(keys, historyKeysPerQuery) {
		excess, err := q.newestOfEach(ctx, part, predicate{}, c.Keep)
		if err != nil {
			return err
		}
		for k, nid := range excess {
			if err := c.deleteThrough(ctx, q, k, nid); err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteThrough deletes the history of a stored key from its oldest row through the row last. It
// finds the rows outside the transactions, which block other writers.
func (c *HistoryCleaner) deleteThrough(ctx context.Context, q querier, k ConfigKey, last int64) error {
	isOlder, olderArgs, err := q.relativeTo(ctx, "<=", last)
	if err != nil {
		return err
	}
	ofConfig := predicateOf(q.layout.match(keyPairs("", k, k.Tenant)...))
	excess := ofConfig.and(q.layout.withinConfig(isOlder), olderArgs...)
	query := "SELECT nid FROM his_config_info" + excess.where() + " ORDER BY " + q.layout.withinConfig(q.layout.oldestFirst()) + " LIMIT ?"
	for {
		nids, err := queryAll(ctx, q, query, append(slices.Clip(excess.args), historyWindow), scanID)
		if err != nil {
			return err
		}
		var deleted int64
		for part := range slices.Chunk(nids, limits.BatchRows) {
			in, args := idPlaceholders(part)
			res, err := c.Write(ctx, PurgeHistory{rows: new(ofConfig.and("nid IN "+in, args...))})
			if err != nil {
				return err
			}
			deleted += res.N
		}
		if len(nids) < historyWindow || deleted == 0 {
			return nil
		}
	}
}
