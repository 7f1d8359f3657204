package persistence_test

import (
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
)

func TestIdentityIsStableAndNotUserData(t *testing.T) {
	t.Parallel()
	db, ctx := must(persistence.Open(filepath.Join(t.TempDir(), "pharos.db")))(t), t.Context()
	defer func() { _ = db.Close() }()
	id := must(db.Identity(ctx, db.Apply))(t)
	if again := must(db.Identity(ctx, db.Apply))(t); id == "" || again != id {
		t.Errorf("%q, then %q", id, again)
	}
	if !must(db.Blank(ctx))(t) {
		t.Error("it is not blank any more")
	}
	if err := db.ForgetIdentity(ctx); err != nil || must(db.Identity(ctx, db.Apply))(t) == id {
		t.Errorf("it is not forgotten: %v", err)
	}
}

func TestRestoreChangesGenerationButNotIdentity(t *testing.T) {
	t.Parallel()
	db, ctx := open(t), t.Context()
	id := must(db.Identity(ctx, db.Apply))(t)
	last := must(db.Generation(ctx))(t)
	if last != "" {
		t.Errorf("%q before a restore", last)
	}
	for range 2 { // a restored database can be backed up and restored again
		if err := (persistence.Image{DB: db}).BeginGeneration(ctx); err != nil {
			t.Fatal(err)
		}
		next := must(db.Generation(ctx))(t)
		if next == last || must(db.Identity(ctx, db.Apply))(t) != id {
			t.Errorf("generation %q after %q, or another identity", next, last)
		}
		last = next
	}
}
