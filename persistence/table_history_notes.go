package persistence

import (
	"context"
	"database/sql"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

const (
	// historyNotesTable stands in for the ext_info column of a history table from before Nacos 2.5. It has a row
	// only for a change with a note.
	historyNotesTable = "pharos_history_notes"
	// isNoteOfRow is the SQL condition that relates a note to the history row h.
	isNoteOfRow = "history_nid = h.nid AND history_created = h.gmt_create"
)

// hasNotesTable reports whether history rows may have their ext_info in historyNotesTable. That remains so after
// the schema has gained the column.
func (l *layout) hasNotesTable() bool { return l.external && l.hasPharosTable(historyNotesTable) }

// extInfoColumn returns the SQL expression for the ext_info of the history row h.
func (l *layout) extInfoColumn() string {
	const noted = "(SELECT info FROM " + historyNotesTable + " WHERE " + isNoteOfRow + ")"
	switch hasNotes := l.hasNotesTable(); {
	case hasNotes && l.hasHistoryExt:
		return "COALESCE(h.ext_info, " + noted + ")"
	case hasNotes:
		return noted
	case l.hasHistoryExt:
		return "h.ext_info"
	}
	return "NULL"
}

// forgetNotesIfDropped stops using historyNotesTable if err says that it is missing. The next probe creates it.
func (l *layout) forgetNotesIfDropped(err error) {
	if err != nil && strings.Contains(err.Error(), historyNotesTable) {
		l.pharosTables.forgetIfDropped(err, historyNotesTable)
	}
}

// ensureNotesTable creates historyNotesTable if the schema needs it. Without the table, changes are still written,
// so a failure is left to the next probe.
func (e *externalDB) ensureNotesTable(ctx context.Context) {
	c := e.primary.Load()
	if c == nil || e.foreign || c.layout.hasHistoryExt || c.checkNoDump() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := e.ensurePharosTable(ctx, c, historyNotesTable); err != nil {
		e.db.log.Debug("failed to create the table for change notes", "error", err)
	}
}

// noteToStore returns what historyNotesTable must store for a new history row, or "".
func (l *layout) noteToStore(ext *string, writer Writer) string {
	if l.hasHistoryExt || !l.hasNotesTable() {
		return ""
	}
	info := textutil.Deref(withNote(ext, writer))
	var fields struct {
		Note    string `json:"note"`
		Message string `json:"change_message"`
	}
	if json.Unmarshal([]byte(info), &fields) != nil || fields.Note+fields.Message == "" {
		return ""
	}
	return info
}

// addNotes stores the ext_info of history rows that this transaction has inserted, by NID.
func (t *txn) addNotes(notes map[int64]string) error {
	maps.DeleteFunc(notes, func(nid int64, info string) bool { return nid == 0 || info == "" })
	if len(notes) == 0 {
		return nil
	}
	nids := slices.Sorted(maps.Keys(notes))
	var cases strings.Builder
	var args []any
	for _, nid := range nids {
		cases.WriteString(" WHEN " + strconv.FormatInt(nid, 10) + " THEN ?")
		args = append(args, notes[nid])
	}
	in, idArgs := idPlaceholders(nids)
	_, err := t.exec("INSERT INTO "+historyNotesTable+" (history_nid, history_created, info) SELECT nid, gmt_create, CASE nid"+cases.String()+
		" END FROM his_config_info"+t.layout.byPrimaryKey+" WHERE nid IN "+in, append(args, idArgs...)...)
	t.layout.forgetNotesIfDropped(err)
	return err
}

// withNotes runs insert, which adds rows to the history with one statement, and then stores their notes.
func (t *txn) withNotes(rows []historyRow, insert func() error) error {
	pending, hasNote := map[ConfigKey][]string{}, false // the notes of each config's rows, in order
	for i := range rows {
		info := t.layout.noteToStore(rows[i].extInfo, rows[i].writer)
		pending[rows[i].key], hasNote = append(pending[rows[i].key], info), hasNote || info != ""
	}
	if !hasNote {
		return insert()
	}
	var before int64
	if _, err := t.queryRow("SELECT COALESCE(MAX(nid), 0) FROM his_config_info", nil, &before); err != nil {
		return err
	}
	if err := insert(); err != nil {
		return err
	}
	notes := map[int64]string{} // the IDs of a multi-row INSERT ascend, but need not be consecutive
	query := "SELECT nid, data_id, group_id, tenant_id FROM his_config_info WHERE nid > ? ORDER BY nid"
	err := t.querier().eachRow(t.Statement.Context, query, []any{before}, func(r *sql.Rows) error {
		var nid int64
		var k ConfigKey
		err := r.Scan(&nid, stringScanner{&k.DataID}, stringScanner{&k.Group}, stringScanner{&k.Tenant})
		k.Tenant = t.layout.namespaceOf(k.Tenant)
		if len(pending[k]) > 0 {
			notes[nid], pending[k] = pending[k][0], pending[k][1:]
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.addNotes(notes)
}

// isOrphanedNote is the SQL condition for a note whose history row is gone.
const isOrphanedNote = "NOT EXISTS (SELECT 1 FROM his_config_info h WHERE " + isNoteOfRow + ")"

// purgeNotes deletes the notes that have the given NIDs and no history row. It is only for an external database.
type purgeNotes []int64

func (purgeNotes) code() opCode { return 0 }

func (nids purgeNotes) run(tx *txn) (Result, error) {
	in, args := idPlaceholders(nids)
	n, err := tx.exec("DELETE FROM "+historyNotesTable+" WHERE history_nid IN "+in+" AND "+isOrphanedNote, args...)
	return Result{N: n}, err
}

// purgeNotes deletes the notes of purged history rows, including the rows that Nacos has purged.
func (c *HistoryCleaner) purgeNotes(ctx context.Context) error {
	q, err := c.DB.querier(liveOnly)
	if err != nil || !q.layout.hasNotesTable() {
		return err
	}
	query := "SELECT history_nid FROM " + historyNotesTable + " WHERE history_nid > ? AND " + isOrphanedNote + " ORDER BY history_nid LIMIT ?"
	for after := int64(0); ; {
		nids, err := queryAll(ctx, q, query, []any{after, limits.BatchRows}, scanID)
		if err != nil || len(nids) == 0 {
			return err
		}
		if _, err := c.Write(ctx, purgeNotes(nids)); err != nil {
			return err
		}
		after = nids[len(nids)-1]
	}
}
