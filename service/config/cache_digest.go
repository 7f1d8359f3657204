package config

import "hash/fnv"

// digest returns a checksum of the client-visible state of the item. Two nodes with equal digests
// serve the same content to the same client. Only a nil item has the digest 0.
func (it *Item) digest() uint64 {
	if it == nil {
		return 0
	}
	h := fnv.New64a()
	write := func(s string) { _, _ = h.Write(append([]byte(s), 0)) }
	if it.Formal != nil {
		write(it.Formal.MD5)
	}
	for i := range it.grays { // the order determines which rule wins
		write(it.grays[i].Gray)
		write(it.grays[i].storedRule)
		write(it.grays[i].MD5)
	}
	return max(h.Sum64(), 1)
}

// Digests calls yield with the key and digest of every config, until yield returns false. yield
// must be fast, because it blocks writers.
func (c *Cache) Digests(yield func(Key, uint64) bool) {
	more := true
	c.forEach(func(e *entry) {
		if more {
			more = yield(e.key, e.item.digest())
		}
	})
}

// FollowDigests calls changed for every cached config, as if it were just created, and then for
// every change. A missing config has the digest 0. changed runs under a shard lock, concurrently
// for different shards. Calling FollowDigests again replaces the callback.
func (c *Cache) FollowDigests(changed func(k Key, old, now uint64)) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.onDigest = changed
		for e := range s.entries.All {
			changed(e.key, 0, e.item.digest())
		}
		s.mu.Unlock()
	}
}
