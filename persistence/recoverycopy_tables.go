package persistence

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// This file reads and writes the tables of the recovery copy. Package recoverycopy makes all decisions.

const (
	copyTable     = "pharos_copy"
	copyRowsTable = "pharos_copy_rows"

	epochMark = "epoch" // the name of the mark that stores the epoch

	maxPartBytes = 256 << 10 // size limit of a row's chunks; well below any max_allowed_packet
)

// CopyHeader is the metadata row of the recovery copy. The zero value means that no copy exists.
type CopyHeader struct {
	DatabaseID   string // identity of the embedded database that wrote the copy; "" until it has rows
	Owner        string // token of that database's claim
	AppliedIndex uint64 // the embedded database's applied log index at the last sync
	Version      string // random; changes whenever the rows are written
	Heartbeat    string // changes while the writer is alive; "" after a clean stop
}

// EpochMark is the stored form of a cluster's epoch. The zero value means that there is no such mark.
type EpochMark struct {
	Exists         bool
	Value          string
	ReadAt         int64  // the database's time, in Unix seconds
	HostGeneration uint64 // of the host that returned the mark

	rawGeneration string // read in the same statement, because the next one may go to another host
}

// EpochGuard rejects the writes of a node after another cluster has replaced its cluster.
type EpochGuard interface {
	// HasEpoch reports whether writes must be checked.
	HasEpoch() bool
	// Check is called at the end of each op's transaction. An error rolls the op back.
	Check(stored EpochMark) error
}

// checkEpoch reads and verifies the stored epoch, if this node's cluster has one. It takes no lock, so a
// transaction that began before a rebuild can still commit, as if it had been quicker.
func (e *externalDB) checkEpoch(ctx context.Context, q querier) error {
	guard := e.epochGuard.Load()
	if guard == nil || !(*guard).HasEpoch() {
		return nil
	}
	stored, err := q.readEpochMark(ctx)
	if err != nil {
		return err
	}
	return (*guard).Check(stored)
}

func (q querier) readEpochMark(ctx context.Context) (m EpochMark, err error) {
	if !q.layout.hasPharosTable(marksTable) {
		return m, nil
	}
	m.Exists, err = q.queryRow(ctx, "SELECT value, "+q.layout.unixTime+", COALESCE(("+selectGeneration+"), '{}') FROM pharos_marks WHERE name = '"+epochMark+"'",
		nil, &m.Value, &m.ReadAt, &m.rawGeneration)
	q.layout.pharosTables.forgetIfDropped(err, marksTable)
	if m.Exists {
		m.HostGeneration = parseGeneration([]byte(m.rawGeneration)).Number
	}
	return m, err
}

// CopyTables gives package recoverycopy access to the tables of the recovery copy. It is safe for concurrent use.
type CopyTables struct{ e *externalDB }

// CopyTablesOf returns the tables of the recovery copy in x.
func CopyTablesOf(x *External) CopyTables { return CopyTables{x.external} }

// SetGuard subjects all later ops on the database to g.
func (t CopyTables) SetGuard(g EpochGuard) { t.e.epochGuard.Store(&g) }

// Locations returns the address and the name of the database on each configured host.
func (t CopyTables) Locations() (all []string) {
	for _, s := range t.e.sources {
		all = append(all, s.location)
	}
	return all
}

// IsOutage reports whether err means that the database did not respond, refused a connection, is busy
// or is being restored, rather than rejected a write.
func (t CopyTables) IsOutage(err error) bool {
	return errors.Is(err, ErrDumpLoading) || errors.Is(err, dbhost.ErrBusy) || dbhost.IsConnectError(err) ||
		(errors.Is(err, ErrUnavailable) && (t.e.primary.Load() == nil || dbhost.Reason(err) == ""))
}

// IsKnownLoading reports whether a dump is known to be loading. It performs no I/O.
func (t CopyTables) IsKnownLoading() bool {
	primary := t.e.primary.Load()
	return primary != nil && primary.checkNoDump() != nil
}

// CheckRecoverable returns an error unless a cluster may be rebuilt from the copy with the given
// header. A new node may have missed the beginning of a load, so the tables must also be readable.
func (t CopyTables) CheckRecoverable(ctx context.Context, head CopyHeader) error {
	c := t.e.primary.Load()
	if c == nil {
		return t.e.unavailableError()
	}
	if err := t.e.confirmNoDump(ctx, c); err != nil {
		return err
	}
	if c.firstLocked(ctx, "config_info", "config_tags_relation", "his_config_info", "tenant_info") != "" || (head.DatabaseID != "" && c.isEmpty(ctx, copyRowsTable)) {
		return ErrDumpLoading
	}
	return nil
}

// Exist reports whether the database is available, and is known to have the header's table. It performs no I/O.
func (t CopyTables) Exist() bool {
	primary := t.e.primary.Load()
	return primary != nil && primary.layout.hasPharosTable(copyTable)
}

