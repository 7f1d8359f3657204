package persistence

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// A scan finds the configs that may differ from the served state. It reads no content, may reach a
// replica, and decides nothing. It compares the [Stamp] of each ID range with the previous scan, and then
// the rows of the changed ranges with the served state.
//
// In this file, keys[k] |= 0 adds the config k to the set without changing any hints that it already has.

const (
	// maxScanSpan limits the span of the ID ranges that share a query, which may also read the gaps.
	maxScanSpan = 5 * limits.ScanPage
	// maxClockSkew is how far a writer's clock may lag for its write to count as recent at startup.
	maxClockSkew = time.Minute
)

// allRanges returns two ranges: all main versions, and then all canary versions.
func allRanges() []IDRange {
	return []IDRange{{First: math.MinInt32, Last: math.MaxInt64}, {Grays: true}}
}

// stampState is the result of reading the stamps. Times are compared with each other and not with a
// clock, because an SQL session often uses another time zone than the servers.
type stampState struct {
	stamps map[IDRange]Stamp
	// changed lists the ranges that differed from the previous state. They are compared once more,
	// because a second edit within the same second does not change the time.
	changed []IDRange
	events  uint64 // tracker.events before the stamps were read
}

// touch makes the next scan compare the rows of an event. If they are inserted and deleted between two
// scans, the stamps do not change.
func (t *tracker) touch(e *Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events++
	if t.IsFilled() && len(e.Grays) > 0 {
		t.touched[IDRange{Grays: true}] = t.events
	}
	if t.IsFilled() && e.Main != nil && !isParked(e.Main.ID) {
		first := e.Main.ID - e.Main.ID%stampRangeSize
		t.touched[IDRange{First: first, Last: first + stampRangeSize - 1}] = t.events
	}
}

// next returns the state that follows s, given newly read stamps. The first scan has no previous stamps, so it
// counts only the recently modified ranges as changed.
func (s *stampState) next(stamps map[IDRange]Stamp) *stampState {
	next := &stampState{stamps: stamps, events: s.events}
	for r, stamp := range stamps {
		if stamp.Sum != s.stamps[r].Sum && (s.stamps != nil || time.Since(stamp.Latest) < maxClockSkew) {
			next.changed = append(next.changed, r)
		}
	}
	for r := range s.stamps {
		if _, ok := stamps[r]; !ok {
			next.changed = append(next.changed, r)
		}
	}
	return next
}

