package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"time"
)

func scanHistoryKey(r *sql.Rows, k *ConfigKey) error {
	return r.Scan(stringScanner{&k.DataID}, stringScanner{&k.Group}, stringScanner{&k.Tenant})
}

// isMainVersionRow is the SQL condition for the history rows of main versions. Rows that predate the
// column may have no publish_type.
const isMainVersionRow = "COALESCE(publish_type, '') <> 'gray'"

// historyCols returns the columns that scanHistory reads.
func (l *layout) historyCols(content bool) string {
	body, key, ext := "'', "+l.digestColumn("h"), "''", "'formal', NULL"
	if content {
		body = "h.content, h.md5"
	}
	if l.hasHistoryDataKey {
		key = "h.encrypted_data_key"
	}
	if l.hasHistoryExt {
		ext = "h.publish_type, h.gray_name"
	}
	return "COALESCE(h.id, 0), h.nid, h.data_id, h.group_id, h.tenant_id, h.app_name, " + body + ", " + key +
		", h.src_user, h.src_ip, h.op_type, " + ext + ", " + l.extInfoColumn() + ", h.gmt_create, h.gmt_modified"
}

// scanHistory scans the columns of historyCols. The caller must pass the rows to completeHistory.
func (q querier) scanHistory(r *sql.Rows, h *History) error {
	err := r.Scan(&h.ID, &h.NID, stringScanner{&h.DataID}, stringScanner{&h.Group}, stringScanner{&h.Tenant}, stringScanner{&h.AppName},
		stringScanner{&h.Content}, stringScanner{&h.MD5}, stringScanner{&h.EncryptedDataKey},
		&h.SrcUser, &h.SrcIP, stringScanner{&h.Op}, stringScanner{&h.PublishType}, &h.GrayName, &h.ExtInfo, timeScanner{&h.Created}, timeScanner{&h.Modified})
	if err != nil {
		return err
	}
	h.normalize()
	if h.ID == importedRowID { // check in every layout, because backups preserve the ID
		h.ID, h.ExtInfo = 0, cmp.Or(h.ExtInfo, extInfo("note", ArrivalNote+"another server"))
	}
	h.Tenant = q.layout.namespaceOf(h.Tenant)
	return nil
}

// completeHistory decrypts the content of scanned rows, if it was read, and sets their MD5s.
func (q querier) completeHistory(ctx context.Context, rows []History, content bool) error {
	if !content {
		return resolveDigests(ctx, q, "his_config_info", "nid", rows)
	}
	for i := range rows {
		h := &rows[i]
		h.Content, h.MD5, h.Err = q.open(h.ConfigKey, h.Content, h.MD5)
	}
	return nil
}

// historyRows lists history rows. rest is the part of the query that follows the table, aliased h.
func (q querier) historyRows(ctx context.Context, content bool, rest string, args ...any) ([]History, error) {
	rows, err := queryAll(ctx, q, "SELECT "+q.layout.historyCols(content)+" FROM his_config_info h "+rest, args, q.scanHistory)
	if err != nil {
		return nil, err
	}
	return rows, q.completeHistory(ctx, rows, content)
}

// HistoryOf returns one page of the history of a config and its canary versions, newest first and
// without content.
func (d *DB) HistoryOf(ctx context.Context, k ConfigKey, pageNo, size int) (Page[History], error) {
	return d.HistoryFrom(ctx, k, HistoryStart{}, pageNo, size)
}

func (d *DB) history(ctx context.Context, content bool, cond string, args ...any) ([]History, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	return s.historyRows(ctx, content, "WHERE "+cond, args...)
}

func firstOrNil[T any](found []T, err error) (*T, error) {
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// History returns a history row with its content, or nil if it does not exist.
func (d *DB) History(ctx context.Context, nid int64) (*History, error) {
	if h, err := d.historyFromReadAhead(ctx, nid); h != nil || err != nil {
		return h, err
	}
	return firstOrNil(d.history(ctx, true, "h.nid = ?", nid))
}

// HistoryPrevious returns the newest history row of the config with the given ID, or nil. It never
// returns the row of an insert, which has no config ID. It scans the history of an external
// database, which HistoryPreviousOf avoids.
func (d *DB) HistoryPrevious(ctx context.Context, id int64) (*History, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	return firstOrNil(s.historyRows(ctx, true, "WHERE h.nid = (SELECT "+s.layout.edgeOfGroup("MAX")+" FROM his_config_info n WHERE n.id = ?)", id))
}

// HistoryPreviousOf is like HistoryPrevious. An external database has no index on the ID, so there it
// searches only the history of dataID and of the config that now has the ID.
func (d *DB) HistoryPreviousOf(ctx context.Context, dataID string, id int64) (*History, error) {
	s, err := d.querier(liveOnly)
	if err != nil || !s.layout.external {
		return d.HistoryPrevious(ctx, id)
	}
	current := dataID
	if _, err := s.queryRow(ctx, "SELECT data_id FROM config_info WHERE id = ?", []any{id}, stringScanner{&current}); err != nil {
		return nil, err
	}
	for _, name := range slices.Compact([]string{current, dataID}) {
		row, err := s.historyAt(ctx, predicateOf(s.layout.match("data_id", name)).and("id = ?", id), s.layout.withinConfig(s.layout.newestFirst()), 0)
		if err != nil {
			return nil, err
		}
		if row.NID != 0 {
			return d.History(ctx, row.NID)
		}
	}
	return nil, nil
}

// HistoryNext returns the row after h with the same config and publish type, or nil. For a canary
// row, a non-nil GrayName must match too.
func (d *DB) HistoryNext(ctx context.Context, h History) (*History, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	var names []string
	kind := ""
	switch {
	case !s.layout.hasHistoryExt:
	case h.PublishType != "gray":
		kind = " AND " + isMainVersionRow
	case h.GrayName != nil:
		names = []string{"h.publish_type", "gray", "h.gray_name", *h.GrayName}
	default:
		names = []string{"h.publish_type", "gray"}
	}
	cond, args := s.layout.matchKey("h.", h.ConfigKey, names...)
	later, position, err := s.relativeTo(ctx, ">", h.NID)
	if err != nil {
		return nil, err
	}
	return firstOrNil(d.history(ctx, true, cond+kind+" AND "+s.layout.withinConfig(later)+" ORDER BY "+s.layout.withinConfig(s.layout.oldestFirst())+" LIMIT 1", append(args, position...)...))
}

// RemovedAt returns when a config was last deleted, or the zero time if the history has no
// deletion. It also returns the zero time when it falls back to the local copy, which has no
// history.
func (d *DB) RemovedAt(ctx context.Context, k ConfigKey) (at time.Time, err error) {
	s, err := d.querier(allowCache)
	if err != nil {
		return at, err
	}
	formal := ""
	if s.layout.hasHistoryExt {
		formal = " AND " + isMainVersionRow
	}
	cond, args := s.layout.matchKey("", k)
	_, err = s.queryRow(ctx, "SELECT gmt_modified FROM his_config_info WHERE "+cond+" AND op_type = 'D'"+formal+" ORDER BY "+s.layout.withinConfig(s.layout.newestFirst())+" LIMIT 1", args, timeScanner{&at})
	return at, err
}

// HistoryLacksAttributes reports whether the history table is known to have the layout of Nacos
// before 2.5, in which only a change with a note records a config's type, tags and description.
func (d *DB) HistoryLacksAttributes() bool {
	s, err := d.querier(liveOnly)
	return err == nil && !s.layout.hasHistoryExt
}
