package config

import "github.com/pharos-registry/pharos/service"

// Listener is notified when a config changes. It represents a pending long poll or a gRPC
// subscription. Implementations must be pointers, because listeners are compared.
type Listener interface {
	// Changed is called after k has changed, with no locks held. It must not block, and may be
	// called once more after a concurrent Cancel. It must not modify k, which is shared.
	Changed(k *Key)
	// Viewer returns the attributes that select the listener's version. It is called with a shard
	// lock held.
	Viewer() Viewer
}

// Deferred is a Listener that responds only at its timeout, even if a config changes earlier. Its
// Deferred method only marks the type.
type Deferred interface {
	Listener
	Deferred()
}

// Holder is a persistent Listener: it stays subscribed after a change, and tracks which version its
// client has.
type Holder interface {
	Listener
	// Held returns the MD5 that the client had at its last contact. It is called with a shard lock
	// held.
	Held() string
}

// Waiter is one listener's subscription to one config. The listener owns its memory, so a long poll
// for many configs needs only one allocation.
type Waiter struct {
	entry      *entry // nil while not subscribed
	next, prev *Waiter
	listener   Listener
	notified   bool // the long poll was notified and is about to return; guarded by shard.mu
}

// Watch subscribes l to k through w, until w is canceled. If md5 differs from the MD5 of the
// version that l should receive, Watch returns true instead of subscribing. The comparison and the
// subscription are atomic, so no change is missed.
func (c *Cache) Watch(w *Waiter, k Key, md5 string, l Listener) (changed bool) {
	s, hash := c.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.find(hash, k)
	if (e != nil && e.item.MD5(l.Viewer()) != md5) || (e == nil && md5 != "") {
		return true
	}
	c.subscribe(s, e, w, k, l)
	return false
}

// WatchAny subscribes l to k through w, until w is canceled, regardless of which version the client
// has.
func (c *Cache) WatchAny(w *Waiter, k Key, l Listener) {
	s, hash := c.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	c.subscribe(s, s.find(hash, k), w, k, l)
}

func (c *Cache) subscribe(s *shard, e *entry, w *Waiter, k Key, l Listener) {
	if e == nil {
		e = s.addEntry(k)
	}
	w.entry = e
	w.listener = l
	w.prev, w.next = nil, e.firstWaiter
	if e.firstWaiter != nil {
		e.firstWaiter.prev = w
	} else {
		e.watchedIndex = len(s.watched)
		s.watched = append(s.watched, e)
	}
	e.firstWaiter = w
	s.clients.add(l, 1)
}

// Key returns the key of the subscribed config. It must be called only while w is subscribed.
func (w *Waiter) Key() Key { return w.entry.key }

// Cancel unsubscribes w. It does nothing if w is not subscribed.
func (w *Waiter) Cancel() {
	e := w.entry
	if e == nil {
		return
	}
	e.shard.mu.Lock()
	if w.prev != nil {
		w.prev.next = w.next
	} else {
		e.firstWaiter = w.next
	}
	if w.next != nil {
		w.next.prev = w.prev
	}
	if e.firstWaiter == nil {
		e.shard.unwatch(e)
	}
	e.removeIfUnused()
	e.shard.mu.Unlock()
	e.shard.clients.add(w.listener, -1)
	*w = Waiter{}
}

// unwatch removes e from s.watched by moving the last element into its position. The caller holds
// s.mu.
func (s *shard) unwatch(e *entry) {
	n := len(s.watched) - 1
	last := s.watched[n]
	s.watched[e.watchedIndex] = last
	last.watchedIndex = e.watchedIndex
	s.watched[n] = nil
	s.watched = s.watched[:n]
}

// markNotified returns all listeners that satisfy affected, and the subset to record as outdated.
// The subset omits long polls that were already notified: their client may have started a new poll
// before the old poll is canceled, and must not count twice. The caller holds the shard lock.
func (e *entry) markNotified(affected func(Listener) bool) (all, outdated []Listener) {
	for w := e.firstWaiter; w != nil; w = w.next {
		if !affected(w.listener) {
			continue
		}
		all = append(all, w.listener)
		if w.notified {
			continue
		}
		outdated = append(outdated, w.listener)
		_, isFollower := w.listener.(Follower)
		_, isHolder := w.listener.(Holder)
		w.notified = isFollower && !isHolder // a long poll identifies its client, but does not stay subscribed
	}
	return all, outdated
}

// FollowersOf returns the Followers that listen to k on this node. The caller can notify them again
// by calling Changed.
func (c *Cache) FollowersOf(k Key) []Follower {
	s, hash := c.shard(k)
	s.mu.RLock()
	defer s.mu.RUnlock()
	e := s.find(hash, k)
	if e == nil {
		return nil
	}
	var out []Follower
	for w := e.firstWaiter; w != nil; w = w.next {
		if f, ok := w.listener.(Follower); ok {
			out = append(out, f)
		}
	}
	return out
}

// Watched describes a client's subscription to a config. MD5 identifies the version that the client
// has: for a [Holder], the MD5 that it last reported or fetched, and otherwise the current MD5 for
// that client.
type Watched struct {
	Key    Key
	Viewer Viewer
	MD5    string
	Client *Client // nil if unknown
}

// WatchersOf returns the listeners to k on this node, except long polls that were notified and are
// about to return.
func (c *Cache) WatchersOf(k Key) []Watched {
	s, hash := c.shard(k)
	s.mu.RLock()
	defer s.mu.RUnlock()
	e := s.find(hash, k)
	if e == nil {
		return nil
	}
	return e.appendWatched(nil, "")
}

// WatchedBy returns the subscriptions of the clients at ip on this node. It scans all watched
// configs, so it is meant only for operator requests.
func (c *Cache) WatchedBy(ip string) []Watched {
	var out []Watched
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.RLock()
		for _, e := range s.watched {
			out = e.appendWatched(out, ip)
		}
		s.mu.RUnlock()
	}
	return out
}

// appendWatched appends the subscriptions to e, except long polls that were already notified. If ip
// is not empty, it includes only clients at that address.
func (e *entry) appendWatched(out []Watched, ip string) []Watched {
	for w := e.firstWaiter; w != nil; w = w.next {
		if v := w.listener.Viewer(); !w.notified && (ip == "" || service.SameIP(v.IP, ip)) {
			x := Watched{Key: e.key, Viewer: v, MD5: e.item.MD5(v)}
			if f, ok := w.listener.(Follower); ok {
				x.Client = f.Client()
			}
			if h, ok := w.listener.(Holder); ok {
				x.MD5 = h.Held()
			}
			out = append(out, x)
		}
	}
	return out
}