// ScanChecksum returns a checksum of the modification times that [DB.Sync] has last read. A node
// with the same checksum need not repeat the scan.
func (x *External) ScanChecksum() (sum uint64) {
	t := x.tracker()
	if t == nil {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for r, stamp := range t.stamps.stamps {
		sum += reconcile.Hash(strconv.FormatInt(r.Last, 10), stamp.Sum)
	}
	return sum | 1 // never 0, which means that there is no tracker
}

// scan adds the differing configs to keys, if s asks for that. It returns the stamps that it has read.
func (t *tracker) scan(ctx context.Context, s *SyncScope, keys reconcile.Hints) (next *stampState, _ error) {
	if !s.Modified && !s.All {
		return next, nil
	}
	var last stampState
	isEmpty := !t.ServesRowsOf("config_info")
	t.locked(func() {
		last = t.stamps
		last.changed = slices.AppendSeq(slices.Clip(last.changed), maps.Keys(t.touched))
		last.events = t.events
	})
	stamps, err := t.db.Stamps(ctx)
	if err != nil {
		return nil, err
	}
	next = last.next(stamps)
	ranges := slices.Concat(last.changed, next.changed)
	if s.All {
		ranges = allRanges()
		for _, k := range t.Missing().Configs {
			keys[k] |= 0
		}
	}
	if len(ranges) == 0 {
		return next, nil
	}
	return next, t.compare(ctx, ranges, isEmpty, keys)
}

// compare adds the configs that differ from the given rows to keys. With namesOnly, it finds only
// the configs that were added or removed, and saves the database from hashing content.
func (t *tracker) compare(ctx context.Context, ranges []IDRange, namesOnly bool, keys reconcile.Hints) error {
	ids := mergeIDRanges(ranges)
	present := map[int64]uint64{} // the hash of each stored row's key, by row ID
	seed := maphash.MakeSeed()
	err := t.db.eachSummary(ctx, ids, namesOnly, func(row *ConfigInfo) {
		served := t.Served(reconcile.Key(row.ConfigKey))
		present[row.ID] = maphash.Comparable(seed, row.ConfigKey)
		isNew := served.ID != row.ID || !served.HasMain
		if isNew || (!namesOnly && !served.SameRow(versions{Main: row}.summary())) {
			keys[reconcile.Key(row.ConfigKey)] |= 0
		}
	})
	var canaries map[ConfigKey][]reconcile.Canary
	if err == nil && slices.Contains(ranges, IDRange{Grays: true}) {
		canaries, err = t.db.readCanaries(ctx)
	}
	if err != nil {
		return err
	}
	// Find the served configs whose row is gone or whose canary versions differ. canaries is nil if they were
	// not read.
	t.EachServed(func(name reconcile.Key, v reconcile.Version, held bool) {
		k := ConfigKey(name)
		missing := v.HasMain && containsID(ids, v.ID) && present[v.ID] != maphash.Comparable(seed, k)
		if !held && (missing || (canaries != nil && !slices.Equal(v.Canaries, canaries[k]))) {
			keys[name] |= 0
		}
		delete(canaries, k)
	})
	for k := range canaries { // stored, but not served
		keys[reconcile.Key(k)] |= 0
	}
	return nil
}

// mergeIDRanges returns the ranges of config IDs in ascending order, with adjacent ranges joined.
func mergeIDRanges(ranges []IDRange) (merged []IDRange) {
	for _, r := range slices.SortedFunc(slices.Values(ranges), func(a, b IDRange) int { return cmp.Compare(a.First, b.First) }) {
		switch last := len(merged) - 1; {
		case r.Grays: // not a range of IDs
		case last >= 0 && r.First-1 <= merged[last].Last:
			merged[last].Last = max(merged[last].Last, r.Last)
		default:
			merged = append(merged, r)
		}
	}
	return merged
}

// containsID reports whether id is in one of the ranges that mergeIDRanges returned.
func containsID(merged []IDRange, id int64) bool {
	i, _ := slices.BinarySearchFunc(merged, id, func(r IDRange, id int64) int { return cmp.Compare(r.Last, id) })
	return i < len(merged) && merged[i].First <= id
}

// eachSummary calls fn for each main version in the given ascending ranges, without its content.
func (d *DB) eachSummary(ctx context.Context, ranges []IDRange, namesOnly bool, fn func(*ConfigInfo)) error {
	for len(ranges) > 0 {
		n := 1
		for n < len(ranges) && ranges[n].Last < ranges[0].First+maxScanSpan {
			n++
		}
		r := IDRange{First: ranges[0].First, Last: ranges[n-1].Last}
		for more := true; more; {
			rows, err := d.summaryPage(ctx, r, ranges[:n], namesOnly)
			if err != nil {
				return err
			}
			for i := range rows {
				fn(&rows[i])
				r.First = rows[i].ID + 1
			}
			more = len(rows) == limits.ScanPage
		}
		ranges = ranges[n:]
	}
	return nil
}

// summaryPage returns the first rows of r, except those in the gaps between parts.
func (d *DB) summaryPage(ctx context.Context, r IDRange, parts []IDRange, namesOnly bool) ([]ConfigInfo, error) {
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	within, args := q.layout.between("c.id"), []any{r.First, r.Last}
	for i := 1; i < len(parts); i++ {
		args = append(args, parts[i-1].Last+1, parts[i].First-1)
	}
	cond := within + strings.Repeat(" AND NOT ("+within+")", len(parts)-1) + " ORDER BY c.id LIMIT ?"
	args = append(args, limits.ScanPage)
	if from, and := q.layout.configSource(); namesOnly {
		return queryAll(ctx, q, "SELECT "+q.layout.configColsWith("''", "''", false)+from+and+cond, args, q.scanRawConfig)
	}
	rows, err := q.configs(ctx, false, false, cond, args, "")
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	tags, err := q.tagsBetween(ctx, rows[0].ID, rows[len(rows)-1].ID)
	for i := range rows {
		if list, ok := tags[rows[i].ID]; ok {
			rows[i].Tags = &list
		}
	}
	return rows, err
}

// between returns the condition that a column is within two bounds. On PostgreSQL, it casts the bounds,
// because they may not fit the column's type.
func (l *layout) between(column string) string {
	if l.dialect == postgresDialect {
		return column + " BETWEEN CAST(? AS bigint) AND CAST(? AS bigint)"
	}
	return column + " BETWEEN ? AND ?"
}

// readCanaries summarizes all canary versions.
func (d *DB) readCanaries(ctx context.Context) (map[ConfigKey][]reconcile.Canary, error) {
	q, err := d.querier(liveOnly)
	all := map[ConfigKey][]reconcile.Canary{}
	for after, more := int64(-1), true; more && err == nil; {
		var rows []Gray
		rows, err = q.graysWithoutContent(ctx, func(*layout) (string, []any) { return "g.id > ? ORDER BY g.id LIMIT ?", []any{after, limits.ScanPage} })
		for i := range rows {
			g := &rows[i]
			all[g.ConfigKey] = withCanary(all[g.ConfigKey], g)
			after = g.ID
		}
		more = len(rows) == limits.ScanPage
	}
	return all, err
}

// notice takes the rows that a query has just returned, and asks the tracker to reread each config whose
// content differs from the served content.
func (d *DB) notice(rows []ConfigInfo) {
	t := d.tracker()
	if t == nil {
		return
	}
	for i := range rows {
		if k := reconcile.Key(rows[i].ConfigKey); t.IsFilled() && t.Served(k).MD5 != rows[i].MD5 {
			t.Request(k)
		}
	}
}
