package naming

import (
	"math/rand/v2"
	"sync"
)

// table is an open-addressing hash set of items that contain their own keys. It uses 15 to 21 bytes
// per item while growing, whereas a map keyed by Key uses 65 to 130. Unlike a map, it shrinks. The
// zero value is an empty table.
type table[T any] struct {
	hashes []uint32 // 0 marks a free slot; collisions use linear probing
	items  []*T
	n      int
	salt   uint32 // changes on resize, so that items left after an in-order removal do not cluster
}

// shortHash returns the nonzero 32-bit hash that a table stores. It uses the high bits, because the
// low bits select the shard.
func shortHash(hash uint64) uint32 { return uint32(hash>>32) | 1 }

// homeSlot returns the slot where probing for h starts.
func (t *table[T]) homeSlot(h uint32) int {
	return int(uint64(h*t.salt) * uint64(len(t.hashes)) >> 32)
}

func (t *table[T]) next(i int) int {
	if i++; i == len(t.hashes) {
		return 0
	}
	return i
}

// findSlot returns the slot of the item that has the hash and for which match is true, or -1.
func (t *table[T]) findSlot(hash uint64, match func(*T) bool) int {
	if t.n == 0 {
		return -1
	}
	h := shortHash(hash)
	for i := t.homeSlot(h); t.hashes[i] != 0; i = t.next(i) {
		if t.hashes[i] == h && match(t.items[i]) {
			return i
		}
	}
	return -1
}

// find returns the item that has the hash and for which match is true, or nil.
func (t *table[T]) find(hash uint64, match func(*T) bool) *T {
	if i := t.findSlot(hash, match); i >= 0 {
		return t.items[i]
	}
	return nil
}

// add inserts item, whose key must not be in the table.
func (t *table[T]) add(hash uint64, item *T) {
	if t.n++; t.n*5 > len(t.hashes)*4 {
		t.resize()
	}
	t.put(shortHash(hash), item)
}

func (t *table[T]) put(h uint32, item *T) {
	i := t.homeSlot(h)
	for t.hashes[i] != 0 {
		i = t.next(i)
	}
	t.hashes[i], t.items[i] = h, item
}

// remove deletes item if it is present.
func (t *table[T]) remove(hash uint64, item *T) {
	free := t.findSlot(hash, func(x *T) bool { return x == item })
	if free < 0 {
		return
	}
	// Shift later items back into the gap, so that it does not cut their probe sequences short.
	for i := t.next(free); t.hashes[i] != 0; i = t.next(i) {
		if t.probeDistance(t.homeSlot(t.hashes[i]), i) >= t.probeDistance(free, i) {
			t.hashes[free], t.items[free], free = t.hashes[i], t.items[i], i
		}
	}
	t.hashes[free], t.items[free] = 0, nil
	if t.n--; t.n*5+minSlots < len(t.hashes) {
		t.resize()
	}
}

// probeDistance returns the number of steps between two slots, wrapping around.
func (t *table[T]) probeDistance(from, to int) int {
	if to < from {
		to += len(t.hashes)
	}
	return to - from
}

// minSlots keeps a small table from resizing on every change.
const minSlots = 8

func (t *table[T]) resize() {
	hashes, items, size := t.hashes, t.items, t.n*7/4+minSlots
	t.hashes, t.items = make([]uint32, size), make([]*T, size)
	t.salt = rand.Uint32() | 1 //nolint:gosec // the hashes already have a secret seed
	for i, h := range hashes {
		if h != 0 {
			t.put(h, items[i])
		}
	}
}

const numShards = 64

type shard[T any] struct {
	sync.RWMutex // guards the table
	table[T]

	_ [40]byte // padding against false sharing
}

// sharded is a table that is safe for concurrent use.
type sharded[T any] [numShards]shard[T]

// find returns the item that has the hash and for which match is true, or nil.
func (ss *sharded[T]) find(hash uint64, match func(*T) bool) *T {
	s := &ss[hash%numShards]
	s.RLock()
	item := s.find(hash, match)
	s.RUnlock()
	return item
}

// ensure returns the item that has the hash and for which match is true. If there is no such item,
// it inserts and returns the result of create.
func (ss *sharded[T]) ensure(hash uint64, match func(*T) bool, create func() *T) *T {
	if item := ss.find(hash, match); item != nil {
		return item
	}
	s := &ss[hash%numShards]
	s.Lock()
	defer s.Unlock()
	item := s.find(hash, match)
	if item == nil {
		item = create()
		s.add(hash, item)
	}
	return item
}

func (ss *sharded[T]) remove(hash uint64, item *T) {
	s := &ss[hash%numShards]
	s.Lock()
	defer s.Unlock()
	s.remove(hash, item)
}

// each calls fn with every item. No lock is held during the call.
func (ss *sharded[T]) each(fn func(*T)) {
	var items []*T
	for i := range ss {
		s := &ss[i]
		s.RLock()
		items = append(items[:0], s.items...)
		s.RUnlock()
		for _, item := range items {
			if item != nil {
				fn(item)
			}
		}
	}
}

func (ss *sharded[T]) count() (n int) {
	for i := range ss {
		ss[i].RLock()
		n += ss[i].n
		ss[i].RUnlock()
	}
	return n
}
