package persistence_test

import (
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
)

func TestDocuments(t *testing.T) {
	t.Parallel()
	db, ctx := open(t), t.Context()
	put := func(kind, key string, revision int64, body string) persistence.PutDocument {
		return persistence.PutDocument{Kind: kind, Key: key, Revision: revision, Body: body, History: 2, Rows: 2}
	}
	history := func(want ...int64) {
		t.Helper()
		var got []int64
		for _, d := range must(db.DocumentHistory(ctx, "k", "a"))(t) {
			got = append(got, d.Revision)
		}
		if !slices.Equal(got, want) {
			t.Errorf("revisions %v, want %v", got, want)
		}
	}
	history()
	wantRejection(t, db, put("k", "a", 0, ""), persistence.ErrConflict)
	for revision := range int64(4) {
		mustApply(t, db, put("k", "a", revision, "text"))
		wantRejection(t, db, put("k", "a", revision, "late"), persistence.ErrConflict)
	}
	history(4, 3, 2)
	if must(db.Blank(ctx))(t) {
		t.Error("a database with a document is blank")
	}
	mustApply(t, db, put("k", "a", 4, ""))
	if r := mustApply(t, db, put("k", "a", 0, "again")); r.ID != 6 || !r.Created {
		t.Errorf("after a removal: %+v", r)
	}
	mustApply(t, db, put("k", "b", 0, "text"))
	mustApply(t, db, put("other", "a", 0, "text"))
	wantRejection(t, db, put("k", "c", 0, "text"), persistence.ErrTooMany)
	mustApply(t, db, put("k", "a", 6, ""))
	history(7, 6, 5)
	if all := must(db.Documents(ctx, "k"))(t); len(all) != 1 || all[0].Key != "b" {
		t.Errorf("current: %+v", all)
	}
	mustApply(t, db, put("k", "c", 0, "text"))
	history()
}
