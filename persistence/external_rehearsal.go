package persistence

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// RehearseExternal runs the startup steps of [OpenExternal] and fails where it would fail, but
// changes neither the database nor the local copy. The database server validates each write and
// its privileges without executing it. The same applies to writes to the database that is returned.
// If OpenExternal would create the tables, db is an empty database in memory, and x is nil. Otherwise, db is x.DB.
func RehearseExternal(ctx context.Context, o ExternalOptions) (db *DB, x *External, err error) {
	x, err = openExternal(ctx, o, true)
	if errors.Is(err, dbhost.ErrWouldCreate) {
		db, err = RehearseFile("", Options{Keys: o.Keys})
	} else if err == nil {
		db = x.DB
	}
	return db, x, err
}

// RehearseCopyTables returns ErrUnsupported if x, a result of [RehearseExternal], lacks a table of
// the recovery copy that its user cannot create.
func (x *External) RehearseCopyTables(ctx context.Context) error {
	primary := x.external.primary.Load()
	if primary == nil {
		return ErrUnavailable
	}
	for _, table := range []string{copyTable, copyRowsTable} {
		if !primary.layout.hasPharosTable(table) && isPermissionDenied(execSchemaFile(ctx, primary.db, "schema/own-"+table+".sql")) {
			return ErrUnsupported
		}
	}
	return nil
}
