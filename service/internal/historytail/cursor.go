// Package historytail follows the config history, and returns each new row once.
//
// It does not assume that row IDs follow time. Transactions commit out of order, and each server of
// a distributed database such as TiDB takes IDs from its own block. A cursor therefore keeps reading
// the ranges of IDs that were skipped, called gaps. A gap that is large enough to be another server's block
// is called a block, and does not expire.
package historytail

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

const (
	// maxRows limits the rows in one read.
	maxRows = 20_000
	// maxGaps limits the blocks in a cursor, and separately its other gaps.
	maxGaps = 64
	// gapAge is how long a skipped ID may still belong to an open transaction.
	gapAge = 5 * time.Minute
	// minBlockSize is the number of skipped IDs from which a gap may be another server's block.
	minBlockSize = 32
	// blockSearchRows is the number of rows among which End looks for blocks.
	blockSearchRows = 100_000
)

// Source is the part of persistence.DB that a cursor reads.
type Source interface {
	Shared() bool
	HistoryIn(ctx context.Context, ranges []persistence.IDRange, limit int) ([]persistence.Change, error)
	HistoryIDs(ctx context.Context, last int64, until time.Time, limit int) ([]int64, error)
}

// Cursor is a position in the history. It may be copied. Earlier releases read its JSON form, so
// fields may only be added. Times are in Unix milliseconds.
type Cursor struct {
	Row     int64 `json:"row"`               // rows up to this ID have been read, except for Gaps
	RowTime int64 `json:"rowTime,omitempty"` // the time of that row, which reveals a reused ID; 0 if unknown
	Gaps    []gap `json:"gaps,omitempty"`    // highest first

	// OldRow and OldTime are Row and RowTime from before the last rewind. If a dump brings back a row whose ID
	// is at most OldRow and whose time is at most OldTime, Read does not return that row as new.
	OldRow  int64 `json:"oldRow,omitempty"`
	OldTime int64 `json:"oldTime,omitempty"`
}

// gap is the unread IDs greater than After and less than Before.
type gap struct {
	After  int64 `json:"after"`
	Before int64 `json:"before"`
	Missed int64 `json:"missed,omitempty"` // when a read first skipped the IDs
	Block  bool  `json:"block,omitempty"`  // the gap does not expire
}

// Batch is the result of a read.
type Batch struct {
	Rows    []persistence.Change // in ID order
	More    bool                 // the next read continues with further rows
	Rewound bool                 // the cursor's row is gone from the primary, after a restore or a purge
}

// End returns the position after all existing rows.
func End(ctx context.Context, db Source) (c Cursor, _ error) {
	ctx = persistence.OnPrimary(ctx)
	limit := 1
	if db.Shared() {
		limit = blockSearchRows
	}
	ids, err := db.HistoryIDs(ctx, 0, time.Time{}, limit) // the highest IDs, in descending order
	if err != nil {
		return c, err
	}
	if len(ids) < limit { // ids is the whole history; 0 stands for the position before its first row
		ids = append(ids, 0)
	}
	for i := 1; i < len(ids) && len(c.Gaps) < maxGaps; i++ {
		if ids[i-1]-ids[i] > minBlockSize {
			c.Gaps = append(c.Gaps, gap{After: ids[i], Before: ids[i-1], Missed: time.Now().UnixMilli(), Block: true})
		}
	}
	c.Row = ids[0]
	rows, err := db.HistoryIn(ctx, []persistence.IDRange{{First: c.Row, Last: c.Row}}, 1)
	if len(rows) > 0 {
		c.RowTime = rows[0].Modified.UnixMilli()
	}
	return c, err
}

// Read returns the unread rows, normally with one query. It advances c unless it fails.
func (c *Cursor) Read(ctx context.Context, db Source) (b Batch, _ error) {
	next := *c
	rows, err := next.query(ctx, db)
	if err == nil && !next.isIntact(rows) { // a replica may be lagging
		ctx = persistence.OnPrimary(ctx)
		rows, err = next.query(ctx, db)
	}
	b.Rewound = err == nil && !next.isIntact(rows)
	if b.Rewound {
		if err = next.rewind(ctx, db); err == nil {
			rows, err = next.query(ctx, db)
		}
	}
	if err != nil {
		return Batch{}, err
	}
	b.More = len(rows) == maxRows
	previousRow := next.Row // query returns this row again, only so that isIntact can check it
	next.advance(rows, db.Shared())
	b.Rows = slices.DeleteFunc(rows, func(r persistence.Change) bool {
		readBeforeRewind := r.NID <= next.OldRow && r.Modified.UnixMilli() <= next.OldTime
		return r.NID == previousRow || readBeforeRewind
	})
	*c = next
	return b, nil
}

