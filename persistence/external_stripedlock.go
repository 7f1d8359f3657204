package persistence

import (
	"hash/maphash"
	"sync"
)

// stripedLock serializes this node's writes to each config in an external database. A writer holds
// it from before its transaction until the observers are notified, so observers see commits in
// order. It does not cover other nodes, whose changes are discovered by rereading.
type stripedLock struct {
	seed    maphash.Seed
	all     sync.RWMutex // read-locked before a stripe; write-locked by ops that are not on a single config
	stripes [256]sync.Mutex
}

// lockKey returns the key to lock. Ops on a single config inherit it by embedding ConfigKey.
func (k ConfigKey) lockKey() ConfigKey { return k }

// acquire locks the stripe for an op or a ConfigKey, or all stripes if op has no single key.
func (l *stripedLock) acquire(op any) (release func()) {
	one, ok := op.(interface{ lockKey() ConfigKey })
	if !ok {
		l.all.Lock()
		return l.all.Unlock
	}
	l.all.RLock()
	s := &l.stripes[maphash.Comparable(l.seed, one.lockKey())%uint64(len(l.stripes))]
	s.Lock()
	return func() {
		s.Unlock()
		l.all.RUnlock()
	}
}
