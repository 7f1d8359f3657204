package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// When SQL replaces a version directly in the external database, the node adds a history row for the change,
// which is called a record. The version moves to an outbox in the local copy, and from there to the history.
// If loading a dump made the change, the version stays in the outbox until that dump has replaced the history,
// or for reconcile.RestoreWindow. Earlier releases ignore the table.
//
// The column sent is 0 for an unsent entry, and otherwise the time of sending in Unix milliseconds. The column
// restored is set by ReopenRecords.
const createOutbox = `CREATE TABLE IF NOT EXISTS pharos_outbox (
	seq INTEGER PRIMARY KEY, data_id TEXT NOT NULL, group_id TEXT NOT NULL, tenant_id TEXT NOT NULL,
	sent INTEGER NOT NULL DEFAULT 0, restored INTEGER NOT NULL DEFAULT 0, body TEXT NOT NULL)`

// directUser is the src_user of the history rows that record changes made with SQL.
const directUser = "(SQL)"

// lostUser is the src_user of a history row that replaces the rows that a restore or a failover removed.
const lostUser = "(lost)"

// IsDirect reports whether the row records a change that was made directly in the database. Such a
// deletion has no content if the config's history was deleted with it.
func (h *History) IsDirect() bool {
	return textutil.Deref(h.SrcUser) == directUser && textutil.Deref(h.SrcIP) == ""
}

func isLostChange(h History) bool {
	return textutil.Deref(h.SrcUser) == lostUser && textutil.Deref(h.SrcIP) == ""
}

// OutboxEntry is a record, and the version that it preserves. Its JSON is stored like config content.
type OutboxEntry struct {
	Record   reconcile.Record `json:"record"`
	Versions Versions         `json:"versions"`

	seq     int64
	discard bool // the content must not be retained
}

// saveRecords adds records to the outbox, with the content that the local copy still has.
func (t *txn) saveRecords(records []reconcile.Record) error {
	ctx, q := t.Statement.Context, t.querier()
	for _, r := range records {
		k, entry := ConfigKey(r.Key), OutboxEntry{Record: r}
		var err error
		if r.Canary != "" {
			entry.Versions.Grays, err = q.grays(ctx, grayCols, func(l *layout) (string, []any) { return l.matchKey("g.", k, "g.gray_name", r.Canary) }, q.scanGray)
		} else if r.Op != reconcile.Insert {
			entry.Versions.Main, err = q.config(ctx, k)
		}
		body, marshalErr := json.Marshal(entry)
		sealed, sealErr := t.encrypt(k, string(body))
		if err := errors.Join(err, marshalErr, sealErr); err != nil {
			return err
		}
		if _, err := t.exec("INSERT INTO pharos_outbox (data_id, group_id, tenant_id, body) VALUES (?,?,?,?)", k.DataID, k.Group, k.Tenant, sealed); err != nil {
			return err
		}
	}
	return nil
}

// ReopenRecords makes the outbox send its entries again after a restore.
type ReopenRecords struct{}

func (ReopenRecords) code() opCode { return 0 }

func (ReopenRecords) run(tx *txn) (Result, error) {
	_, err := tx.exec("UPDATE pharos_outbox SET sent = 0, restored = 1")
	return Result{}, err
}

// markSent updates the outbox after its entries were sent.
type markSent []OutboxEntry

func (markSent) code() opCode { return 0 }

func (m markSent) run(tx *txn) (_ Result, err error) {
	for i := 0; i < len(m) && err == nil; i++ {
		switch k := m[i].Record.Key; {
		case m[i].discard:
			_, err = tx.exec("DELETE FROM pharos_outbox WHERE seq <= ? AND data_id = ? AND group_id = ? AND tenant_id = ?", m[i].seq, k.DataID, k.Group, k.Tenant)
		case m[i].Record.FromDump:
			_, err = tx.exec("UPDATE pharos_outbox SET sent = ? WHERE seq = ?", time.Now().UnixMilli(), m[i].seq)
		default: // a DBA may purge the history row, and it must not come back
			_, err = tx.exec("DELETE FROM pharos_outbox WHERE seq = ?", m[i].seq)
		}
	}
	return Result{}, err
}

// PruneOutbox creates the outbox if needed, and deletes the entries that were sent long ago.
type PruneOutbox struct{}

func (PruneOutbox) code() opCode { return 0 }

func (PruneOutbox) run(tx *txn) (Result, error) {
	for _, statement := range []string{createOutbox, "CREATE INDEX IF NOT EXISTS pharos_outbox_sent ON pharos_outbox (sent)"} {
		if _, err := tx.exec(statement); err != nil {
			return Result{}, err
		}
	}
	_, err := tx.exec("DELETE FROM pharos_outbox WHERE sent BETWEEN 1 AND ?", time.Now().Add(-reconcile.RestoreWindow).UnixMilli())
	return Result{}, err
}

