package tracker

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// A scan finds the configs that may differ from the served state. It reads no content, may reach a
// replica, and decides nothing. It compares the [persistence.Stamp] of each ID range with the previous scan, and then
// the rows of the changed ranges with the served state.
//
// In this file, keys[k] |= 0 adds the config k to the set without changing any hints that it already has.

// maxClockSkew is how far a writer's clock may lag for its write to count as recent at startup.
const maxClockSkew = time.Minute

// allRanges returns two ranges: all main versions, and then all canary versions.
func allRanges() []persistence.IDRange {
	return []persistence.IDRange{{First: math.MinInt32, Last: math.MaxInt64}, {Grays: true}}
}

// stampState is the result of reading the stamps. Times are compared with each other and not with a
// clock, because an SQL session often uses another time zone than the servers.
type stampState struct {
	stamps map[persistence.IDRange]persistence.Stamp
	// changed lists the ranges that differed from the previous state. They are compared once more,
	// because a second edit within the same second does not change the time.
	changed []persistence.IDRange
	events  uint64 // Tracker.events before the stamps were read
}

// touch makes the next scan compare the rows of an event. If they are inserted and deleted between two
// scans, the stamps do not change.
func (t *Tracker) touch(e *persistence.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events++
	if t.state.IsFilled() && len(e.Grays) > 0 {
		t.touched[persistence.IDRange{Grays: true}] = t.events
	}
	if t.state.IsFilled() && e.Main != nil && !persistence.IsParked(e.Main.ID) {
		t.touched[persistence.StampRange(e.Main.ID)] = t.events
	}
}

// next returns the state that follows s, given newly read stamps. The first scan has no previous stamps, so it
// counts only the recently modified ranges as changed.
func (s *stampState) next(stamps map[persistence.IDRange]persistence.Stamp) *stampState {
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

// ScanChecksum returns a checksum of the modification times that [persistence.DB.Sync] has last read. A node
// with the same checksum need not repeat the scan.
func (t *Tracker) ScanChecksum() (sum uint64) {
	if !t.active.Load() {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for r, stamp := range t.stamps.stamps {
		sum += reconcile.Hash(strconv.FormatInt(r.Last, 10), stamp.Sum)
	}
	return sum | 1 // never 0, which means that the tracker is not active
}

// scan adds the differing configs to keys, if s asks for that. It returns the stamps that it has read.
func (t *Tracker) scan(ctx context.Context, s *persistence.SyncScope, keys reconcile.Hints) (next *stampState, _ error) {
	if !s.Modified && !s.All {
		return next, nil
	}
	var last stampState
	isEmpty := !t.state.ServesRowsOf("config_info")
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
		for _, k := range t.state.Missing().Configs {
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
func (t *Tracker) compare(ctx context.Context, ranges []persistence.IDRange, namesOnly bool, keys reconcile.Hints) error {
	ids := mergeIDRanges(ranges)
	present := map[int64]uint64{} // the hash of each stored row's key, by row ID
	seed := maphash.MakeSeed()
	err := t.source.EachSummary(ctx, ids, namesOnly, func(row *persistence.ConfigInfo) {
		served := t.state.Served(reconcile.Key(row.ConfigKey))
		present[row.ID] = maphash.Comparable(seed, row.ConfigKey)
		isNew := served.ID != row.ID || !served.HasMain
		if isNew || (!namesOnly && !served.SameRow(persistence.Versions{Main: row}.Summary())) {
			keys[reconcile.Key(row.ConfigKey)] |= 0
		}
	})
	var canaries map[persistence.ConfigKey][]reconcile.Canary
	if err == nil && slices.Contains(ranges, persistence.IDRange{Grays: true}) {
		canaries, err = t.source.Canaries(ctx)
	}
	if err != nil {
		return err
	}
	// Find the served configs whose row is gone or whose canary versions differ. canaries is nil if they were
	// not read.
	t.state.EachServed(func(name reconcile.Key, v reconcile.Version, held bool) {
		k := persistence.ConfigKey(name)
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
func mergeIDRanges(ranges []persistence.IDRange) (merged []persistence.IDRange) {
	for _, r := range slices.SortedFunc(slices.Values(ranges), func(a, b persistence.IDRange) int { return cmp.Compare(a.First, b.First) }) {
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
func containsID(merged []persistence.IDRange, id int64) bool {
	i, _ := slices.BinarySearchFunc(merged, id, func(r persistence.IDRange, id int64) int { return cmp.Compare(r.Last, id) })
	return i < len(merged) && merged[i].First <= id
}
