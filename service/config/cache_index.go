package config

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/google/btree"
)

// btreeDegree is the degree of the index trees. A node holds up to twice as many items.
const btreeDegree = 32

// index maintains the sort orders and counts of all configs incrementally, so that a page or a
// total needs no full scan. Readers iterate over a copy-on-write clone of a tree, so a scan holds
// no lock. The trees share one immutable Found per config, because their nodes are often half empty.
type index struct {
	mu                  sync.Mutex   // guards the following fields; acquired after shard.mu
	byID                tree[*Found] // by namespace, then by ID
	byName              tree[*Found] // by namespace, then by name
	byNameAcrossTenants tree[*Found] // by name, then by namespace
	tenants             map[string]Counts
	totals              Counts
	configCount         int // all configs, including those with only canary versions
	facets              facets
}

// tree is the type of a field that holds a *btree.BTreeG. Like service.Cache, the interface keeps
// the packages that import this one from compiling the generic code again.
type tree[T any] interface {
	ReplaceOrInsert(item T) (T, bool)
	Delete(item T) (T, bool)
	AscendGreaterOrEqual(pivot T, visit btree.ItemIteratorG[T])
}

func newIndex() *index {
	return &index{
		byID: btree.NewG(btreeDegree, lessByID), byName: btree.NewG(btreeDegree, lessByName), byNameAcrossTenants: btree.NewG(btreeDegree, lessAcrossTenants),
		tenants: map[string]Counts{}, facets: facets{counts: map[facet]int{}},
	}
}

func lessByID(a, b *Found) bool {
	if x, y := a.About().ID, b.About().ID; x != y && a.Key.Tenant == b.Key.Tenant {
		return x < y
	}
	return lessByName(a, b) // during a reload, two configs may briefly have the same ID
}

func lessByName(a, b *Found) bool {
	if a.Key.Tenant != b.Key.Tenant {
		return a.Key.Tenant < b.Key.Tenant
	}
	return lessAcrossTenants(a, b)
}

func lessAcrossTenants(a, b *Found) bool {
	if c := strings.Compare(a.Key.DataID, b.Key.DataID); c != 0 {
		return c < 0
	}
	return cmp.Or(strings.Compare(a.Key.Group, b.Key.Group), strings.Compare(a.Key.Tenant, b.Key.Tenant)) < 0
}

// isListed reports whether the item appears in lists, which requires a main version with metadata.
func (it *Item) isListed() bool { return it != nil && it.Formal != nil && it.Formal.About != nil }

// replace updates the index after the item of k changed. The caller holds the shard lock.
func (x *index) replace(k *Key, oldItem, now *Item) {
	old, next := Found{k, oldItem}, &Found{k, now}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.adjustCounts(k.Tenant, oldItem, -1)
	x.adjustCounts(k.Tenant, now, 1)
	x.facets.replace(old, *next)
	if oldItem.isListed() && (!now.isListed() || old.About().ID != next.About().ID) {
		removed := new(old)
		x.byID.Delete(removed)
		x.byName.Delete(removed)
		x.byNameAcrossTenants.Delete(removed)
	}
	if now.isListed() {
		x.byID.ReplaceOrInsert(next)
		x.byName.ReplaceOrInsert(next)
		x.byNameAcrossTenants.ReplaceOrInsert(next)
	}
}

// adjustCounts adds delta to the namespace and total counts that include the item, which may be
// nil.
func (x *index) adjustCounts(tenant string, it *Item, delta int) {
	if it == nil {
		return
	}
	n := x.tenants[tenant]
	n.add(it, delta)
	x.totals.add(it, delta)
	x.configCount += delta
	x.tenants[tenant] = n
	if n == (Counts{}) {
		delete(x.tenants, tenant)
	}
}

// countsOf returns the counts of a namespace, or of all namespaces if tenant is nil. The caller
// holds x.mu.
func (x *index) countsOf(tenant *string) Counts {
	if tenant == nil {
		return x.totals
	}
	return x.tenants[*tenant]
}

// scan returns an iterator over a snapshot of a tree, and the number of configs that it yields. A
// non-nil tenant limits the scan to that namespace, and down reverses the order.
func (x *index) scan(source tree[*Found], tenant *string, down bool) (all iter.Seq[Found], total int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	t := source.(*btree.BTreeG[*Found]).Clone() // declaring Clone in tree would expose the generic type
	return func(yield func(Found) bool) {
		visit := func(f *Found) bool { return (tenant == nil || f.Key.Tenant == *tenant) && yield(*f) }
		switch {
		case tenant == nil && down:
			t.Descend(visit)
		case tenant == nil:
			t.Ascend(visit)
		case down:
			t.DescendLessOrEqual(lowerBound(*tenant+"\x00"), visit)
		default:
			t.AscendGreaterOrEqual(lowerBound(*tenant), visit)
		}
	}, x.countsOf(tenant).Total
}

// lowerBound returns a pivot that sorts before all configs of a namespace.
func lowerBound(tenant string) *Found {
	return &Found{&Key{Tenant: tenant}, &Item{Formal: &Copy{About: &About{ID: math.MinInt64}}}}
}

// ByID returns the configs of a namespace, sorted by namespace and ID, and their count. A nil
// tenant means all namespaces.
func (c *Cache) ByID(tenant *string) (all iter.Seq[Found], total int) {
	return c.index.scan(c.index.byID, tenant, false)
}

// ByName returns the configs of a namespace, sorted by data ID, group and namespace, and their
// count. A nil tenant means all namespaces, and down reverses the order.
func (c *Cache) ByName(tenant *string, down bool) (all iter.Seq[Found], total int) {
	if tenant == nil {
		return c.index.scan(c.index.byNameAcrossTenants, nil, down)
	}
	return c.index.scan(c.index.byName, tenant, down)
}

// Len returns the number of configs, including those that have only canary versions.
func (c *Cache) Len() int {
	c.index.mu.Lock()
	defer c.index.mu.Unlock()
	return c.index.configCount
}

// Tenants returns the namespaces that have configs, in unspecified order.
func (c *Cache) Tenants() []string {
	c.index.mu.Lock()
	defer c.index.mu.Unlock()
	return slices.AppendSeq(make([]string, 0, len(c.index.tenants)), maps.Keys(c.index.tenants))
}

func (c *Cache) counts(tenant *string) Counts {
	c.index.mu.Lock()
	defer c.index.mu.Unlock()
	return c.index.countsOf(tenant)
}

// CountOf returns the number of cached configs in a namespace. known is false if the cache may be
// incomplete, in which case the caller must query the database.
func (s *Service) CountOf(tenant string) (n int64, known bool) {
	return int64(s.cache.counts(&tenant).Total), s.isCacheComplete()
}
