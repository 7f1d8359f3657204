package persistence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/copyrow"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// This file reads and replaces the rows that package recoverycopy replicates; see package copyrow for their encoding.

const (
	metaTable = "pharos_meta"

	// fencingTokenMargin is added to the fencing token after a recovery. It skips the tokens that
	// were issued after the last sync, even if clocks differ.
	fencingTokenMargin = time.Hour
)

var createPattern = regexp.MustCompile(`^CREATE (TABLE|INDEX|UNIQUE INDEX) [^;]+$`)

// EmbeddedRows gives package recoverycopy access to the tables that stay in an embedded database when an
// external database is used.
type EmbeddedRows struct {
	Log  *slog.Logger
	Keys *seal.Keyring // may be nil

	image Image
}

// EmbeddedRowsOf returns the embedded-only rows of the embedded database d.
func EmbeddedRowsOf(d *DB) EmbeddedRows { return EmbeddedRows{d.log, d.keyring, Image{d}} }

// Columns returns the columns of each table.
func (r EmbeddedRows) Columns(ctx context.Context) (map[string][]string, error) {
	return r.image.querier().embeddedOnlyColumns(ctx)
}

// LatestDocuments returns the last revision of each document of a kind, including deletions.
func (r EmbeddedRows) LatestDocuments(ctx context.Context, kind string) ([]Document, error) {
	return r.image.DB.documents(ctx, "WHERE kind = ? AND state <> 'past'", kind)
}

// Replace replaces all rows with the given encoded rows, and then the body of their store document with the given
// key. It notifies no observer; see [EmbeddedRows.NotifyReplaced].
func (r EmbeddedRows) Replace(ctx context.Context, rows []string, key, body string) error {
	return r.image.transact(func(tx *txn) error {
		if err := tx.clearEmbeddedOnlyTables(ctx); err != nil || len(rows) == 0 {
			return err
		}
		if err := errors.Join(tx.insertCopyRows(rows), advanceFencingToken(tx, time.Now())); err != nil {
			return err
		}
		_, err := tx.exec("UPDATE pharos_documents SET body = ? WHERE kind = ? AND name = ? AND state = 'current'", body, KindStore, key)
		return err
	})
}

// NotifyReplaced tells the observers that any row may have changed; see [DB.ObserveRestore].
func (r EmbeddedRows) NotifyReplaced() { r.image.DB.notifyRestored() }

// CountSync raises the applied index of a database without a Raft log, and reports whether it has none. The index
// then counts syncs instead of log entries, so that an older state of the file can be detected.
func (r EmbeddedRows) CountSync() (bool, error) {
	if !r.image.DB.file.syncCommits {
		return false, nil
	}
	return true, r.image.transact(func(tx *txn) error {
		_, err := tx.exec("UPDATE pharos_meta SET applied = applied + 1")
		return err
	})
}

// embeddedOnlyColumns returns the columns of each SQLite table that stays embedded when an external
// database is used.
func (q querier) embeddedOnlyColumns(ctx context.Context) (map[string][]string, error) {
	all, shared := map[string][]string{}, sharedTables()
	const tables = "(SELECT m.name AS t, p.name AS c FROM sqlite_master m, pragma_table_info(m.name) p " +
		"WHERE m.type = 'table' AND m.name NOT GLOB 'sqlite_*' AND m.name NOT GLOB '*[^a-z0-9_]*') ORDER BY t, c"
	err := q.eachRawRow(ctx, []string{"t", "c"}, tables, func(row []any) error {
		table, _ := row[0].(string)
		col, _ := row[1].(string)
		if table != metaTable && !slices.Contains(shared, table) {
			all[table] = append(all[table], col)
		}
		return nil
	})
	return all, err
}

func (t *txn) clearEmbeddedOnlyTables(ctx context.Context) error {
	tables, err := t.querier().embeddedOnlyColumns(ctx)
	for table := range tables {
		if err == nil {
			_, err = t.exec("DELETE FROM " + table)
		}
	}
	return err
}

