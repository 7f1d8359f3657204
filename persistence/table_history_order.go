package persistence

import (
	"context"
	"database/sql"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// idBlocksMark records that the database allocates history IDs in blocks.
	idBlocksMark = "history-id-blocks"
	// minIDBlock is how far an ID must fall back to prove that IDs come from blocks. The nodes of a
	// multi-primary cluster overlap by a few IDs, but not in the history of one config.
	minIDBlock = 1000
	// maxPostdating limits how far placeLast moves a row's time.
	maxPostdating = 10 * time.Second
)

// historyIDs tracks whether a MySQL-compatible database allocates history IDs in the order of the
// writes. Most do, and then the IDs order the history even if a clock is wrong. Each server of a
// distributed database may instead take its own block of IDs, and then only the times do.
//
// Times are never evidence for blocks, because a wrong clock produces the same rows.
type historyIDs struct {
	inBlocks   atomic.Bool
	marked     atomic.Bool  // idBlocksMark is stored
	unreported atomic.Bool  // an INSERT did not return its ID
	highest    atomic.Int64 // a recent maximum of the IDs
}

// HistoryByTime reports whether the config history is ordered by time and then by NID, because the
// database does not allocate IDs in order. Otherwise, it is ordered by NID alone.
func (d *DB) HistoryByTime() bool { return d.external != nil && d.external.historyIDs.inBlocks.Load() }

func (l *layout) isHistoryByTime() bool { return l.historyIDs != nil && l.historyIDs.inBlocks.Load() }

// oldestFirst returns the ORDER BY list for his_config_info.
func (l *layout) oldestFirst() string {
	if l.isHistoryByTime() {
		return "gmt_modified, nid"
	}
	return "nid"
}

// newestFirst returns the reverse of oldestFirst.
func (l *layout) newestFirst() string {
	return strings.ReplaceAll(l.oldestFirst(), ",", " DESC,") + " DESC"
}

// relativeTo returns the SQL condition for the history rows before ("<", "<=") or after (">", ">=")
// the row nid. If that row was purged, the row with the next lower ID supplies its time.
func (q querier) relativeTo(ctx context.Context, relation string, nid int64) (cond string, args []any, err error) {
	if !q.layout.isHistoryByTime() {
		return "nid " + relation + " ?", []any{nid}, nil
	}
	at := time.Unix(0, 0)
	_, err = q.queryRow(ctx, "SELECT gmt_modified FROM his_config_info WHERE nid <= ? ORDER BY nid DESC LIMIT 1", []any{nid}, timeScanner{&at})
	return "(gmt_modified " + relation[:1] + " ? OR gmt_modified = ? AND nid " + relation + " ?)", []any{q.layout.timeValue(at), q.layout.timeValue(at), nid}, err
}

// edgeOfGroup returns the SQL aggregate for the NID of the first ("MIN") or last ("MAX") history row
// of a group.
func (l *layout) edgeOfGroup(pick string) string {
	if l.isHistoryByTime() {
		// MySQL 5.7 has no window functions. Aggregate the time joined with the padded NID, and extract the NID.
		return "CAST(RIGHT(" + pick + "(CONCAT(gmt_modified, LPAD(nid, 20, '0'))), 20) AS UNSIGNED)"
	}
	return pick + "(nid)"
}

// insertHistory runs the INSERT of one history row that has the given id column and time. It passes the
// row's NID to a tracked write, and uses the NID to detect ID blocks; see historyIDs. note is a result of noteToStore.
func (t *txn) insertHistory(configID int64, at time.Time, note, query string, args ...any) (err error) {
	var nid int64
	w, isTracked := t.Statement.Context.Value(trackedWriteKey{}).(*trackedWrite)
	switch ids := t.layout.historyIDs; {
	case ids != nil:
		highest, at := ids.highest.Load(), t.layout.truncateTime(at)
		if nid, err = t.insertForNID(configID, at, query, args); err == nil && nid != 0 {
			err = t.keepOrder(nid, highest, at)
		}
	case t.layout.dialect == postgresDialect && (isTracked || note != ""):
		_, err = t.queryRow(query+" RETURNING nid", args, &nid)
	default:
		_, err = t.exec(query, args...)
		return err
	}
	if isTracked {
		w.historyID = nid
	}
	if err != nil || note == "" {
		return err
	}
	return t.addNotes(map[int64]string{nid: note})
}

