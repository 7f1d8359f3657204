package persistence

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// History implements reconcile.Database.
func (s *Source) History(ctx context.Context, anchor reconcile.Mark, needsNext bool) (_ *reconcile.History, err error) {
	ctx = OnPrimary(ctx)
	h := &reconcile.History{Reached: anchor.NID}
	if h.Loading, err = s.db.external.isLoading(ctx); err != nil {
		return nil, err
	}
	q, err := s.db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	if h.First, err = q.historyMark(ctx, "ORDER BY nid"); err != nil {
		return nil, err
	}
	if h.Intact, err = q.hasHistoryRow(ctx, anchor); err != nil || (h.Intact && !needsNext) {
		return h, err
	}
	h.Next = q.nextHistoryID(ctx)
	if h.Intact {
		return h, nil
	}
	// The anchor row is gone. Find the last row that remains before it, and check whether a new row has its ID.
	reached, err := q.historyMark(ctx, "WHERE nid <= ? AND gmt_modified <= ? ORDER BY nid DESC", anchor.NID, q.layout.timeValue(time.UnixMilli(anchor.At)))
	if err != nil {
		return nil, err
	}
	reused, err := q.historyMark(ctx, "WHERE nid = ?", anchor.NID)
	h.Reached = reached.NID
	h.Next = cmp.Or(reused.NID, h.Next)
	return h, err
}

// HistoryEnd returns the last history row, or the zero Mark.
func (s *Source) HistoryEnd(ctx context.Context) (reconcile.Mark, error) {
	q, err := s.db.querier(liveOnly)
	if err != nil {
		return reconcile.Mark{}, err
	}
	return q.historyMark(ctx, "ORDER BY nid DESC")
}

// historyMark returns the first history row that the given clauses select, or the zero Mark.
func (q querier) historyMark(ctx context.Context, clauses string, args ...any) (m reconcile.Mark, _ error) {
	var at time.Time
	found, err := q.queryRow(ctx, "SELECT nid, gmt_modified, data_id FROM his_config_info "+clauses+" LIMIT 1", args, &m.NID, timeScanner{&at}, stringScanner{&m.DataID})
	if found {
		m.At = at.UnixMilli()
	}
	return m, err
}

// hasHistoryRow reports whether the row m exists. A zero ID or time matches anything.
func (q querier) hasHistoryRow(ctx context.Context, m reconcile.Mark) (bool, error) {
	if m.NID == 0 {
		return true, nil
	}
	row, err := q.historyMark(ctx, "WHERE nid = ?", m.NID)
	return row.NID != 0 && (m.At == 0 || row.At == m.At), err
}

// nextHistoryID returns the ID of the next history row, or 0 if the database does not reveal it. A
// restore sets that counter back, but deleting rows does not.
func (q querier) nextHistoryID(ctx context.Context) (next int64) {
	if q.layout.dialect == mysqlDialect { // information_schema has an outdated value in MySQL 8
		var definition string
		_, _ = q.queryRow(ctx, "SHOW CREATE TABLE his_config_info", nil, new(string), &definition)
		_, value, _ := strings.Cut(definition, " AUTO_INCREMENT=")
		_, _ = fmt.Sscan(value, &next)
	}
	for _, c := range q.layout.serials {
		if c.table == "his_config_info" {
			_, _ = q.queryRow(ctx, "SELECT COALESCE(pg_sequence_last_value(?) + 1, 0)", []any{c.sequence}, &next)
		}
	}
	return next
}

// historyReader implements reconcile.Ledger.
type historyReader struct{ querier }

// Rows implements reconcile.RowReader.
func (q historyReader) Rows(ctx context.Context, keys []reconcile.Key, p reconcile.Position, verify bool) (_ map[reconcile.Key][]reconcile.Row, err error) {
	// The rows that follow p are selected by p's unread ID ranges if possible, and otherwise by time. If the
	// database does not allocate IDs in order, a row that matches either condition is selected.
	byID := len(p.Unread) > 0
	if byID && verify && p.End.At != 0 && len(keys) > 0 {
		if byID, err = q.hasHistoryRow(ctx, p.End); err != nil {
			return nil, err
		}
	}
	unread, bounds := []string{"h.gmt_modified >= ?"}, []any{q.layout.timeValue(time.UnixMilli(p.End.At))}
	if byID {
		if !q.layout.isHistoryByTime() {
			unread, bounds = nil, nil
		}
		for _, r := range p.Unread {
			unread, bounds = append(unread, q.layout.between("h.nid")), append(bounds, r[0], r[1])
		}
	}
	all := map[reconcile.Key][]reconcile.Row{}
	for part := range slices.Chunk(configKeys(keys), limits.BatchRows) {
		cond, args := q.layout.matchKeys("h.", part)
		rows, err := q.historyRows(ctx, false, "WHERE "+cond+" AND ("+strings.Join(unread, " OR ")+") ORDER BY "+q.layout.oldestFirst(), append(args, bounds...)...)
		if err != nil {
			return nil, err
		}
		// The row of a lost change has the content that is served now, and must not count as its replacement.
		rows = slices.DeleteFunc(rows, isLostChange)
		for i := range rows {
			h := &rows[i]
			row := reconcile.Row{NID: h.NID, At: h.Modified.UnixMilli(), Op: strings.TrimSpace(h.Op), MD5: h.MD5, Direct: h.IsDirect()}
			if h.PublishType == "gray" {
				row.Canary = cmp.Or(textutil.Deref(h.GrayName), BetaName)
			}
			all[reconcile.Key(h.ConfigKey)] = append(all[reconcile.Key(h.ConfigKey)], row)
		}
	}
	return all, nil
}

// HaveHistory implements reconcile.Ledger. It reads at most one row for each config.
func (q historyReader) HaveHistory(ctx context.Context, keys []reconcile.Key) (map[reconcile.Key]bool, error) {
	found := map[reconcile.Key]bool{}
	if len(keys) == 0 {
		return found, nil
	}
	var args []any
	queries := make([]string, len(keys))
	for i, k := range keys {
		cond, more := q.layout.matchKey("", ConfigKey(k))
		queries[i] = "(SELECT " + strconv.Itoa(i) + " FROM his_config_info WHERE " + cond + " ORDER BY " + q.layout.withinConfig("nid") + " LIMIT 1)"
		args = append(args, more...)
	}
	indexes, err := queryAll(ctx, q.querier, strings.Join(queries, " UNION ALL "), args, scanID)
	for _, i := range indexes {
		found[keys[i]] = true
	}
	return found, err
}

// Exist implements reconcile.Ledger.
func (q historyReader) Exist(ctx context.Context, keys []reconcile.Key) (map[reconcile.Key]bool, error) {
	found := map[reconcile.Key]bool{}
	if len(keys) == 0 {
		return found, nil
	}
	cond, args := q.layout.matchKeys("c.", configKeys(keys))
	rows, err := q.configs(ctx, false, false, cond, args, "")
	for i := range rows {
		found[reconcile.Key(rows[i].ConfigKey)] = true
	}
	return found, err
}
