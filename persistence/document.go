package persistence

import (
	"context"
	"database/sql"
)

// The codes of ops on documents. They are only ever added.
const opPutDocument opCode = 700

// The first document creates the table, as the first zone does and for the same reason.
// Documents are always in the embedded database. A row is a revision; only the last one of a
// document has a state other than 'past'.
const (
	createDocuments = `CREATE TABLE IF NOT EXISTS pharos_documents (kind TEXT NOT NULL, name TEXT NOT NULL, revision INTEGER NOT NULL,
		state TEXT NOT NULL, modified INTEGER NOT NULL, author TEXT NOT NULL, body TEXT NOT NULL, PRIMARY KEY (kind, name, revision))`
	indexDocuments = "CREATE INDEX IF NOT EXISTS pharos_documents_state ON pharos_documents (kind, state)"
)

// Document is a revision of a small text that only the service of its kind interprets.
type Document struct {
	Kind, Key string
	Revision  int64  // counts from 1, and goes on after a removal
	Modified  int64  // unix ms
	Author    string `json:",omitempty"`
	Body      string `json:",omitempty"` // blank: this revision removed the document
}

// PutDocument adds a revision, whose number is the ID of the Result. Its own Revision is the
// one that it replaces, 0 if the document is absent or removed; else it is refused with
// ErrConflict. Beyond Rows documents of the kind, the history of the one that was removed
// first makes room; if there is none it is refused with ErrTooMany.
type PutDocument struct {
	Document

	History int64 // earlier revisions that are kept
	Rows    int64
}

func (PutDocument) code() opCode { return opPutDocument }

func (o PutDocument) run(tx *txn) (Result, error) {
	if tx.lay.external {
		return Result{}, ErrUnsupported
	}
	for _, create := range []string{createDocuments, indexDocuments} {
		if _, err := tx.exec(create); err != nil {
			return Result{}, err
		}
	}
	var last, current int64
	_, err := tx.one(`SELECT COALESCE(MAX(revision), 0), COALESCE(MAX(CASE state WHEN 'current' THEN revision END), 0)
		FROM pharos_documents WHERE kind = ? AND name = ?`, []any{o.Kind, o.Key}, &last, &current)
	switch {
	case err != nil:
	case current != o.Revision, current == 0 && o.Body == "":
		err = ErrConflict
	case last == 0:
		err = o.makeRoom(tx)
	default:
		err = o.supersede(tx, last)
	}
	if err != nil {
		return Result{}, err
	}
	state := "current"
	if o.Body == "" {
		state = "removed"
	}
	_, err = tx.exec("INSERT INTO pharos_documents (kind, name, revision, state, modified, author, body) VALUES (?,?,?,?,?,?,?)",
		o.Kind, o.Key, last+1, state, o.Modified, o.Author, o.Body)
	return Result{ID: last + 1, Created: current == 0}, err
}

func (o PutDocument) supersede(tx *txn, last int64) error {
	_, err := tx.exec("UPDATE pharos_documents SET state = 'past' WHERE kind = ? AND name = ? AND revision = ?", o.Kind, o.Key, last)
	if err == nil {
		_, err = tx.exec("DELETE FROM pharos_documents WHERE kind = ? AND name = ? AND revision <= ?", o.Kind, o.Key, last-o.History)
	}
	return err
}

func (o PutDocument) makeRoom(tx *txn) error {
	var rows int64
	_, err := tx.one("SELECT COUNT(*) FROM pharos_documents WHERE kind = ? AND state IN ('current', 'removed')", []any{o.Kind}, &rows)
	if err != nil || rows < o.Rows {
		return err
	}
	var oldest string
	found, err := tx.one("SELECT name FROM pharos_documents WHERE kind = ? AND state = 'removed' ORDER BY modified, name LIMIT 1", []any{o.Kind}, &oldest)
	if err != nil {
		return err
	}
	if !found {
		return ErrTooMany
	}
	_, err = tx.exec("DELETE FROM pharos_documents WHERE kind = ? AND name = ?", o.Kind, oldest)
	return err
}

// Documents lists the current documents of a kind, by key.
func (d *DB) Documents(ctx context.Context, kind string) ([]Document, error) {
	return d.documents(ctx, "WHERE kind = ? AND state = 'current' ORDER BY name", kind)
}

// DocumentHistory lists the revisions of a document, the last one first.
func (d *DB) DocumentHistory(ctx context.Context, kind, key string) ([]Document, error) {
	return d.documents(ctx, "WHERE kind = ? AND name = ? ORDER BY revision DESC", kind, key)
}

func (d *DB) documents(ctx context.Context, clause string, args ...any) ([]Document, error) {
	s, err := d.source(live)
	if err != nil || s.lay.external {
		return nil, err
	}
	if found, err := s.one(ctx, "SELECT 1 FROM sqlite_master WHERE name = 'pharos_documents'", nil, new(int)); !found {
		return nil, err
	}
	return list(ctx, s, "SELECT kind, name, revision, modified, author, body FROM pharos_documents "+clause, args,
		func(r *sql.Rows, x *Document) error {
			return r.Scan(&x.Kind, &x.Key, &x.Revision, &x.Modified, &x.Author, &x.Body)
		})
}
