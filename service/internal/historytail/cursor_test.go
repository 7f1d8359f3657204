package historytail

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// table holds the time of each history row by ID.
type table map[int64]time.Time

func (table) Shared() bool { return true }

func (h table) HistoryIn(_ context.Context, ranges []persistence.IDRange, limit int) (rows []persistence.Change, _ error) {
	for _, id := range slices.Sorted(maps.Keys(h)) {
		if len(rows) < limit && slices.ContainsFunc(ranges, func(r persistence.IDRange) bool { return r.First <= id && id <= r.Last }) {
			rows = append(rows, persistence.Change{NID: id, Modified: h[id]})
		}
	}
	return rows, nil
}

func (h table) HistoryIDs(_ context.Context, last int64, until time.Time, limit int) (ids []int64, _ error) {
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(h))) {
		if len(ids) < limit && (last == 0 || id <= last) && (until.IsZero() || !h[id].After(until)) {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// add inserts rows, checks that c reads exactly those, and reports whether c was rewound.
func (h table) add(t *testing.T, c *Cursor, ids ...int64) (rewound bool) {
	t.Helper()
	for _, id := range ids {
		h[id] = time.Now()
	}
	var got []int64
	for more := true; more; {
		b, _ := c.Read(t.Context(), h)
		for _, r := range b.Rows {
			got = append(got, r.NID)
		}
		more, rewound = b.More, rewound || b.Rewound
	}
	slices.Sort(ids)
	if !slices.Equal(got, ids) {
		t.Fatalf("read %v, want %v", got, ids)
	}
	return rewound
}

func TestRowsThatCommitOutOfOrderAreReadOnce(t *testing.T) {
	t.Parallel()
	h, c := table{}, Cursor{}
	for _, id := range rand.New(rand.NewPCG(1, 0)).Perm(120) {
		h.add(t, &c, int64(id+1))
	}
	if len(c.Gaps) != 0 {
		t.Errorf("gaps remain: %v", c.Gaps)
	}
	h.add(t, &c, 90_000)
	many := make([]int64, maxRows+3000)
	for i := range many {
		many[i] = int64(200 + i)
	}
	h.add(t, &c, many...)
}

func TestBlocksOfIDs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := table{1: time.Now(), 30_001: time.Now()}
		c, _ := End(t.Context(), h)
		for _, id := range []int64{2, 60_001, 4, 30_002, 29_999, 30_000} {
			time.Sleep(time.Hour)
			h.add(t, &c)
			h.add(t, &c, id)
		}
		if len(c.Gaps) != 2 {
			t.Errorf("want only two blocks, got %v", c.Gaps)
		}
	})
}

func TestRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, c := table{}, Cursor{}
		h.add(t, &c, 1, 2)
		dump := maps.Clone(h)
		h.add(t, &c, 3, 4)
		time.Sleep(time.Second)
		if !maps.Clone(dump).add(t, &c, 3, 4, 5) || !(table{}).add(t, &c) {
			t.Error("a restore was not noticed")
		}
		time.Sleep(time.Second)
		dump.add(t, &c, 3) // the rows of the dump are not new
	})
}

func TestPositionOfEarlierRelease(t *testing.T) {
	t.Parallel()
	var c Cursor
	if err := json.Unmarshal([]byte(`{"row":9,"gaps":[{"after":3,"before":6}]}`), &c); err != nil {
		t.Fatal(err)
	}
	table{3: time.Now(), 9: time.Now()}.add(t, &c, 4, 5, 10)
}
