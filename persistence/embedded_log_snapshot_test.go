package persistence_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
)

// Entries that are applied while a large file is still being copied are not in the snapshot.
func TestSnapshotIsPointInTime(t *testing.T) {
	const rows = 24 // 1 MB each, which exceeds SQLite's page cache
	from, to := persistence.NewLog(open(t)), open(t)
	apply := func(index uint64, name int, body string, expect uint32) {
		op := persistence.PutZone{Name: strconv.Itoa(name), Serial: 1, Body: body, Expect: expect, Rows: rows}
		if a := from.Apply(index, must(persistence.Marshal(op))(t)); a.Err != nil {
			t.Fatal(a.Err)
		}
	}
	for i := range rows {
		apply(uint64(i+1), i, strings.Repeat("x", 1<<20), 0)
	}
	snapshot := must(from.Snapshot())(t)
	apply(rows+1, rows-1, "", 1) // removes the row that is copied last
	if err := errors.Join(persistence.NewLog(to).Restore(snapshot), snapshot.Close()); err != nil {
		t.Fatal(err)
	}
	if applied, n := must(persistence.NewLog(to).Applied())(t), len(must(to.Zones(t.Context()))(t)); applied != rows || n != rows {
		t.Errorf("the snapshot has entry %d and %d rows, want %d", applied, n, rows)
	}
}
