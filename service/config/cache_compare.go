package config

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// ObserveStale registers fn to be called for each config whose cached content a comparison or a
// reload has found outdated. fn must not block. Call ObserveStale before Run and the first comparison.
func (s *Service) ObserveStale(fn func(Key)) { s.onStale = fn }

// Compare refreshes the given configs whose cached state differs from the database, and returns how
// many were stale.
func (s *Service) Compare(ctx context.Context, keys []Key) (stale int, err error) {
	before := make(map[Key]*Item, len(keys))
	for _, k := range keys {
		before[k] = s.cache.Get(k)
	}
	digests, err := s.db.Digests(ctx, keys)
	if err != nil {
		return 0, err
	}
	return s.refreshDiffering(ctx, slices.Clone(keys), func(k Key) bool {
		return matchesDigest(before[k], digests[k]) || matchesDigest(s.cache.Get(k), digests[k]) // a write may follow the query
	})
}

// reportDelay is how long a comparison waits for the report of a change that it has found.
const reportDelay = 100 * time.Millisecond

// refreshDiffering refreshes the configs that match neither now nor after reportDelay, and returns how
// many were stale. Without the delay, every node would reload each publish that is in progress.
func (s *Service) refreshDiffering(ctx context.Context, keys []Key, matches func(Key) bool) (stale int, errs error) {
	if keys = slices.DeleteFunc(keys, matches); len(keys) > 0 && s.db.Shared() {
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(reportDelay):
			keys = slices.DeleteFunc(keys, matches)
		}
	}
	for _, k := range keys {
		n, err := s.refreshStale(ctx, k)
		stale, errs = stale+n, errors.Join(errs, err)
	}
	return stale, errs
}

// refreshStale refreshes a config that appears to differ from the database. It returns 1 if the
// cached content or gray rules changed, and otherwise 0.
func (s *Service) refreshStale(ctx context.Context, k Key) (int, error) {
	old := s.cache.Get(k)
	if err := s.Refresh(ctx, k); err != nil || sameContent(old, s.cache.Get(k)) {
		return 0, err
	}
	s.onStale(k)
	return 1, nil
}

// CompareAll refreshes every config whose cached state differs from the database, and returns how
// many were stale. A config that differs only in metadata is refreshed but not counted.
func (s *Service) CompareAll(ctx context.Context) (stale int, err error) {
	return s.CompareRanges(ctx, []persistence.IDRange{{Last: math.MaxInt64}, {Grays: true}})
}

// CompareRanges is like CompareAll, but compares only the given ranges of rows.
func (s *Service) CompareRanges(ctx context.Context, ranges []persistence.IDRange) (stale int, _ error) {
	if len(ranges) == 0 {
		return 0, nil
	}
	ids, seen := mergeIDRanges(ranges), map[Key]bool{}
	for _, r := range ids {
		n, err := s.compareMainVersions(ctx, r, seen)
		if stale += n; err != nil {
			return stale, err
		}
	}
	rest := map[Key]bool{} // configs whose main version is gone, or that have canary versions
	s.cache.forEach(func(e *entry) {
		if c := e.item.Formal; c != nil && !seen[e.key] && (c.About == nil || containsID(ids, c.About.ID)) {
			rest[e.key] = true
		}
	})
	if slices.Contains(ranges, persistence.IDRange{Grays: true}) {
		if err := s.addGrayedKeys(ctx, rest); err != nil {
			return stale, err
		}
	}
	held, _ := s.db.Held()
	for _, k := range held {
		delete(rest, k)
	}
	n, err := s.Compare(ctx, slices.Collect(maps.Keys(rest)))
	return stale + n, err
}

// mergeIDRanges returns the ranges of config IDs in ascending order, with adjacent ranges joined.
func mergeIDRanges(ranges []persistence.IDRange) (merged []persistence.IDRange) {
	for _, r := range slices.SortedFunc(slices.Values(ranges), func(a, b persistence.IDRange) int { return cmp.Compare(a.First, b.First) }) {
		switch last := len(merged) - 1; {
		case r.Grays:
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

// compareMainVersions refreshes the configs in a range of IDs whose row differs from the cached main
// version, and returns how many were stale. It adds all configs in the range to seen.
func (s *Service) compareMainVersions(ctx context.Context, ids persistence.IDRange, seen map[Key]bool) (stale int, _ error) {
	for {
		rows, err := s.db.ConfigsBetween(ctx, ids.First, ids.Last, loadPageSize)
		if err != nil || len(rows) == 0 {
			return stale, err
		}
		last := rows[len(rows)-1].ID
		tags, err := s.db.TagsBetween(ctx, rows[0].ID, last)
		if err != nil {
			return stale, err
		}
		byKey := make(map[Key]*Row, len(rows))
		for i := range rows {
			seen[rows[i].ConfigKey], byKey[rows[i].ConfigKey] = true, &rows[i]
		}
		n, err := s.refreshDiffering(ctx, slices.Collect(maps.Keys(byKey)), func(k Key) bool { return matchesRow(s.cache.Get(k), byKey[k], tags[byKey[k].ID]) })
		if stale += n; err != nil || len(rows) < loadPageSize {
			return stale, err
		}
		ids.First = last + 1
	}
}

// matchesRow reports whether the main version of a cached item matches a row that was read without
// content. A row without an MD5 matches any content.
func matchesRow(it *Item, r *Row, tags string) bool {
	if it == nil || it.Formal == nil {
		return false
	}
	row := Copy{Modified: r.Modified.UnixMilli(), Type: deref(r.Type), About: aboutOf(r, tags)}
	return (r.MD5 == "" || r.MD5 == it.Formal.MD5) && it.Formal.sameRow(&row)
}

// addGrayedKeys adds the configs that have canary versions in the cache or in the database to keys.
func (s *Service) addGrayedKeys(ctx context.Context, keys map[Key]bool) error {
	s.cache.forEachGrayed(func(e *entry) { keys[e.key] = true })
	for after := int64(0); ; {
		rows, err := s.db.GraySizes(ctx, after, loadPageSize)
		for i := range rows {
			after, keys[rows[i].ConfigKey] = rows[i].ID, true
		}
		if err != nil || len(rows) < loadPageSize {
			return err
		}
	}
}

// matchesDigest reports whether a cached item matches its database digest. A row without an MD5
// matches any content.
func matchesDigest(it *Item, d persistence.Digest) bool {
	if it == nil {
		return !d.Formal && len(d.Grays) == 0
	}
	if (it.Formal != nil) != d.Formal || d.MD5 != "" && it.Formal.MD5 != d.MD5 {
		return false
	}
	shown := 0
	for i := range it.grays {
		g, ok := d.Grays[it.grays[i].Gray]
		if !ok || g.Rule != it.grays[i].storedRule || g.MD5 != "" && g.MD5 != it.grays[i].MD5 {
			return false
		}
		shown++
	}
	for _, g := range d.Grays {
		if !isSupportedRule(g.Rule) {
			shown++
		}
	}
	return shown == len(d.Grays)
}

// isSupportedRule reports whether this server supports a stored gray rule.
func isSupportedRule(stored string) bool {
	r, err := persistence.ParseGrayRule(stored)
	if err != nil {
		return false
	}
	_, ok := compileRule(r)
	return ok
}