// Ensure creates the copy's tables.
func (t CopyTables) Ensure(ctx context.Context) error {
	primary := t.e.primary.Load()
	if primary == nil {
		return t.e.unavailableError()
	}
	for _, table := range []string{copyRowsTable, copyTable} {
		if err := t.e.ensurePharosTable(ctx, primary, table); err != nil {
			return err
		}
	}
	return nil
}

// EnsureEpochTable creates the table of the epoch, and reports whether it exists. A database user
// who may not create it can still write the copy, if that has its tables.
func (t CopyTables) EnsureEpochTable(ctx context.Context) (bool, error) {
	primary := t.e.primary.Load()
	if primary == nil {
		return false, t.e.unavailableError()
	}
	err := t.e.ensurePharosTable(ctx, primary, marksTable)
	if errors.Is(err, ErrUnsupported) {
		return false, nil
	}
	return err == nil, err
}

// ReadHeader reads the header on the primary. isRead is false after an error, and if the header has no table.
func (t CopyTables) ReadHeader(ctx context.Context) (h CopyHeader, isRead bool, _ error) {
	q, err := t.e.db.querier(liveOnly)
	if err != nil {
		return h, false, err
	}
	if !q.layout.hasPharosTable(copyTable) || !q.layout.hasPharosTable(copyRowsTable) {
		if err := q.layout.pharosTables.refresh(ctx, q.run); err != nil || !q.layout.hasPharosTable(copyTable) {
			return h, false, err
		}
	}
	h, err = q.readCopyHeader(OnPrimary(ctx), "")
	q.layout.pharosTables.forgetIfDropped(err, copyTable, copyRowsTable)
	return h, err == nil, err
}

func (q querier) readCopyHeader(ctx context.Context, suffix string) (h CopyHeader, err error) {
	_, err = q.queryRow(ctx, "SELECT store, owner, log_index, version, beat FROM pharos_copy WHERE id = 1"+suffix, nil,
		&h.DatabaseID, &h.Owner, &h.AppliedIndex, &h.Version, &h.Heartbeat)
	return h, err
}

// ReadRows returns the stored rows by ID from the primary, which may be newer than head. It returns
// ErrDumpLoading if the rows that head announces are missing.
func (t CopyTables) ReadRows(ctx context.Context, head CopyHeader) (map[string]string, error) {
	q, err := t.e.db.querier(liveOnly)
	if err != nil || head.DatabaseID == "" {
		return nil, err
	}
	stored, err := q.copyRows(OnPrimary(ctx))
	if (err == nil && len(stored) == 0) || dbhost.ClassOf(err) == dbhost.NoTable {
		return nil, ErrDumpLoading
	}
	return stored, err
}

// copyRows returns the rows of the recovery copy by ID, without decrypting them.
func (q querier) copyRows(ctx context.Context) (map[string]string, error) {
	all := map[string]string{}
	err := q.eachRow(ctx, "SELECT id, body FROM pharos_copy_rows ORDER BY id, part", nil, func(r *sql.Rows) error {
		var id, part string
		err := r.Scan(&id, &part)
		all[id] += part
		return err
	})
	return all, err
}

// ReadEpoch reads the epoch on the primary.
func (t CopyTables) ReadEpoch(ctx context.Context) (EpochMark, error) {
	q, err := t.e.db.querier(liveOnly)
	if err == nil && !q.layout.hasPharosTable(marksTable) {
		err = q.layout.pharosTables.refresh(ctx, q.run)
	}
	if err != nil {
		return EpochMark{}, err
	}
	return q.readEpochMark(OnPrimary(ctx))
}

// RepeatHeartbeat stores beat if the header is still head, and reports whether it did. If mark is not nil, the
// epoch and the host's generation must be unchanged too. since is a time after mark was read. earliest is then a
// lower bound for the database's current time, in Unix seconds, which the UPDATE has verified.
//
// The single UPDATE needs no transaction, because every proxy sends it to the primary.
func (t CopyTables) RepeatHeartbeat(ctx context.Context, beat string, head CopyHeader, mark *EpochMark, since time.Time) (earliest int64, _ bool) {
	primary := t.e.primary.Load()
	if primary == nil {
		return 0, false
	}
	free, err := t.e.hosts.Acquire(ctx)
	if err != nil {
		return 0, false
	}
	defer free()
	if t.e.confirmNoDump(ctx, primary) != nil {
		return 0, false
	}
	query := "UPDATE pharos_copy SET beat = ? WHERE id = 1 AND store = ? AND owner = ? AND log_index = ? AND version = ? AND beat = ?"
	args := []any{beat, head.DatabaseID, head.Owner, head.AppliedIndex, head.Version, head.Heartbeat}
	if mark != nil {
		earliest = mark.ReadAt + int64(time.Since(since)/time.Second)
		query += " AND (SELECT value FROM pharos_marks WHERE name = '" + epochMark + "') = ?" +
			" AND COALESCE((" + selectGeneration + "), '{}') = ? AND " + primary.layout.unixTime + " >= ?"
		args = append(args, mark.Value, mark.rawGeneration, earliest)
	}
	n, err := (&txn{primary.db.WithContext(ctx), primary.layout, nil}).exec(query, args...)
	return earliest, err == nil && n == 1
}

