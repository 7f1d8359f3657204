package persistence

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// KindStore is the kind of the documents that hold metadata about the database itself. They do not
// count as user data.
const KindStore = "store"

// IdentityKey is the key under which a database's random ID is stored: in a document of KindStore
// if the database is embedded, and in pharos_marks if it is external.
const IdentityKey = "id"

// generationName is the key of the store document that changes on each restore from a backup.
const generationName = "generation"

// ClusterKey is the key of the store document that holds the cluster's ID.
const ClusterKey = "cluster"

// Identity holds the random IDs of a server's databases. They reveal that a database has been
// replaced, for example by an empty one after a disk loss. A field is empty if the ID is unknown.
type Identity struct {
	Embedded string `json:"embedded"` // replicated by Raft and preserved by a restore; see DB.Generation
	Rows     string `json:"rows"`     // ID of the database that holds configs; Embedded if there is no external database
}

// Identity returns the database's random ID, creating it on first use. write applies ops to an
// embedded database. The ID is empty for an external database whose user cannot create tables.
func (d *DB) Identity(ctx context.Context, write func(context.Context, Op) (Result, error)) (string, error) {
	if d.external != nil {
		id, err := d.readMark(ctx, IdentityKey)
		if id == "" && err == nil {
			id, err = d.setMark(ctx, IdentityKey, rand.Text())
		}
		if errors.Is(err, ErrUnsupported) {
			return "", nil
		}
		return id, err
	}
	doc, err := d.StoreDocument(ctx, IdentityKey)
	if doc.Body != "" || err != nil {
		return doc.Body, err
	}
	doc.Body = rand.Text()
	if err := PutStoreDocument(ctx, write, doc); err != nil && !errors.Is(err, ErrConflict) { // a conflict means that another caller created it
		return "", err
	}
	doc, err = d.StoreDocument(ctx, IdentityKey)
	return doc.Body, err
}

// Generation returns an ID that distinguishes a restored embedded database from its original, which
// has the same identity but may have had later writes. It is empty for a database that was never
// restored, and for an external database.
func (d *DB) Generation(ctx context.Context) (string, error) {
	if d.external != nil {
		return "", nil
	}
	doc, err := d.StoreDocument(ctx, generationName)
	return doc.Body, err
}

// BeginGeneration assigns a new generation to an image that is being restored.
func (img Image) BeginGeneration(ctx context.Context) error {
	doc, err := img.DB.StoreDocument(ctx, generationName)
	if err != nil {
		return err
	}
	doc.Body = rand.Text()
	return PutStoreDocument(ctx, img.DB.Apply, doc)
}

// ClusterID returns the ID of the cluster whose Raft log the database belongs to, or "". Unlike the
// database's identity, it does not survive a restore or a recovery.
func (l Log) ClusterID(ctx context.Context) (string, error) {
	doc, err := l.db.StoreDocument(ctx, ClusterKey)
	return doc.Body, err
}

// EnsureClusterID assigns an ID to a cluster that an earlier release created. write commits an op
// through Raft.
func (l Log) EnsureClusterID(ctx context.Context, write func(context.Context, Op) (Result, error)) error {
	doc, err := l.db.StoreDocument(ctx, ClusterKey)
	if doc.Body != "" || err != nil {
		return err
	}
	doc.Body = rand.Text()
	return PutStoreDocument(ctx, write, doc)
}

// RenewClusterID assigns a new cluster ID to a database that is not attached to a Raft log yet.
func (l Log) RenewClusterID(ctx context.Context) error {
	doc, err := l.db.StoreDocument(ctx, ClusterKey)
	if err != nil {
		return err
	}
	doc.Body = rand.Text()
	return PutStoreDocument(ctx, l.db.Apply, doc)
}

// StoreDocument returns a metadata document of KindStore. A missing document has an empty Body.
func (d *DB) StoreDocument(ctx context.Context, name string) (Document, error) {
	found, err := d.documents(ctx, "WHERE kind = ? AND name = ? AND state = 'current'", KindStore, name)
	if len(found) == 0 {
		return Document{Kind: KindStore, Key: name}, err
	}
	return found[0], err
}

// PutStoreDocument stores a changed result of [DB.StoreDocument]. write applies an op to the embedded database.
func PutStoreDocument(ctx context.Context, write func(context.Context, Op) (Result, error), doc Document) error {
	doc.Modified = time.Now().UnixMilli()
	_, err := write(ctx, PutDocument{Document: doc, Rows: limits.Rows})
	return err
}

// ForgetIdentity deletes all metadata documents from a blank embedded database. Call it before
// attaching the database to a Raft log, or this database would permanently differ from those of the
// other members.
func (d *DB) ForgetIdentity(ctx context.Context) error {
	if found, err := d.Documents(ctx, KindStore); err != nil || len(found) == 0 {
		return err
	}
	f := d.file
	return f.runExclusive(func() error {
		return f.write.Transaction(func(g *gorm.DB) error {
			_, err := (&txn{g, f.layout, nil}).exec("DELETE FROM pharos_documents WHERE kind = ?", KindStore)
			return err
		})
	})
}

// Predates reports whether a database has a config or a namespace that was created before t.
func (d *DB) Predates(ctx context.Context, t time.Time) (bool, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return false, err
	}
	if found, err := s.queryRow(ctx, "SELECT 1 FROM config_info WHERE gmt_create < ? LIMIT 1", []any{s.layout.timeValue(t)}, new(int)); found || err != nil {
		return found, err
	}
	return s.queryRow(ctx, "SELECT 1 FROM tenant_info WHERE gmt_create < ? LIMIT 1", []any{s.layout.tenantTimeValue(t)}, new(int))
}