// keepOrder makes a new history row the last of its config. highest is the highest ID known before its INSERT.
func (t *txn) keepOrder(nid, highest int64, at time.Time) error {
	ids := t.layout.historyIDs
	// An ID far below the highest known ID shows that the database allocates IDs in blocks.
	switch {
	case nid > highest:
		ids.highest.CompareAndSwap(highest, nid)
	case nid <= highest-minIDBlock && !ids.inBlocks.Load():
		// IDs also fall back when an older dump is restored, but then the higher row is gone.
		if found, err := t.queryRow("SELECT 1 FROM his_config_info WHERE nid = ?", []any{highest}, new(int)); !found {
			return err
		}
		ids.inBlocks.Store(true)
	}
	if !ids.inBlocks.Load() {
		return nil
	}
	return t.placeLast(nid, at)
}

// insertForNID inserts a history row and returns its NID, or 0 if that is unknown. An ID that a
// trigger or a proxy assigns may be missing from the response, and is then looked up.
func (t *txn) insertForNID(configID int64, at time.Time, query string, args []any) (nid int64, err error) {
	list := func() ([]int64, error) {
		return queryAll(t.Statement.Context, t.querier(), "SELECT nid FROM his_config_info WHERE gmt_create = ? AND id = ?", []any{t.layout.timeValue(at), configID},
			func(r *sql.Rows, n *int64) error { return r.Scan(n) })
	}
	var before []int64
	if t.layout.historyIDs.unreported.Load() {
		if before, err = list(); err != nil {
			return 0, err
		}
	}
	if nid, err = t.insert(query, args...); err != nil || nid != 0 {
		return nid, err
	}
	t.layout.historyIDs.unreported.Store(true)
	after, err := list()
	if added := slices.DeleteFunc(after, func(n int64) bool { return slices.Contains(before, n) }); len(added) == 1 {
		nid = added[0]
	}
	return nid, err
}

// placeLast postdates a new history row if it would sort before an earlier row of its config. Times
// are whole seconds, so this happens when two servers change a config in quick succession.
func (t *txn) placeLast(nid int64, at time.Time) error {
	var lastNID int64
	var last time.Time
	found, err := t.queryRow("SELECT h.nid, h.gmt_modified FROM his_config_info n JOIN his_config_info h USING (data_id, group_id, tenant_id)"+
		" WHERE n.nid = ? AND h.gmt_modified BETWEEN ? AND ? ORDER BY h.gmt_modified DESC, h.nid DESC LIMIT 1",
		[]any{nid, t.layout.timeValue(at), t.layout.timeValue(at.Add(maxPostdating))}, &lastNID, timeScanner{&last})
	if !found || lastNID == nid {
		return err
	}
	// Rows with equal times sort by NID, so a row with a lower NID needs a later time.
	if lastNID > nid && last.Sub(at) < maxPostdating {
		last = last.Add(time.Second)
	}
	_, err = t.exec("UPDATE his_config_info SET gmt_modified = ? WHERE nid = ?", t.layout.timeValue(last), nid)
	return err
}

// sharedIDCache matches the definition of a TiDB table whose IDs come from one allocator.
var sharedIDCache = regexp.MustCompile(`AUTO_ID_CACHE=1\b`)

// detect recognizes ID blocks on TiDB from the table's definition, before any row is written.
func (ids *historyIDs) detect(ctx context.Context, q querier) error {
	var version, definition string
	if _, err := q.queryRow(ctx, "SELECT VERSION()", nil, &version); !strings.Contains(version, "TiDB") {
		return err
	}
	found, err := q.queryRow(ctx, "SHOW CREATE TABLE his_config_info", nil, new(string), &definition)
	if found && !sharedIDCache.MatchString(definition) {
		ids.inBlocks.Store(true)
	}
	return err
}

// syncHistoryIDs shares the discovery of ID blocks with other nodes and later starts, and reads the
// highest ID. It ignores failures, because it runs again after each probe.
func (e *externalDB) syncHistoryIDs(ctx context.Context) {
	ids, c := &e.historyIDs, e.primary.Load()
	if c == nil || c.layout.historyIDs == nil || ids.marked.Load() || c.checkNoDump() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tx := &txn{c.db.WithContext(ctx), c.layout, nil} // a failure in setMark or readMark would request another probe
	if ids.inBlocks.Load() && !e.foreign && e.ensurePharosTable(ctx, c, marksTable) == nil {
		_, _ = putMark{idBlocksMark, "true"}.run(tx)
	}
	if c.layout.hasPharosTable(marksTable) {
		if found, _ := tx.queryRow("SELECT 1 FROM pharos_marks WHERE name = ?", []any{idBlocksMark}, new(int)); found {
			ids.inBlocks.Store(true)
			ids.marked.Store(true)
		}
	}
	var highest int64
	if found, _ := tx.queryRow("SELECT COALESCE(MAX(nid), 0) FROM his_config_info", nil, &highest); found {
		ids.highest.Store(highest)
	}
}