// Transact runs fn in a transaction, after creating the copy's tables. It bypasses the observers and the
// local copy, which do not use those tables.
func (t CopyTables) Transact(ctx context.Context, fn func(CopyTx) error) error {
	primary := t.e.primary.Load()
	if primary == nil {
		return t.e.unavailableError()
	}
	if err := t.Ensure(ctx); err != nil {
		return err
	}
	err := t.e.transactOwn(ctx, primary, func(tx *txn) error { return fn(CopyTx{tx}) })
	primary.layout.pharosTables.forgetIfDropped(err, copyTable, copyRowsTable)
	return err
}

// CopyTx is a transaction on the tables of the recovery copy.
type CopyTx struct{ tx *txn }

// LockHeader locks and returns the header.
func (t CopyTx) LockHeader(ctx context.Context) (CopyHeader, error) {
	return t.tx.querier().readCopyHeader(ctx, " FOR UPDATE")
}

// PutHeader replaces the header old, which the transaction has locked.
func (t CopyTx) PutHeader(old, h CopyHeader) error {
	query := "UPDATE pharos_copy SET store = ?, owner = ?, log_index = ?, version = ?, beat = ? WHERE id = 1"
	if old.Owner == "" { // a missing row may not be locked, so rely on the primary key
		query = "INSERT INTO pharos_copy (id, store, owner, log_index, version, beat) VALUES (1,?,?,?,?,?)"
	}
	_, err := t.tx.exec(query, h.DatabaseID, h.Owner, h.AppliedIndex, h.Version, h.Heartbeat)
	return err
}

// BeatIfVersion stores a heartbeat if the copy has the given version.
func (t CopyTx) BeatIfVersion(beat, version string) error {
	_, err := t.tx.exec("UPDATE pharos_copy SET beat = ? WHERE id = 1 AND version = ?", beat, version)
	return err
}

// BeatIfOwner stores a heartbeat if the copy has the given owner.
func (t CopyTx) BeatIfOwner(beat, owner string) error {
	_, err := t.tx.exec("UPDATE pharos_copy SET beat = ? WHERE id = 1 AND owner = ?", beat, owner)
	return err
}

// SwapEpoch replaces the mark old, and reports false if old is outdated. encode returns the new value, given the
// database's time in Unix seconds.
func (t CopyTx) SwapEpoch(old EpochMark, encode func(now int64) ([]byte, error)) (bool, error) {
	var raw string
	found, err := t.tx.queryRow("SELECT value FROM pharos_marks WHERE name = ? FOR UPDATE", []any{epochMark}, &raw)
	if err != nil || raw != old.Value {
		return false, err
	}
	var now int64
	if _, err := t.tx.queryRow("SELECT "+t.tx.layout.unixTime, nil, &now); err != nil {
		return false, err
	}
	value, err := encode(now)
	if err != nil {
		return false, err
	}
	query := "UPDATE pharos_marks SET value = ? WHERE name = ?"
	if !found {
		query = "INSERT INTO pharos_marks (value, name) VALUES (?,?)"
	}
	_, err = t.tx.exec(query, string(value), epochMark)
	return err == nil, err
}

// Rows returns the stored rows by ID.
func (t CopyTx) Rows(ctx context.Context) (map[string]string, error) {
	return t.tx.querier().copyRows(ctx)
}

// WriteRows removes rows by ID, and adds rows in stored form by ID.
func (t CopyTx) WriteRows(remove []string, add map[string]string) error {
	for ids := range slices.Chunk(remove, limits.BatchRows) {
		args := make([]any, len(ids))
		for i, id := range ids {
			args[i] = id
		}
		if _, err := t.tx.exec("DELETE FROM pharos_copy_rows WHERE id IN (?"+strings.Repeat(",?", len(ids)-1)+")", args...); err != nil {
			return err
		}
	}
	cols := []string{"id", "part", "body"}
	var args []any
	size := 0
	flush := func() (err error) {
		if len(args) > 0 {
			_, err = t.tx.exec(insertInto(copyRowsTable, cols, len(args)/len(cols)), args...)
		}
		args, size = nil, 0
		return err
	}
	for id, body := range add {
		for i, part := range slices.Collect(slices.Chunk([]byte(body), maxPartBytes)) {
			if size+len(part) > maxPartBytes || len(args) >= limits.BatchRows*len(cols) {
				if err := flush(); err != nil {
					return err
				}
			}
			args, size = append(args, id, i, part), size+len(part)
		}
	}
	return flush()
}
