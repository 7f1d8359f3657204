package config

import (
	"cmp"
	"maps"
	"math"
	"strings"

	"github.com/google/btree"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Column is a config attribute whose values are counted as facets.
type Column uint8

// The facet columns. Empty application names and tags are not counted.
const (
	ColumnGroup Column = iota
	ColumnType
	ColumnApp
	ColumnTag
)

// facet is one value of a column within a namespace.
type facet struct {
	tenant, value string
	column        Column
	allTenants    bool // the total over all namespaces; tenant is empty
}

// facetCount is a facet with the number of configs that have it.
type facetCount struct {
	facet

	count int
}

// facets counts the configs that have each facet. It is guarded by index.mu.
type facets struct {
	counts map[facet]int
	// ranks is built on first use, to speed up startup. While it is nil, counts has no totals over all
	// namespaces.
	ranks tree[facetCount]
}

// replace updates the counts after a config changed.
func (f *facets) replace(old, now Found) {
	if old.Item.isListed() && now.Item.isListed() && old.Item.Formal.Type == now.Item.Formal.Type &&
		old.About().AppName == now.About().AppName && old.About().Tags == now.About().Tags {
		return
	}
	f.adjustCounts(old, -1)
	f.adjustCounts(now, 1)
}

// adjustCounts adds delta to the count of each facet that x has.
func (f *facets) adjustCounts(x Found, delta int) {
	if !x.Item.isListed() {
		return
	}
	add := func(c Column, value string) {
		f.add(facet{x.Key.Tenant, value, c, false}, delta)
		if f.ranks != nil {
			f.add(facet{"", value, c, true}, delta)
		}
	}
	about := x.About()
	add(ColumnGroup, x.Key.Group)
	add(ColumnType, x.Item.Formal.Type)
	if about.AppName != "" {
		add(ColumnApp, about.AppName)
	}
	if about.Tags != "" {
		for t := range strings.SplitSeq(about.Tags, ",") {
			add(ColumnTag, t)
		}
	}
}

func (f *facets) add(k facet, delta int) {
	n := f.counts[k] + delta
	f.counts[k] = n
	if n == 0 {
		delete(f.counts, k)
	}
	if f.ranks == nil {
		return
	}
	f.ranks.Delete(facetCount{k, n - delta})
	if n > 0 {
		f.ranks.ReplaceOrInsert(facetCount{k, n})
	}
}

// ranked returns the facets sorted by namespace, column and descending count.
func (f *facets) ranked() tree[facetCount] {
	if f.ranks == nil {
		for k, n := range maps.Clone(f.counts) {
			f.counts[facet{"", k.value, k.column, true}] += n
		}
		f.ranks = btree.NewG(btreeDegree, func(a, b facetCount) bool {
			if a.allTenants != b.allTenants {
				return a.allTenants
			}
			return cmp.Or(strings.Compare(a.tenant, b.tenant), cmp.Compare(a.column, b.column), cmp.Compare(b.count, a.count), strings.Compare(a.value, b.value)) < 0
		})
		for k, n := range f.counts {
			f.ranks.ReplaceOrInsert(facetCount{k, n})
		}
	}
	return f.ranks
}

// Frequent calls yield with each value of a column and its config count, most frequent first, until
// yield returns false. A nil tenant means all namespaces. yield runs with the index locked.
func (c *Cache) Frequent(tenant *string, column Column, yield func(value string, configs int) bool) {
	first := facetCount{facet{textutil.Deref(tenant), "", column, tenant == nil}, math.MaxInt}
	c.index.mu.Lock()
	defer c.index.mu.Unlock()
	c.index.facets.ranked().AscendGreaterOrEqual(first, func(r facetCount) bool {
		return r.allTenants == first.allTenants && r.tenant == first.tenant && r.column == column && yield(r.value, r.count)
	})
}

// countInGroup returns the number of configs in a group of the public namespace.
func (c *Cache) countInGroup(group string) int {
	c.index.mu.Lock()
	defer c.index.mu.Unlock()
	return c.index.facets.counts[facet{value: group, column: ColumnGroup}]
}
