package config

import (
	"sync"

	"github.com/pharos-registry/pharos/persistence"
)

// GrayCopy is a cached canary version with its rule.
type GrayCopy struct {
	Name string // "beta", "tag_" plus the tag, or any other name for a label rule
	Rule string // the stored JSON
	IPs  []string
	Tag  string
	*Copy
}

// Grays returns the canary versions of a config, in the order in which they are tried.
func (it *Item) Grays() []GrayCopy {
	if it == nil {
		return nil
	}
	out := make([]GrayCopy, 0, len(it.grays))
	for i := range it.grays {
		g := &it.grays[i]
		out = append(out, GrayCopy{g.Gray, g.storedRule, g.betaTargets, g.tag, g.Copy})
	}
	return out
}

// Watching returns the listener count of each config that has listeners on this node.
func (c *Cache) Watching() map[Key]int {
	out := map[Key]int{}
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.RLock()
		for _, e := range s.watched {
			out[e.key] = e.countWaiters()
		}
		s.mu.RUnlock()
	}
	return out
}

// WatchingOf returns the number of listeners of k on this node.
func (c *Cache) WatchingOf(k Key) int {
	s, hash := c.shard(k)
	s.mu.RLock()
	defer s.mu.RUnlock()
	if e := s.find(hash, k); e != nil {
		return e.countWaiters()
	}
	return 0
}

// countWaiters returns the length of the waiter list. The caller holds the shard lock.
func (e *entry) countWaiters() (n int) {
	for w := e.firstWaiter; w != nil; w = w.next {
		n++
	}
	return n
}

// clientCounter counts the waiters of each client, so that the number of distinct clients is known
// without a scan.
type clientCounter struct {
	mu      sync.Mutex // guards waiters
	waiters map[any]int
}

func (c *clientCounter) add(l Listener, delta int) {
	client := clientIdentity(l)
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.waiters[client] + delta; n > 0 {
		c.waiters[client] = n
	} else {
		delete(c.waiters, client)
	}
}

// Listeners returns the number of distinct clients that listen on this node.
func (c *Cache) Listeners() int {
	all := c.shards[0].clients
	all.mu.Lock()
	defer all.mu.Unlock()
	return len(all.waiters)
}

// clientIdentity returns a map key that all listeners of one client share. A long poll is a single
// listener for all its configs, but a gRPC connection has one listener per config.
func clientIdentity(l Listener) any {
	f, follows := l.(Follower)
	if _, stays := l.(Holder); follows && stays {
		return f.Client()
	}
	return l
}

// Counts holds config counts.
type Counts struct {
	Total int `json:"total"`
	Gray  int `json:"gray"` // configs with canary versions
}

// add adds delta to each count that includes the item.
func (c *Counts) add(it *Item, delta int) {
	if it.Formal != nil {
		c.Total += delta
	}
	if len(it.grays) > 0 {
		c.Gray += delta
	}
}

// HistoryFilter holds the criteria that select rows of the config history.
type HistoryFilter = persistence.HistoryFilter
