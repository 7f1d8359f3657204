package persistence

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"gorm.io/gorm"
)

// kindStore is the kind of the documents that describe the store itself, and are nobody's data.
const kindStore = "store"

// identityName names the identity among those documents, and among the marks of an external database.
const identityName = "id"

// generationName names the document that a restore renews.
const generationName = "generation"

// Identity tells the stores of a server from others that have taken their place, such as the
// empty ones after a lost disk. A field is "" where it is not known.
type Identity struct {
	Embedded string `json:"embedded"` // the log replicates it, and a restore keeps it: see Generation
	Rows     string `json:"rows"`     // of the store of configs: an external database, or else the same
}

// Identity returns that of a database, and gives it one when it is first asked. write makes the
// writes to an embedded database. It is "" for an external database in which the account may create no table.
func (d *DB) Identity(ctx context.Context, write func(context.Context, Op) (Result, error)) (string, error) {
	if d.ext != nil {
		id, err := d.mark(ctx, identityName)
		if id == "" && err == nil {
			id, err = d.setMark(ctx, identityName, rand.Text())
		}
		if errors.Is(err, ErrUnsupported) {
			return "", nil
		}
		return id, err
	}
	doc, err := d.storeDocument(ctx, identityName)
	if doc.Body != "" || err != nil {
		return doc.Body, err
	}
	doc.Body = rand.Text()
	if err := putStoreDocument(ctx, write, doc); err != nil && !errors.Is(err, ErrConflict) { // else another caller was first
		return "", err
	}
	doc, err = d.storeDocument(ctx, identityName)
	return doc.Body, err
}

// Generation tells a restored embedded database from the one that was backed up, which has the
// same identity and may have had more. It is "" for one that was never restored, and for an external database.
func (d *DB) Generation(ctx context.Context) (string, error) {
	if d.ext != nil {
		return "", nil
	}
	doc, err := d.storeDocument(ctx, generationName)
	return doc.Body, err
}

// BeginGeneration gives an image that is being restored a generation of its own.
func (m Image) BeginGeneration(ctx context.Context) error {
	doc, err := m.DB.storeDocument(ctx, generationName)
	if err != nil {
		return err
	}
	doc.Body = rand.Text()
	return putStoreDocument(ctx, m.DB.Apply, doc)
}

// storeDocument reads a document about the store. An absent one has no body.
func (d *DB) storeDocument(ctx context.Context, name string) (Document, error) {
	found, err := d.documents(ctx, "WHERE kind = ? AND name = ? AND state = 'current'", kindStore, name)
	if len(found) == 0 {
		return Document{Kind: kindStore, Key: name}, err
	}
	return found[0], err
}

func putStoreDocument(ctx context.Context, write func(context.Context, Op) (Result, error), doc Document) error {
	doc.Modified = time.Now().UnixMilli()
	_, err := write(ctx, PutDocument{Document: doc, Rows: maxRows})
	return err
}

// ForgetIdentity removes what a blank SQLite file says of itself. It has to before it follows a
// log, or it would differ from the other members for good.
func (d *DB) ForgetIdentity(ctx context.Context) error {
	if found, err := d.Documents(ctx, kindStore); err != nil || len(found) == 0 {
		return err
	}
	f := d.file
	return f.between(func() error {
		return f.write.Transaction(func(g *gorm.DB) error {
			_, err := (&txn{g, f.lay, nil}).exec("DELETE FROM pharos_documents WHERE kind = ?", kindStore)
			return err
		})
	})
}

// Predates reports whether a database has a config or a namespace that was created before t.
func (d *DB) Predates(ctx context.Context, t time.Time) (bool, error) {
	s, err := d.source(live)
	if err != nil {
		return false, err
	}
	if found, err := s.one(ctx, "SELECT 1 FROM config_info WHERE gmt_create < ? LIMIT 1", []any{s.lay.at(t)}, new(int)); found || err != nil {
		return found, err
	}
	return s.one(ctx, "SELECT 1 FROM tenant_info WHERE gmt_create < ? LIMIT 1", []any{s.lay.tenantAt(t)}, new(int))
}
