package config

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
)

// maxRefreshAttempts limits how often Refresh rereads a config while a concurrent Load keeps
// changing its cache entry.
const maxRefreshAttempts = 5

var errChanging = errors.New("the config kept changing while it was being read")

// Refresh reloads one config after another node or program has written it. It notifies the
// listeners if the content or the gray rules changed.
func (s *Service) Refresh(ctx context.Context, k Key) error {
	defer s.db.HoldWriters(k)()
	for range maxRefreshAttempts {
		old := s.cache.Get(k)
		r, err := s.readStored(ctx, k, old)
		if err != nil {
			return err
		}
		done := s.replaceItem(k, old, r.item)
		if shown := s.cache.Get(k); shown != r.item {
			s.contents.evictReplaced(r.item, shown)
		} else if shown != old {
			s.db.Seen(k, r.row, r.grays)
		}
		if done {
			return nil
		}
	}
	return errChanging
}

// storedConfig holds the database rows of a config and the Item built from them.
type storedConfig struct {
	item  *Item
	row   *persistence.ConfigInfo
	grays []persistence.Gray
}

// readStored reads a config's rows from the database and builds its Item. If the content of the
// main version is unreadable, the Item keeps the main version of old, the cached Item.
func (s *Service) readStored(ctx context.Context, k Key, old *Item) (r storedConfig, err error) {
	if r.row, err = s.db.LiveConfig(ctx, k); err != nil {
		return r, err
	}
	if r.grays, err = s.currentGrays(ctx, k, r.row != nil); err != nil {
		return r, err
	}
	if r.row != nil {
		formal := s.copyFromRow(r.row, deref(r.row.Tags))
		if formal == nil {
			if old == nil || old.Formal == nil {
				r.item = old
				return r, nil
			}
			formal = old.Formal
		}
		r.item = (*Item)(nil).withMainVersion(formal)
	}
	for i := range r.grays {
		if g, ok := s.grayFromRow(&r.grays[i]); ok {
			r.item = r.item.withGray(g)
		}
	}
	return r, nil
}

// currentGrays reads the canary versions of a config, omitting orphans that a Nacos server left
// behind when it removed the main version. The caller sets hasMain if the main version exists.
func (s *Service) currentGrays(ctx context.Context, k Key, hasMain bool) ([]persistence.Gray, error) {
	grays, err := s.db.LiveGrays(ctx, k)
	if err != nil || hasMain || len(grays) == 0 {
		return grays, err
	}
	removed, err := s.db.RemovedAt(ctx, k)
	return slices.DeleteFunc(grays, func(g persistence.Gray) bool { return removed.After(g.Modified) }), err
}

// replaceItem stores now in the cache if it differs from old. It returns false if it could not
// store now, because the cached item is no longer old.
func (s *Service) replaceItem(k Key, old, now *Item) bool {
	if old == now || sameContent(old, now) && (old.Formal == nil || old.Formal.sameRow(now.Formal)) {
		return true // keeping the old item preserves its cached responses
	}
	return s.cache.compareAndSwap(k, old, now)
}

// sameRow reports whether two versions have the same modification time, type and metadata.
func (c *Copy) sameRow(n *Copy) bool {
	return c.Modified == n.Modified && c.Type == n.Type && c.About.equal(n.About)
}

// Compare refreshes the given configs whose cached state differs from the database, and returns how
// many were stale.
func (s *Service) Compare(ctx context.Context, keys []Key) (stale int, err error) {
	digests, err := s.db.Digests(ctx, keys)
	if err != nil {
		return 0, err
	}
	var errs error
	for _, k := range keys {
		old := s.cache.Get(k)
		if matchesDigest(old, digests[k]) {
			continue
		}
		errs = errors.Join(errs, s.Refresh(ctx, k))
		if digests[k].Formal || s.cache.Get(k) != old { // orphaned canary versions always differ, so they do not count
			stale++
		}
	}
	return stale, errs
}

// refreshChangedMetadata refreshes the configs whose metadata differs from rows. Digests do not
// reveal that another program changed only metadata.
func (s *Service) refreshChangedMetadata(ctx context.Context, rows []Row, tags map[int64]string) (errs error) {
	for i := range rows {
		r := &rows[i]
		if it := s.cache.Get(r.ConfigKey); it != nil && it.Formal != nil && !it.Formal.About.equal(aboutOf(r, tags[r.ID])) {
			errs = errors.Join(errs, s.Refresh(ctx, r.ConfigKey))
		}
	}
	return errs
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

// CompareAll refreshes every config whose cached state differs from the database, and returns how
// many were stale. A config that differs only in metadata is refreshed but not counted.
func (s *Service) CompareAll(ctx context.Context) (stale int, err error) {
	seen := map[Key]bool{}
	for after := int64(0); ; {
		rows, tags, err := s.readPageWithTags(ctx, after)
		if err != nil {
			return stale, err
		}
		keys := make([]Key, len(rows))
		for i := range rows {
			after, keys[i], seen[rows[i].ConfigKey] = rows[i].ID, rows[i].ConfigKey, true
		}
		n, err := s.Compare(ctx, keys)
		if err == nil {
			err = s.refreshChangedMetadata(ctx, rows, tags)
		}
		if stale += n; err != nil {
			return stale, err
		}
		if len(rows) < loadPageSize {
			break
		}
	}
	rest, err := s.keysWithoutMainRow(ctx, seen)
	if err != nil {
		return stale, err
	}
	n, err := s.Compare(ctx, rest)
	return stale + n, err
}

// keysWithoutMainRow returns the configs that are cached or have a canary row in the database,
// except those in hasMainRow.
func (s *Service) keysWithoutMainRow(ctx context.Context, hasMainRow map[Key]bool) ([]Key, error) {
	rest := map[Key]bool{}
	add := func(k Key) {
		if !hasMainRow[k] {
			rest[k] = true
		}
	}
	s.cache.forEach(func(e *entry) { add(e.key) })
	for after := int64(0); ; {
		rows, err := s.db.GraySizes(ctx, after, loadPageSize)
		for i := range rows {
			after = rows[i].ID
			add(rows[i].ConfigKey)
		}
		if err != nil || len(rows) < loadPageSize {
			return slices.Collect(maps.Keys(rest)), err
		}
	}
}
