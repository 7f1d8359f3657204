package persistence

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// HistoryIn lists up to limit history rows whose NIDs are in the given ranges, in NID order.
func (d *DB) HistoryIn(ctx context.Context, ranges []IDRange, limit int) ([]Change, error) {
	s, err := d.querier(liveOnly)
	if err != nil || len(ranges) == 0 {
		return nil, err
	}
	args := make([]any, 0, 2*len(ranges)+1)
	for _, r := range ranges {
		args = append(args, r.First, r.Last)
	}
	between := "nid BETWEEN ? AND ?"
	if s.layout.dialect == postgresDialect { // the column may be too narrow for the bounds
		between = "nid BETWEEN CAST(? AS bigint) AND CAST(? AS bigint)"
	}
	cond := between + strings.Repeat(" OR "+between, len(ranges)-1)
	return queryAll(ctx, s, "SELECT nid, data_id, group_id, tenant_id, gmt_modified FROM his_config_info WHERE "+cond+" ORDER BY nid LIMIT ?", append(args, limit),
		func(r *sql.Rows, c *Change) error {
			err := r.Scan(&c.NID, stringScanner{&c.DataID}, stringScanner{&c.Group}, stringScanner{&c.Tenant}, timeScanner{&c.Modified})
			c.Tenant = s.layout.namespaceOf(c.Tenant)
			return err
		})
}

// HistoryIDs returns the limit highest NIDs, in descending order. It considers only NIDs up to last
// and rows dated up to until; a zero value disables either condition.
func (d *DB) HistoryIDs(ctx context.Context, last int64, until time.Time, limit int) ([]int64, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	var conds []string
	var args []any
	if last > 0 {
		conds, args = append(conds, "nid <= ?"), append(args, last)
	}
	if !until.IsZero() {
		conds, args = append(conds, "gmt_modified <= ?"), append(args, s.layout.timeValue(until))
	}
	return queryAll(ctx, s, "SELECT nid FROM his_config_info"+whereClause(conds)+" ORDER BY nid DESC LIMIT ?", append(args, limit), scanID)
}

// HistoryByIDs returns the history rows with the given NIDs, without content and in no particular order.
func (d *DB) HistoryByIDs(ctx context.Context, nids []int64) (all []History, _ error) {
	for part := range slices.Chunk(nids, limits.BatchRows) {
		in, args := idPlaceholders(part)
		rows, err := d.history(ctx, false, "h.nid IN "+in, args...)
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	return all, nil
}
