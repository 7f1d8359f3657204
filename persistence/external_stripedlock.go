package persistence

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
)

// stripedLock serializes this node's writes to each config in an external database. A writer holds
// it from before its transaction until the observers are notified, so observers see commits in
// order. It does not cover other nodes, whose changes are discovered by rereading.
type stripedLock struct {
	seed    maphash.Seed
	all     sync.RWMutex // read-locked before a stripe; write-locked by ops that are not on a single config
	stripes [256]stripe

	releases    atomic.Uint64 // counts the releases of acquire
	allReleased uint64        // the count at the last release of all stripes; guarded by all
}

type stripe struct {
	sync.Mutex

	released uint64 // the count at the last release
}

// lockKey returns the key to lock. Ops on a single config inherit it by embedding ConfigKey.
func (k ConfigKey) lockKey() ConfigKey { return k }

// acquire locks the stripe for an op or a ConfigKey, or all stripes if op has no single key.
func (l *stripedLock) acquire(op any) (release func()) {
	one, ok := op.(interface{ lockKey() ConfigKey })
	if !ok {
		l.all.Lock()
		return func() {
			l.allReleased = l.releases.Add(1)
			l.all.Unlock()
		}
	}
	s := l.lockStripe(one.lockKey())
	return func() {
		s.released = l.releases.Add(1)
		l.unlockStripe(s)
	}
}

// ifUnchanged calls fn with k locked, unless k may have been locked since l.releases had the value
// since. It lets a caller read without the lock, and still never apply an outdated result.
func (l *stripedLock) ifUnchanged(k ConfigKey, since uint64, fn func()) {
	s := l.lockStripe(k)
	defer l.unlockStripe(s)
	if max(s.released, l.allReleased) <= since {
		fn()
	}
}

func (l *stripedLock) lockStripe(k ConfigKey) *stripe {
	l.all.RLock()
	s := &l.stripes[maphash.Comparable(l.seed, k)%uint64(len(l.stripes))]
	s.Lock()
	return s
}

func (l *stripedLock) unlockStripe(s *stripe) {
	s.Unlock()
	l.all.RUnlock()
}
