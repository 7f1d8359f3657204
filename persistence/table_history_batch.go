package persistence

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// HistoriesOf returns the history of each of several configs, newest first and without content. The result lacks
// the configs of a batch whose history is long; read those with HistoryFrom.
func (d *DB) HistoriesOf(ctx context.Context, keys []ConfigKey, start HistoryStart) (map[ConfigKey][]History, error) {
	const batchConfigs, batchRows = 100, 3000
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	all := map[ConfigKey][]History{}
	for part := range slices.Chunk(keys, batchConfigs) {
		cond, args := q.layout.matchKeys("h.", part)
		rows, err := q.historyRows(ctx, false, "WHERE "+cond+" ORDER BY "+q.layout.withinConfig(q.layout.newestFirst())+" LIMIT ?", append(args, batchRows)...)
		if err != nil {
			return nil, err
		}
		if len(rows) == batchRows {
			continue
		}
		for _, k := range part {
			all[k] = nil
		}
		for i := range rows {
			if h := &rows[i]; !start.Excludes(h) {
				all[h.ConfigKey] = append(all[h.ConfigKey], *h)
			}
		}
	}
	return all, nil
}

type historyAheadKey struct{ db *DB }

// historyAhead holds the history rows that a bulk operation is about to read.
type historyAhead struct {
	mu     sync.Mutex // guards the following fields
	unread []int64
	rows   map[int64]History
}

// ReadHistoryAhead returns a context for calling [DB.History] with the given NIDs, in order. The first call also
// fetches the following rows.
func (d *DB) ReadHistoryAhead(ctx context.Context, nids []int64) context.Context {
	return context.WithValue(ctx, historyAheadKey{d}, &historyAhead{unread: nids})
}

// historyFromReadAhead returns a history row, or nil if the read-ahead of ctx does not cover it.
func (d *DB) historyFromReadAhead(ctx context.Context, nid int64) (*History, error) {
	a, ok := ctx.Value(historyAheadKey{d}).(*historyAhead)
	if !ok {
		return nil, nil //nolint:nilnil // not covered
	}
	row, next := a.lookUp(nid)
	if next == nil {
		return row, nil
	}
	rows, err := d.historyBatch(ctx, next)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rows = rows
	return a.row(nid), nil
}

// row returns a copy of a fetched row, or nil. a.mu must be held.
func (a *historyAhead) row(nid int64) *History {
	if h, ok := a.rows[nid]; ok {
		return &h
	}
	return nil
}

// lookUp returns a fetched row, or else the NIDs of the batch that starts with nid. No NID is returned twice.
func (a *historyAhead) lookUp(nid int64) (_ *History, next []int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if h := a.row(nid); h != nil {
		return h, nil
	}
	if i := slices.Index(a.unread, nid); i >= 0 {
		end := min(i+limits.BatchRows, len(a.unread))
		next, a.unread = a.unread[i:end], a.unread[end:]
	}
	return nil, next
}

// historyBatch reads history rows with their content, and stops at limits.BatchBytes.
func (d *DB) historyBatch(ctx context.Context, nids []int64) (map[int64]History, error) {
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	in, args := idPlaceholders(nids)
	rows, size := map[int64]History{}, 0
	err = q.eachRow(ctx, "SELECT "+q.layout.historyCols(true)+" FROM his_config_info h WHERE h.nid IN "+in, args, func(r *sql.Rows) error {
		if size >= limits.BatchBytes {
			return errBatchFull
		}
		var h History
		if err := q.scanHistory(r, &h); err != nil {
			return err
		}
		h.Content, h.MD5, h.Err = q.open(h.ConfigKey, h.Content, h.MD5)
		rows[h.NID], size = h, size+len(h.Content)
		return nil
	})
	if errors.Is(err, errBatchFull) {
		return rows, nil
	}
	return rows, err
}