// ReadOutbox returns a batch of unsent entries, of one config if only is not nil. An entry that
// cannot be decrypted has an empty Record.Op.
func (c *LocalCopy) ReadOutbox(ctx context.Context, only *ConfigKey) ([]OutboxEntry, error) {
	q, err := c.db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	cond, args, size := "1", []any(nil), 0
	if only != nil {
		cond, args = q.layout.matchKey("", *only)
	}
	query := "SELECT seq, data_id, group_id, tenant_id, restored, body FROM pharos_outbox WHERE sent = 0 AND " + cond + " ORDER BY seq LIMIT ?"
	entries, err := queryAll(ctx, q, query, append(args, digestBatchSize), func(r *sql.Rows, e *OutboxEntry) error {
		var body string
		var restored bool
		k := &e.Record.Key
		if size >= limits.BatchBytes {
			return errBatchFull
		}
		err := r.Scan(&e.seq, &k.DataID, &k.Group, &k.Tenant, &restored, &body)
		body, _ = q.decrypt(ConfigKey(*k), body)
		_ = json.Unmarshal([]byte(body), e)
		size += len(body)
		if restored { // the restore has happened, so the entry need not stay in the outbox once it is sent
			e.Record.Keep = true
			e.Record.FromDump = false
		}
		return err
	})
	if errors.Is(err, errBatchFull) {
		err = nil
	}
	return entries, err
}

// MarkSent updates the outbox after [Source.AddRecords] has taken entries.
func (c *LocalCopy) MarkSent(ctx context.Context, entries []OutboxEntry) error {
	_, err := c.db.Apply(ctx, markSent(entries))
	return err
}

// ClearOutbox empties the outbox, after ensuring that its table exists.
func (c *LocalCopy) ClearOutbox(ctx context.Context) error {
	return c.Write(ctx, PruneOutbox{}, TableRows{Table: "pharos_outbox"})
}

// UnsentKeys prunes the outbox, and returns the config of each unsent entry.
func (c *LocalCopy) UnsentKeys(ctx context.Context) (unsent []reconcile.Key, _ error) {
	if _, err := c.db.Apply(ctx, PruneOutbox{}); err != nil {
		return nil, err
	}
	err := c.db.file.query(ctx, "SELECT data_id, group_id, tenant_id FROM pharos_outbox WHERE sent = 0", nil, func(r *sql.Rows) error {
		var k ConfigKey
		err := scanHistoryKey(r, &k)
		unsent = append(unsent, reconcile.Key(k))
		return err
	})
	return unsent, err
}

// AddRecords adds outbox entries to the history, unless a dump is loading.
func (s *Source) AddRecords(ctx context.Context, entries []OutboxEntry) error {
	e := s.db.external
	if loading, err := e.isLoading(ctx); loading || err != nil {
		return firstErr(err, ErrUnavailable)
	}
	_, err := e.apply(ctx, &addRecords{state: e.tracker.state, entries: entries})
	return err
}

// addRecords adds the history rows that no other node has added. Result.Keys lists their configs. The
// op is never written to the Raft log. It locks no config's row, because it could then deadlock with a
// DBA's transaction, which the database might abort.
type addRecords struct {
	ConfigKey // zero; the op changes no config, so it need not block all writers

	state   *reconcile.Tracker
	entries []OutboxEntry
}

func (*addRecords) code() opCode { return 0 }

func (a *addRecords) run(tx *txn) (res Result, _ error) {
	if err := tx.lockRecords(); err != nil {
		return res, err
	}
	records := make([]reconcile.Record, len(a.entries))
	for i := range a.entries {
		records[i] = a.entries[i].Record
		if !a.entries[i].isComplete() {
			records[i].Op = "" // yields no history row
		}
	}
	outcomes, err := a.state.Resolve(tx.Statement.Context, historyReader{tx.querier()}, records)
	for i := 0; i < len(outcomes) && err == nil; i++ {
		if o := outcomes[i]; o.Lost != nil {
			err = tx.recordLostChange(&a.entries[i], o)
		}
	}
	if err == nil {
		res.Keys, err = tx.insertRecords(a.entries, outcomes)
	}
	return res, err
}

