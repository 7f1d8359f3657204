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
