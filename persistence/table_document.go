package persistence

import (
	"context"
	"database/sql"
)

// opPutDocument is stored in the Raft log and must never change.
const opPutDocument opCode = 700

// The table is created by the first write instead of a migration, so that earlier versions can open
// the file and its snapshots until then. Documents are always in the embedded database. Each row is
// one revision, and every revision except the latest has the state 'past'.
const (
	createDocumentsTable = `CREATE TABLE IF NOT EXISTS pharos_documents (kind TEXT NOT NULL, name TEXT NOT NULL, revision INTEGER NOT NULL,
		state TEXT NOT NULL, modified INTEGER NOT NULL, author TEXT NOT NULL, body TEXT NOT NULL, PRIMARY KEY (kind, name, revision))`
	createDocumentsIndex = "CREATE INDEX IF NOT EXISTS pharos_documents_state ON pharos_documents (kind, state)"
)

// Document is one revision of a small record. Its body is opaque to this package and belongs to the
// service that owns its Kind.
type Document struct {
	Kind, Key string
	Revision  int64  // starts at 1 and keeps counting after a deletion
	Modified  int64  // Unix milliseconds
	Author    string `json:",omitempty"`
	Body      string `json:",omitempty"` // empty for a tombstone
}

// PutDocument adds a revision and returns its number in Result.ID. Revision must be the current
// revision, or 0 if the document is absent or deleted; otherwise the op fails with ErrConflict. An
// empty Body deletes the document, and fails with ErrConflict if there is nothing to delete.
//
// If the key is new and the kind already has Rows documents, including deleted ones, the history of
// the longest-deleted document is evicted. If no document is deleted, the op fails with ErrTooMany.
type PutDocument struct {
	Document

	History int64 // number of earlier revisions to retain
	Rows    int64 // maximum number of documents of this kind
}

func (PutDocument) code() opCode { return opPutDocument }

func (d PutDocument) run(tx *txn) (Result, error) {
	if tx.layout.external {
		return Result{}, ErrUnsupported
	}
	for _, create := range []string{createDocumentsTable, createDocumentsIndex} {
		if _, err := tx.exec(create); err != nil {
			return Result{}, err
		}
	}
	var last, current int64
	_, err := tx.queryRow(`SELECT COALESCE(MAX(revision), 0), COALESCE(MAX(CASE state WHEN 'current' THEN revision END), 0)
		FROM pharos_documents WHERE kind = ? AND name = ?`, []any{d.Kind, d.Key}, &last, &current)
	switch {
	case err != nil:
	case current != d.Revision, current == 0 && d.Body == "":
		err = ErrConflict
	case last == 0:
		err = d.evictIfFull(tx)
	default:
		err = d.supersede(tx, last)
	}
	if err != nil {
		return Result{}, err
	}
	state := "current"
	if d.Body == "" {
		state = "removed"
	}
	_, err = tx.exec("INSERT INTO pharos_documents (kind, name, revision, state, modified, author, body) VALUES (?,?,?,?,?,?,?)",
		d.Kind, d.Key, last+1, state, d.Modified, d.Author, d.Body)
	return Result{ID: last + 1, Created: current == 0}, err
}

func (d PutDocument) supersede(tx *txn, last int64) error {
	_, err := tx.exec("UPDATE pharos_documents SET state = 'past' WHERE kind = ? AND name = ? AND revision = ?", d.Kind, d.Key, last)
	if err == nil {
		_, err = tx.exec("DELETE FROM pharos_documents WHERE kind = ? AND name = ? AND revision <= ?", d.Kind, d.Key, last-d.History)
	}
	return err
}

func (d PutDocument) evictIfFull(tx *txn) error {
	var rows int64
	// SQLite counts a whole table by its pages, which is much faster than visiting the rows of one kind.
	if _, err := tx.queryRow("SELECT COUNT(*) FROM pharos_documents", nil, &rows); err != nil || rows < d.Rows {
		return err
	}
	_, err := tx.queryRow("SELECT COUNT(*) FROM pharos_documents WHERE kind = ? AND state IN ('current', 'removed')", []any{d.Kind}, &rows)
	if err != nil || rows < d.Rows {
		return err
	}
	var oldest string
	found, err := tx.queryRow("SELECT name FROM pharos_documents WHERE kind = ? AND state = 'removed' ORDER BY modified, name LIMIT 1", []any{d.Kind}, &oldest)
	if err != nil {
		return err
	}
	if !found {
		return ErrTooMany
	}
	_, err = tx.exec("DELETE FROM pharos_documents WHERE kind = ? AND name = ?", d.Kind, oldest)
	return err
}

// Documents lists the current documents of a kind, ordered by key.
func (d *DB) Documents(ctx context.Context, kind string) ([]Document, error) {
	return d.documents(ctx, "WHERE kind = ? AND state = 'current' ORDER BY name", kind)
}

// DocumentHistory lists the revisions of a document, newest first.
func (d *DB) DocumentHistory(ctx context.Context, kind, key string) ([]Document, error) {
	return d.documents(ctx, "WHERE kind = ? AND name = ? ORDER BY revision DESC", kind, key)
}

func (d *DB) documents(ctx context.Context, clause string, args ...any) ([]Document, error) {
	s, err := d.querier(liveOnly)
	if err != nil || s.layout.external {
		return nil, err
	}
	if found, err := s.queryRow(ctx, "SELECT 1 FROM sqlite_master WHERE name = 'pharos_documents'", nil, new(int)); !found {
		return nil, err
	}
	return queryAll(ctx, s, "SELECT kind, name, revision, modified, author, body FROM pharos_documents "+clause, args,
		func(r *sql.Rows, x *Document) error {
			return r.Scan(&x.Kind, &x.Key, &x.Revision, &x.Modified, &x.Author, &x.Body)
		})
}
