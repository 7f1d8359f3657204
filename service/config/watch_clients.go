package config

// EachListener calls fn for each pair of an existing config and a local client that listens to it.
// fn runs with no lock held, and must not modify its arguments. There is no allocation per call.
func (c *Cache) EachListener(fn func(*Key, *Client)) {
	type listening struct {
		key    *Key
		client *Client
	}
	var all []listening
	for i := range c.shards {
		s := &c.shards[i]
		all = all[:0]
		s.mu.RLock()
		for _, e := range s.watched {
			for w := e.firstWaiter; w != nil && e.item != nil; w = w.next {
				if f, ok := w.listener.(Follower); ok && f.Client() != nil {
					all = append(all, listening{&e.key, f.Client()})
				}
			}
		}
		s.mu.RUnlock()
		for _, l := range all {
			fn(l.key, l.client)
		}
	}
}

// ListenedKeys returns at most limit existing configs that have listeners on this node and satisfy
// match. It calls match under a shard lock, so match must not use the cache.
func (c *Cache) ListenedKeys(limit int, match func(Key) bool) (keys []Key) {
	c.forEachWatched(func(e *entry) bool {
		if len(keys) < limit && e.item != nil && match(e.key) {
			keys = append(keys, e.key)
		}
		return len(keys) < limit
	})
	return keys
}

// ListenersOf returns the number of distinct clients on this node that listen to a config that
// satisfies match. It calls match under a shard lock, so match must not use the cache.
func (c *Cache) ListenersOf(match func(Key) bool) int {
	clients := map[any]bool{}
	c.forEachWatched(func(e *entry) bool {
		if match(e.key) {
			for w := e.firstWaiter; w != nil; w = w.next {
				clients[clientIdentity(w.listener)] = true
			}
		}
		return true
	})
	return len(clients)
}

// forEachWatched calls fn under the shard lock for each entry that has listeners, until fn returns
// false.
func (c *Cache) forEachWatched(fn func(*entry) bool) {
	for i, more := 0, true; i < len(c.shards) && more; i++ {
		s := &c.shards[i]
		s.mu.RLock()
		for j := 0; j < len(s.watched) && more; j++ {
			more = fn(s.watched[j])
		}
		s.mu.RUnlock()
	}
}
