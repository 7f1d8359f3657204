package config

import (
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service/internal/hashset"
)

// numShards is the number of cache shards, a power of two. A write blocks only the readers of its
// shard.
const numShards = 64

// Cache is the read cache of every config's metadata, and also holds the config listeners. Only
// commits and reloads update it, so it never shows data that was not stored. Listening and listing
// use only this cache; config content is in a separate contentCache.
type Cache struct {
	seed   maphash.Seed
	shards [numShards]shard
	lags   *Lags
	labels labelResolver
	index  *index

	switches  atomic.Pointer[Switches] // parsed from the switch config
	onChange  []func(Key)              // callbacks registered with OnChange
	onReplace func(was, now *Item)     // called after each update; may be nil
}

// OnChange registers fn to be called with a config's key after each cache update, even an update
// that changed nothing. fn must not block. Call OnChange before the first update.
func (c *Cache) OnChange(fn func(Key)) { c.onChange = append(c.onChange, fn) }

type shard struct {
	seed    maphash.Seed   // the seed of the Cache
	clients *clientCounter // shared by all shards

	mu           sync.RWMutex // guards the following fields and all fields of the entries
	entries      hashset.Set[entry]
	withCanaries map[*entry]struct{}          // entries with canary versions
	watched      []*entry                     // entries with waiters
	onDigest     func(k Key, was, now uint64) // set by FollowDigests; may be nil
	_            [48]byte                     // padding against false sharing
}

// entry is the cache slot of a config that exists or has waiters.
type entry struct {
	key          Key
	shard        *shard
	item         *Item   // nil if the config does not exist
	firstWaiter  *Waiter // head of the waiter list, newest first
	watchedIndex int     // index in shard.watched; valid while there are waiters
}

// NewCache returns an empty cache.
func NewCache() *Cache {
	c := &Cache{seed: maphash.MakeSeed(), lags: newLags(), index: newIndex()}
	c.switches.Store(defaultSwitches())
	c.labels.rescanRequested = make(chan struct{}, 1)
	all := &clientCounter{waiters: map[any]int{}}
	for i := range c.shards {
		s := &c.shards[i]
		s.seed, s.clients, s.withCanaries = c.seed, all, map[*entry]struct{}{}
	}
	return c
}

// shard returns the shard and the hash of k.
func (c *Cache) shard(k Key) (s *shard, hash uint64) {
	hash = maphash.Comparable(c.seed, k)
	return &c.shards[hash%numShards], hash
}

// find returns the entry of k, or nil. The caller holds the shard lock.
func (s *shard) find(hash uint64, k Key) *entry {
	return s.entries.Find(hash, func(e *entry) bool { return e.key == k })
}

// Get returns the cached state of a config, or nil if the config does not exist.
func (c *Cache) Get(k Key) *Item {
	s, hash := c.shard(k)
	s.mu.RLock()
	e := s.find(hash, k)
	var it *Item
	if e != nil {
		it = e.item
	}
	s.mu.RUnlock()
	return it
}

// Keys returns the keys of the configs that have a main version and satisfy match, in unspecified
// order.
func (c *Cache) Keys(match func(Key) bool) (keys []Key) {
	all, _ := c.ByID(nil)
	for x := range all {
		if match(*x.Key) {
			keys = append(keys, *x.Key)
		}
	}
	return keys
}

// forEach calls fn for the entry of every existing config, with the entry's shard locked for
// reading.
func (c *Cache) forEach(fn func(*entry)) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.RLock()
		for e := range s.entries.All {
			if e.item != nil {
				fn(e)
			}
		}
		s.mu.RUnlock()
	}
}

// forEachGrayed calls fn for the entry of every config that has canary versions, with the entry's
// shard locked for reading.
func (c *Cache) forEachGrayed(fn func(*entry)) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.RLock()
		for e := range s.withCanaries {
			fn(e)
		}
		s.mu.RUnlock()
	}
}