// query returns the unread rows, and the cursor's own row.
func (c *Cursor) query(ctx context.Context, db Source) ([]persistence.Change, error) {
	ranges := c.Unread()
	ranges[0].First = c.Row
	return db.HistoryIn(ctx, ranges, maxRows)
}

// Unread returns the ranges of IDs in which new rows can appear, highest first.
func (c *Cursor) Unread() []persistence.IDRange {
	ranges := append(make([]persistence.IDRange, 0, len(c.Gaps)+1), persistence.IDRange{First: c.Row + 1, Last: math.MaxInt64})
	for _, g := range c.Gaps {
		ranges = append(ranges, persistence.IDRange{First: g.After + 1, Last: g.Before - 1})
	}
	return ranges
}

// isIntact reports whether the result of query has the cursor's row, or was cut off before it.
func (c *Cursor) isIntact(rows []persistence.Change) bool {
	if c.Row == 0 { // the cursor has no row yet
		return true
	}
	cutOff := len(rows) == maxRows && rows[maxRows-1].NID < c.Row
	return cutOff || slices.ContainsFunc(rows, func(r persistence.Change) bool {
		return r.NID == c.Row && (c.RowTime == 0 || r.Modified.UnixMilli() == c.RowTime)
	})
}

// rewind moves c back to the last remaining row that it has read.
func (c *Cursor) rewind(ctx context.Context, db Source) error {
	var until time.Time
	if c.RowTime != 0 {
		until = time.UnixMilli(c.RowTime)
	}
	ids, err := db.HistoryIDs(ctx, c.Row, until, 1)
	c.OldRow = max(c.OldRow, c.Row)
	c.OldTime = min(max(c.OldTime, c.RowTime), time.Now().UnixMilli())
	c.Row = append(ids, 0)[0] // 0 if no such row remains
	c.RowTime = 0
	c.Gaps = slices.DeleteFunc(slices.Clone(c.Gaps), func(g gap) bool { return g.Before > c.Row })
	return err
}

// advance marks the result of query as read. Only a shared database can fill a gap later.
func (c *Cursor) advance(rows []persistence.Change, shared bool) {
	now := time.Now().UnixMilli()
	readTo := int64(math.MaxInt64) // the highest ID that the query covered
	if len(rows) == maxRows {
		readTo = rows[maxRows-1].NID
	}
	open := slices.Clone(c.Gaps)
	if n := len(rows); n > 0 && rows[n-1].NID >= c.Row {
		// Treat the IDs up to the new last row as one more gap, from which the rows are removed below.
		open = append(open, gap{After: c.Row, Before: rows[n-1].NID + 1})
		c.Row, c.RowTime = rows[n-1].NID, rows[n-1].Modified.UnixMilli()
	}
	var gaps []gap
	for _, g := range open {
		gaps = append(gaps, g.without(rows, now)...)
	}
	slices.SortFunc(gaps, func(a, b gap) int { return cmp.Compare(b.After, a.After) })
	count := map[bool]int{} // the gaps so far, by their Block field, so that each kind has its own limit
	c.Gaps = slices.DeleteFunc(gaps, func(g gap) bool {
		count[g.Block]++
		if g.Before > readTo { // the query was cut off, so the gap may still have unread rows
			return false
		}
		if !shared || count[g.Block] > maxGaps {
			return true
		}
		return !g.Block && wallclock.Age(g.Missed) > gapAge
	})
}

// without returns the parts of g that rows leave empty.
func (g gap) without(rows []persistence.Change, now int64) (parts []gap) {
	for i := range rows {
		if id := rows[i].NID; g.After < id && id < g.Before {
			parts = append(parts, gap{After: g.After, Before: id, Missed: now, Block: id-g.After > minBlockSize})
			g.After = id
		}
	}
	return slices.DeleteFunc(append(parts, g), func(p gap) bool { return p.Before-p.After <= 1 })
}
