package config

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

var errChanging = errors.New("the config kept changing while it was being read")

// handleEvent applies a change in the database to the cache.
func (s *Service) handleEvent(e *persistence.Event) {
	if e.Superseded {
		return
	}
	if e.Cause != persistence.Committed {
		// The arguments are evaluated here, so countIfStale receives the item from before the event.
		defer s.countIfStale(e.Key, s.cache.Get(e.Key))
	}
	switch e.Kind {
	case persistence.ConfigChanged:
		s.replaceItem(e)
	case persistence.MainChanged:
		if c := s.copyFromRow(e.Main, textutil.Deref(e.Main.Tags)); c != nil {
			s.cache.setMainVersion(e.Key, c)
		}
	case persistence.MetadataChanged:
		s.cache.updateMetadata(e.Key, e.Main)
	case persistence.GrayChanged:
		if g, ok := s.grayFromRow(&e.Grays[0]); ok {
			s.cache.setGray(e.Key, g)
		}
	case persistence.GrayRemoved:
		s.cache.removeGray(e.Key, e.Grays[0].Name)
	case persistence.ConfigsReset:
		s.Reload()
	default: // other events do not affect the cache
	}
}

// replaceItem replaces all versions of a config. An unchanged item stays, with its cached responses.
func (s *Service) replaceItem(e *persistence.Event) {
	if e.Main == nil && len(e.Grays) == 0 && e.Cause == persistence.Committed {
		s.cache.removeConfig(e.Key)
		return
	}
	for done := false; !done; { // only a concurrent Load can interfere
		old := s.cache.Get(e.Key)
		now := s.itemFromRows(e.Main, e.Grays, old)
		unchanged := old == now || (sameContent(old, now) && (old.Formal == nil || old.Formal.sameRow(now.Formal)))
		done = unchanged || s.cache.compareAndSwap(e.Key, old, now)
		// itemFromRows cached the content of the versions that it built. Evict any that were not stored.
		s.contents.evictReplaced(now, s.cache.Get(e.Key))
	}
}

// itemFromRows builds the Item of a config. If the content of the main version is unreadable, the
// Item keeps the main version of old, the cached Item.
func (s *Service) itemFromRows(row *Row, grays []persistence.Gray, old *Item) (it *Item) {
	if row != nil {
		formal := s.copyFromRow(row, textutil.Deref(row.Tags))
		if formal == nil {
			if old == nil || old.Formal == nil {
				return old
			}
			formal = old.Formal
		}
		it = it.withMainVersion(formal)
	}
	for i := range grays {
		if g, ok := s.grayFromRow(&grays[i]); ok {
			it = it.withGray(g)
		}
	}
	return it
}

// sameRow reports whether two versions have the same modification time, type and metadata.
func (c *Copy) sameRow(n *Copy) bool {
	return c.Modified == n.Modified && c.Type == n.Type && c.About.equal(n.About)
}

// countIfStale counts config k as stale if its cached content differs from old, the item that was cached
// before a database read. It counts nothing until the first Load has finished.
func (s *Service) countIfStale(k Key, old *Item) {
	if s.loads.done.Load() && !sameContent(old, s.cache.Get(k)) {
		s.stale.Add(1)
	}
}

// Compare reads the given configs from the database, and returns how many configs were stale.
func (s *Service) Compare(ctx context.Context, keys []Key) (stale int, err error) {
	before := s.stale.Load()
	err = s.db.Sync(ctx, persistence.SyncScope{Keys: keys})
	return int(s.stale.Load() - before), err
}

// joinFeed reloads the configs for which the cache disagrees with the feed of an external database.
// The database may have changed while the cache was loaded.
func (s *Service) joinFeed(ctx context.Context) error {
	var keys []Key
	served := s.db.Served() // MD5 by key; after the loop, only the configs that the cache lacks remain
	s.cache.forEach(func(e *entry) {
		if md5, ok := served[e.key]; !ok || md5 != cmp.Or(e.item.Formal, &Copy{}).MD5 {
			keys = append(keys, e.key)
		}
		delete(served, e.key)
	})
	return s.db.Sync(ctx, persistence.SyncScope{Keys: slices.AppendSeq(keys, maps.Keys(served))})
}
