package namespace

import (
	"context"
	"sync/atomic"

	"github.com/pharos-registry/pharos/persistence"
)

// cache lets the service list namespaces without querying the database.
type cache struct {
	configCount func(id string) (n int64, known bool)
	entry       atomic.Pointer[cacheEntry] // replaced with an empty entry on every change
}

// cacheEntry holds the namespace rows between two changes.
type cacheEntry struct {
	tenants atomic.Pointer[[]persistence.Tenant] // nil until first loaded; the slice is immutable
}

func newCache(db *persistence.DB, configCount func(id string) (n int64, known bool)) *cache {
	c := &cache{configCount: configCount}
	invalidate := func() { c.entry.Store(&cacheEntry{}) }
	invalidate()
	db.Watch(func(e *persistence.Event) {
		if e.Kind == persistence.NamespacesChanged {
			invalidate()
		}
	})
	return c
}

// tenants returns the rows of all namespaces. The caller must not modify them.
func (s *Service) tenants(ctx context.Context) ([]persistence.Tenant, error) {
	if s.cache == nil {
		return s.store.DB.Tenants(ctx)
	}
	r := s.cache.entry.Load() // load before querying, so that a stale result goes to a discarded entry
	if all := r.tenants.Load(); all != nil {
		return *all, nil
	}
	all, err := s.store.DB.Tenants(ctx)
	if err == nil {
		r.tenants.Store(&all)
	}
	return all, err
}

// countConfigs returns the number of configs in a namespace.
func (s *Service) countConfigs(ctx context.Context, id string) (int64, error) {
	if s.cache != nil {
		if n, known := s.cache.configCount(id); known {
			return n, nil
		}
	}
	return s.store.DB.CountOf(ctx, id)
}

// configCounter returns a function that yields the config count of any namespace. It runs at most
// one query.
func (s *Service) configCounter(ctx context.Context) (func(id string) int64, error) {
	if s.cache != nil {
		if _, known := s.cache.configCount(""); known {
			return func(id string) int64 {
				n, _ := s.cache.configCount(id)
				return n
			}, nil
		}
	}
	all, err := s.store.DB.CountByTenant(ctx)
	return func(id string) int64 { return all[id] }, err
}