// lockRecords takes the same lock on all nodes, so that each sees the records of the others.
func (t *txn) lockRecords() error {
	if t.layout.dialect == postgresDialect { // it has no gap locks, so an empty table would lock nothing
		return t.advisoryLock(recordsLock)
	}
	lock := "SELECT 1 FROM his_config_info ORDER BY nid LIMIT 1 FOR UPDATE"
	if t.layout.hasPharosTable(marksTable) {
		lock = "SELECT 1 FROM pharos_marks ORDER BY name LIMIT 1 FOR UPDATE"
	}
	_, err := t.queryRow(lock, nil, new(int))
	return err
}

// insertRecords adds the history rows for entries in order, and returns their configs.
func (t *txn) insertRecords(entries []OutboxEntry, outcomes []reconcile.Outcome) (keys []ConfigKey, err error) {
	by := Writer{SrcUser: new(directUser), Time: time.Now()}
	var rows []historyRow
	for i := 0; i < len(entries) && err == nil; i++ {
		e, k, op := &entries[i], ConfigKey(entries[i].Record.Key), outcomes[i].Op
		e.discard = outcomes[i].Purged
		if op == "" { // the entry needs no history row
			continue
		}
		keys = append(keys, k)
		if op != reconcile.Insert {
			var row historyRow
			row, err = e.toHistoryRow(t, by, op)
			rows = append(rows, row)
		} else if err = t.addHistoryRows(rows); err == nil { // keeps the order, since a creation is not batched
			rows, err = nil, t.recordCreation(k, by)
		}
	}
	if err != nil {
		return nil, err
	}
	return keys, t.addHistoryRows(rows)
}

// recordLostChange adds the inverse of a record, at the time of the lost change. Without that row, the
// lost content would appear to be the result of the last change that the database kept.
func (t *txn) recordLostChange(e *OutboxEntry, o reconcile.Outcome) error {
	by := Writer{SrcUser: new(lostUser), Time: time.UnixMilli(o.Lost.Change.At)}
	switch stored, err := t.querier().config(t.Statement.Context, ConfigKey(e.Record.Key)); {
	case err != nil, cmp.Or(stored, &ConfigInfo{}).MD5 != o.Lost.MD5: // the config has changed again
		return err
	case stored != nil && o.Op == reconcile.Insert:
		return t.recordStored(stored, by, reconcile.Delete)
	case stored != nil:
		return t.recordStored(stored, by, reconcile.Update)
	case o.Op == reconcile.Insert:
		return nil
	}
	return t.recordEntry(e, by, reconcile.Insert)
}

func (t *txn) recordCreation(k ConfigKey, by Writer) error {
	stored, err := t.querier().config(t.Statement.Context, k)
	if err != nil || stored == nil {
		return err
	}
	return t.recordStored(stored, by, reconcile.Insert)
}

// recordStored adds a history row with the content of c, unless that could not be decrypted. It avoids
// copyToHistory, whose INSERT ... SELECT locks the config's row on MySQL.
func (t *txn) recordStored(c *ConfigInfo, by Writer, op string) error {
	if IsSealed(c.Err) {
		return nil
	}
	e := OutboxEntry{Record: reconcile.Record{Key: reconcile.Key(c.ConfigKey)}, Versions: Versions{Main: c}}
	return t.recordEntry(&e, by, op)
}

func (t *txn) recordEntry(e *OutboxEntry, by Writer, op string) error {
	row, err := e.toHistoryRow(t, by, op)
	if err != nil {
		return err
	}
	return t.addHistory(row)
}

// isComplete reports whether the local copy had the content that the record is about.
func (e *OutboxEntry) isComplete() bool {
	v := e.Versions
	if e.Record.Op == reconcile.Insert { // a creation replaces no content
		return true
	}
	if v.Main != nil && textutil.MD5(v.Main.Content) == e.Record.MD5 {
		return true
	}
	return len(v.Grays) > 0 && textutil.MD5(v.Grays[0].Content) == e.Record.MD5
}

// toHistoryRow returns a row with the preserved version.
func (e *OutboxEntry) toHistoryRow(tx *txn, by Writer, op string) (_ historyRow, err error) {
	k := ConfigKey(e.Record.Key)
	row := historyRow{key: k, md5: textutil.MD5(""), writer: by, op: op}
	switch c := e.Versions.Main; {
	case e.discard:
		return row, nil
	case c != nil:
		row.id = c.ID
		row.appName = c.AppName
		row.storedContent = c.Content
		row.md5 = c.MD5
		row.dataKey = c.EncryptedDataKey
		row.extInfo = c.asPublish().extInfo()
	default:
		row = e.Versions.Grays[0].toHistoryRow(by, op)
	}
	if IsParked(row.id) {
		row.id = 0
	}
	row.storedContent, err = tx.encrypt(k, row.storedContent)
	return row, err
}