// update replaces the item of k with the result of change, and notifies the listeners if change
// returns true. It collects the listeners under the same lock as the replacement, so a listener
// that subscribes concurrently either sees the new item or is notified.
func (c *Cache) update(k Key, change func(*Item) (*Item, bool)) {
	s, hash := c.shard(k)
	s.mu.Lock()
	e := s.find(hash, k)
	var old *Item
	if e != nil {
		old = e.item
	}
	it, wake := change(old)
	if !wake && it != nil && old.hasRepair() {
		it.repair.Store(old.repair.Load())
	}
	if k.DataID == switchDataID {
		c.updateSwitches(old, it) // under the lock, so in commit order and before any notification
	}
	if e == nil && it != nil {
		e = s.addEntry(k)
	}
	var woken []Listener
	if e != nil {
		e.item = it
		c.updateIndexes(e, old)
		if wake {
			woken = c.listenersToNotify(e, old)
		}
		e.removeIfUnused()
	}
	s.mu.Unlock()
	for _, l := range woken {
		l.Changed(&e.key)
	}
	if c.onReplace != nil {
		c.onReplace(old, it)
	}
	for _, fn := range c.onChange {
		fn(k)
	}
}

// updateIndexes updates the derived data after e.item replaced old. The caller holds the shard
// lock.
func (c *Cache) updateIndexes(e *entry, old *Item) {
	if e.item == old {
		return
	}
	c.index.replace(&e.key, old, e.item)
	if e.item != nil && len(e.item.grays) > 0 {
		e.shard.withCanaries[e] = struct{}{}
	} else {
		delete(e.shard.withCanaries, e)
	}
	if e.shard.onDigest != nil {
		e.shard.onDigest(e.key, old.digest(), e.item.digest())
	}
	if old.selectors() != e.item.selectors() {
		c.labels.requestRescan()
	}
}

// addEntry adds an empty entry for k. It copies the key's strings, which could otherwise keep a
// whole request in memory, and interns the namespace and group.
func (s *shard) addEntry(k Key) *entry {
	k = Key{Tenant: intern(k.Tenant), Group: intern(k.Group), DataID: strings.Clone(k.DataID)}
	e := &entry{key: k, shard: s}
	s.entries.Add(maphash.Comparable(s.seed, k), e)
	return e
}

// removeIfUnused removes an entry that has neither a config nor waiters. The caller holds the shard
// lock.
func (e *entry) removeIfUnused() {
	if e.item == nil && e.firstWaiter == nil {
		e.shard.entries.Remove(maphash.Comparable(e.shard.seed, e.key), e)
	}
}

// setMainVersion replaces the main version. As in Nacos, listeners are notified only if the content
// changed.
func (c *Cache) setMainVersion(k Key, n *Copy) {
	c.update(k, func(it *Item) (*Item, bool) {
		same := it != nil && it.Formal != nil && it.Formal.MD5 == n.MD5
		return it.withMainVersion(n), !same
	})
}

// removeConfig removes the config with its canary versions.
func (c *Cache) removeConfig(k Key) {
	c.update(k, func(it *Item) (*Item, bool) { return nil, it != nil })
}

// setGray adds or replaces a canary version.
func (c *Cache) setGray(k Key, g grayEntry) {
	c.update(k, func(it *Item) (*Item, bool) {
		old, oldRule := it.grayNamed(g.Gray)
		same := old != nil && old.MD5 == g.MD5 && oldRule == g.storedRule
		return it.withGray(g), !same
	})
}

// removeGray removes a canary version.
func (c *Cache) removeGray(k Key, name string) {
	c.update(k, func(it *Item) (*Item, bool) {
		old, _ := it.grayNamed(name)
		return it.withoutGray(name), old != nil
	})
}

// compareAndSwap stores n as the item of k if the current item is still old, and reports whether it
// did.
func (c *Cache) compareAndSwap(k Key, old, n *Item) (done bool) {
	c.update(k, func(now *Item) (*Item, bool) {
		done = now == old
		if !done {
			return now, false
		}
		return n, !sameContent(old, n)
	})
	return done
}

// snapshot returns the current item of every config.
func (c *Cache) snapshot() map[Key]*Item {
	m := make(map[Key]*Item, c.Len())
	c.forEach(func(e *entry) { m[e.key] = e.item })
	return m
}

// GrayOnly returns the configs that have canary versions, but no main version.
func (c *Cache) GrayOnly() (all []Key) {
	c.forEachGrayed(func(e *entry) {
		if e.item.Formal == nil {
			all = append(all, e.key)
		}
	})
	return all
}
