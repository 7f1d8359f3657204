package config

import (
	"context"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
)

// maxRefreshAttempts limits how often Refresh rereads a config while a concurrent Load keeps
// changing its cache entry.
const maxRefreshAttempts = 5

var errChanging = errors.New("the config kept changing while it was being read")

// Refresh reloads one config after another node or program has written it. It notifies the
// listeners if the content or the gray rules changed. It reads from the primary, so that a lagging
// replica cannot revert a change.
func (s *Service) Refresh(ctx context.Context, k Key) error { return s.RefreshPublished(ctx, k, "") }

// RefreshPublished is like Refresh, but is cheaper if md5 is the MD5 of the main version that another
// node has just published.
func (s *Service) RefreshPublished(ctx context.Context, k Key, md5 string) error {
	defer s.db.HoldWriters(k)()
	for range maxRefreshAttempts {
		old := s.cache.Get(k)
		r, err := s.readStored(ctx, k, old, md5)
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

// readStored reads a config's rows from the database and builds its Item. It accepts a plain read,
// which may reach a replica, only if the read shows the publish of md5 as a step forward from old.
func (s *Service) readStored(ctx context.Context, k Key, old *Item, md5 string) (r storedConfig, err error) {
	if md5 != "" {
		if r.row, err = s.db.LiveConfig(ctx, k); err != nil {
			return r, err
		}
		if r.grays, err = s.db.LiveGrays(ctx, k); err != nil {
			return r, err
		}
	}
	if r.row == nil || r.row.MD5 != md5 || !r.follows(old) {
		if r.row, r.grays, err = s.db.ServedConfig(ctx, k); err != nil {
			return r, err
		}
	}
	if r.row == nil && len(r.grays) > 0 { // omit orphans that a Nacos server left behind when it removed the main version
		removed, err := s.db.RemovedAt(persistence.OnPrimary(ctx), k)
		if err != nil {
			return r, err
		}
		r.grays = slices.DeleteFunc(r.grays, func(g persistence.Gray) bool { return removed.After(g.Modified) })
	}
	r.item = s.itemFromRows(r.row, r.grays, old)
	return r, nil
}

// follows reports whether the main version in r is no older than old, and no canary version is involved.
func (r *storedConfig) follows(old *Item) bool {
	if len(r.grays) > 0 || old != nil && len(old.grays) > 0 {
		return false
	}
	if old == nil || old.Formal == nil {
		return true
	}
	at := r.row.Modified.UnixMilli() // in whole seconds, so a tie must not replace this node's own write
	return at > old.Formal.Modified || at == old.Formal.Modified && !old.Formal.committed
}

// itemFromRows builds the Item of a config. If the content of the main version is unreadable, the
// Item keeps the main version of old, the cached Item.
func (s *Service) itemFromRows(row *Row, grays []persistence.Gray, old *Item) (it *Item) {
	if row != nil {
		formal := s.copyFromRow(row, deref(row.Tags))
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