// Each calls fn with each encoded row of the embedded-only tables, and returns the
// applied log index. A single statement reads everything, so the result is a consistent snapshot.
// fn must not retain the slice.
func (r EmbeddedRows) Each(ctx context.Context, fn func([]byte) error) (index uint64, _ error) {
	q := r.image.querier()
	tables, err := q.embeddedOnlyColumns(ctx)
	if err != nil {
		return 0, err
	}
	tables[copyrow.SchemaTable], tables[metaTable] = []string{"name", "tbl_name", "sql"}, []string{"applied"}
	cols, query := unionOf(tables)
	var text []byte
	err = q.eachRawRow(ctx, cols, query, func(row []any) error {
		table, _ := row[0].(string)
		switch table {
		case metaTable:
			applied, _ := row[1].(int64)
			index = uint64(max(applied, 0))
			return nil
		case copyrow.SchemaTable:
			// Skip the definitions that belong to other tables, and automatic indexes, which have no SQL.
			tableName, _ := row[2].(string)
			definition := row[3]
			if tables[tableName] == nil || definition == nil {
				return nil
			}
		}
		text = append(text[:0], table...)
		for i, col := range tables[table] {
			text = copyrow.AppendValue(append(append(append(text, '\t'), col...), '\t'), row[i+1])
		}
		return fn(text)
	})
	return index, err
}

// unionOf returns a subquery that selects the rows of all tables, each preceded by its table name.
// It also returns the subquery's column names.
func unionOf(tables map[string][]string) (names []string, query string) {
	for _, cols := range tables {
		for len(names) <= len(cols) {
			names = append(names, "c"+strconv.Itoa(len(names)))
		}
	}
	selects := make([]string, 0, len(tables))
	for _, table := range slices.Sorted(maps.Keys(tables)) { // each order would be cached as another statement
		cols, fields := tables[table], []string{"'" + table + "' AS c0"}
		for i, name := range names[1:] {
			value := "NULL"
			if i < len(cols) {
				value = "+`" + cols[i] + "`" // unary plus stops SQLite from applying another table's column affinity
			}
			fields = append(fields, value+" AS "+name)
		}
		selects = append(selects, "SELECT "+strings.Join(fields, ", ")+" FROM "+table)
	}
	return names, "(" + strings.Join(selects, " UNION ALL ") + ")"
}

// insertCopyRows inserts rows that [EmbeddedRows.Each] encoded.
func (t *txn) insertCopyRows(rows []string) error {
	copyrow.Sort(rows)
	for _, row := range rows {
		table, cols, values, err := copyrow.Parse(row)
		if err != nil {
			return err
		}
		if table == copyrow.SchemaTable {
			err = t.createIfMissing(values[0], values[len(values)-1]) // the columns name and sql
		} else {
			_, err = t.exec("REPLACE"+strings.TrimPrefix(insertInto(table, cols, 1), "INSERT"), values...)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
	}
	return nil
}

// createIfMissing runs the CREATE statement of a table or index, unless the name already exists.
func (t *txn) createIfMissing(name, statement any) error {
	if found, err := t.queryRow("SELECT 1 FROM sqlite_master WHERE name = ?", []any{name}, new(int)); err != nil || found {
		return err
	}
	create, _ := statement.(string)
	if !createPattern.MatchString(create) {
		return copyrow.ErrCorrupt
	}
	_, err := t.exec(create)
	return err
}

// opFollowCopy is stored in the Raft log and must never change.
const opFollowCopy opCode = 701

// FollowCopy applies changes from another server's recovery copy. Services reload afterward, as they
// do after a snapshot.
type FollowCopy struct {
	// Puts includes the claim. If the server's role has changed meanwhile, the claim's revision check
	// fails, which rejects the whole op.
	Puts []PutDocument
	// Remove and Add are encoded rows.
	Remove, Add []string
	// Now, if set, advances the fencing token of the distributed locks by fencingTokenMargin, past the
	// tokens that the other server may have issued.
	Now time.Time
}

func (FollowCopy) code() opCode { return opFollowCopy }

func (f FollowCopy) run(tx *txn) (Result, error) {
	for _, put := range f.Puts {
		if _, err := put.run(tx); err != nil {
			return Result{}, err
		}
	}
	for _, row := range f.Remove {
		table, cols, values, err := copyrow.Parse(row)
		if err == nil {
			_, err = tx.exec("DELETE FROM "+table+" WHERE `"+strings.Join(cols, "` IS ? AND `")+"` IS ?", values...)
		}
		if err != nil {
			return Result{}, err
		}
	}
	if err := tx.insertCopyRows(f.Add); err != nil || f.Now.IsZero() {
		return Result{}, err
	}
	return Result{}, advanceFencingToken(tx, f.Now)
}

func advanceFencingToken(tx *txn, now time.Time) error {
	if err := ensureLockTables(tx); err != nil {
		return err
	}
	token, err := issueFencingToken(tx, now)
	if err == nil {
		_, err = tx.exec("UPDATE pharos_lock_fence SET token = ?", token+fencingTokenMargin.Microseconds())
	}
	return err
}
