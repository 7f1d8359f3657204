package config

import (
	"cmp"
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

// PeerWrite identifies the row that another node's publish has written.
type PeerWrite struct {
	ID  int64  `json:"id,omitempty"`
	MD5 string `json:"md5,omitempty"`
}

// RefreshPublished is like Refresh for configs of which other nodes have changed only the main
// version. It normally needs one query for all of them. It removes entries from writes.
func (s *Service) RefreshPublished(ctx context.Context, writes map[Key]PeerWrite) error {
	// A plain read may reach a replica, so it counts only if it shows the publish as a step forward.
	err := s.rereadMainVersions(ctx, writes, func(r *Row, old *Item) bool { return r.MD5 == writes[r.ConfigKey].MD5 && follows(r, old) })
	if err == nil {
		err = s.rereadMainVersions(persistence.OnPrimary(ctx), writes, func(*Row, *Item) bool { return true })
	}
	if err != nil {
		return err
	}
	for k := range writes {
		err = cmp.Or(s.Refresh(ctx, k), err)
	}
	return err
}

// rereadMainVersions caches the rows of writes that isCurrent accepts, and removes them from writes.
func (s *Service) rereadMainVersions(ctx context.Context, writes map[Key]PeerWrite, isCurrent func(*Row, *Item) bool) error {
	ids, before := make([]int64, 0, len(writes)), make(map[Key]*Item, len(writes))
	for k, w := range writes {
		if it := s.cache.Get(k); it == nil || len(it.grays) == 0 { // the versions of a rollout must change together
			ids, before[k] = append(ids, w.ID), it
		}
	}
	return s.db.Reread(ctx, ids, func(r *Row) bool {
		old, wanted := before[r.ConfigKey]
		if !wanted || !isCurrent(r, old) {
			return false
		}
		it := s.itemFromRows(r, nil, old)
		if s.replaceItem(r.ConfigKey, old, it) {
			delete(writes, r.ConfigKey)
		}
		shown := s.cache.Get(r.ConfigKey)
		if shown != it {
			s.contents.evictReplaced(it, shown)
		}
		return shown == it
	})
}

// storedConfig holds the database rows of a config and the Item built from them.
type storedConfig struct {
	item  *Item
	row   *persistence.ConfigInfo
	grays []persistence.Gray
}

// readStored reads a config's rows from the primary and builds its Item.
func (s *Service) readStored(ctx context.Context, k Key, old *Item) (r storedConfig, err error) {
	if r.row, r.grays, err = s.db.ServedConfig(ctx, k); err != nil {
		return r, err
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

// follows reports whether row is no older than the main version of old.
func follows(row *Row, old *Item) bool {
	if old == nil || old.Formal == nil {
		return true
	}
	at := row.Modified.UnixMilli() // in whole seconds, so a tie must not replace this node's own write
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
