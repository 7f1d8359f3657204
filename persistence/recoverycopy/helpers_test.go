package recoverycopy_test

import (
	"database/sql"
	"io"
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/database"
)

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func closeAtEnd(t *testing.T, db io.Closer) {
	t.Helper()
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
}

func open(t *testing.T) *persistence.DB {
	t.Helper()
	db := must(persistence.Open(filepath.Join(t.TempDir(), "p.db")))(t)
	closeAtEnd(t, db)
	return db
}

func openExternal(t *testing.T, s database.Server, name string) *persistence.External {
	t.Helper()
	set := s.Settings(name)
	source := jdbc.Source{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}
	db := must(persistence.OpenExternal(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{source}}))(t)
	closeAtEnd(t, db)
	return db
}

func mustApply(t *testing.T, db *persistence.DB, op persistence.Op) {
	t.Helper()
	must(db.Apply(t.Context(), op))(t)
}

func runSQL(t *testing.T, raw *sql.DB, statements string) {
	t.Helper()
	must(raw.ExecContext(t.Context(), statements))(t)
}
