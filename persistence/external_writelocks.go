package persistence

import (
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// writeLocks serializes this node's writes to each config in an external database. A writer holds its
// locks from before its transaction until the observers are notified, so observers see commits in
// order. It does not cover other nodes, whose changes are discovered by rereading.
type writeLocks struct {
	all sync.RWMutex // read-locked before any key; write-locked by ops that may change any config

	mu    sync.Mutex // guards byKey and each keyLock.users
	byKey map[ConfigKey]*keyLock
}

type keyLock struct {
	sync.Mutex

	users int // the holder and the waiters
}

// lockKey returns the key to lock. Ops on a single config inherit it by embedding ConfigKey.
func (k ConfigKey) lockKey() ConfigKey { return k }

// keysOf returns the configs that op names, except those that a batch leaves out as busy.
func keysOf(op Op) []ConfigKey {
	switch o := op.(type) {
	case interface{ lockKey() ConfigKey }:
		return []ConfigKey{o.lockKey()}
	case ImportHistories:
		return o.keys()
	case ConfigBatch:
		var keys []ConfigKey
		for _, one := range o.Ops {
			keys = append(keys, keysOf(one)...)
		}
		return slices.DeleteFunc(keys, func(k ConfigKey) bool { return o.busy[k] })
	}
	return nil
}

// acquireFor takes the locks of op, and returns the op to run under them. The writes to accounts and namespaces
// share the zero key, so that they neither wait for config writes nor delay them.
func (l *writeLocks) acquireFor(op Op) (_ Op, release func()) {
	if b, ok := op.(ConfigBatch); ok {
		b.busy, release = l.acquireFree(keysOf(b))
		return b, release
	}
	if tablesOf(op) != nil {
		return op, l.acquire(ConfigKey{})
	}
	if keys := keysOf(op); keys != nil {
		return op, l.acquire(keys...)
	}
	l.all.Lock()
	return op, l.all.Unlock
}

// acquireFree locks those keys that it can lock without waiting, and returns the others.
func (l *writeLocks) acquireFree(keys []ConfigKey) (busy map[ConfigKey]bool, release func()) {
	busy = map[ConfigKey]bool{}
	var held []ConfigKey
	l.all.RLock()
	for _, k := range keys {
		if l.addUser(k, 1).TryLock() {
			held = append(held, k)
		} else {
			l.addUser(k, -1)
			busy[k] = true
		}
	}
	return busy, func() { l.release(held) }
}

// acquire locks the given keys. It sorts them, so that two callers cannot deadlock.
func (l *writeLocks) acquire(keys ...ConfigKey) (release func()) {
	slices.SortFunc(keys, func(a, b ConfigKey) int { return reconcile.CompareKeys(reconcile.Key(a), reconcile.Key(b)) })
	keys = slices.Compact(keys)
	l.all.RLock()
	for _, k := range keys {
		l.addUser(k, 1).Lock()
	}
	return func() { l.release(keys) }
}

func (l *writeLocks) release(keys []ConfigKey) {
	for _, k := range keys {
		l.addUser(k, -1).Unlock()
	}
	l.all.RUnlock()
}

// addUser changes the user count of a key's lock, and returns the lock. A lock without users is dropped.
func (l *writeLocks) addUser(k ConfigKey, delta int) *keyLock {
	l.mu.Lock()
	defer l.mu.Unlock()
	lock := l.byKey[k]
	if lock == nil {
		lock = &keyLock{}
		l.byKey[k] = lock
	}
	lock.users += delta
	if lock.users == 0 {
		delete(l.byKey, k)
	}
	return lock
}
