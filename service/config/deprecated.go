package config

import (
	"context"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
)

// This file holds released names that forward to [persistence.DB.Sync] and [persistence.DB.Watch].

// ObserveStale registers fn to be called for each config whose cached content a read of the database
// has found outdated. fn must not block.
func (s *Service) ObserveStale(fn func(Key)) { s.onStale.Store(&fn) }

// Refresh reads one config from the database.
func (s *Service) Refresh(ctx context.Context, k Key) error {
	return s.db.Sync(ctx, persistence.SyncScope{Keys: []Key{k}})
}

// PeerWrite identifies the row that another node's publish has written.
type PeerWrite struct {
	ID  int64  `json:"id,omitempty"`
	MD5 string `json:"md5,omitempty"`
}

// RefreshPublished is like Refresh for several configs. It removes the entries from writes.
func (s *Service) RefreshPublished(ctx context.Context, writes map[Key]PeerWrite) error {
	defer clear(writes)
	return s.db.Sync(ctx, persistence.SyncScope{Keys: slices.Collect(maps.Keys(writes))})
}

// CompareAll is like Load, and returns how many configs were stale. A config that differs only in
// metadata is refreshed but not counted.
func (s *Service) CompareAll(ctx context.Context) (stale int, err error) {
	before := s.stale.Load()
	err = s.Load(ctx)
	return int(s.stale.Load() - before), err
}

// CompareRanges is like CompareAll, unless ranges is empty.
func (s *Service) CompareRanges(ctx context.Context, ranges []persistence.IDRange) (stale int, _ error) {
	if len(ranges) == 0 {
		return 0, nil
	}
	return s.CompareAll(ctx)
}
