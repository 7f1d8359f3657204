// Package hashset provides a compact hash set for collections with millions of items.
package hashset

import "math/rand/v2"

// Set is an open-addressing hash set of items that contain their own keys. It uses 15 to 21 bytes
// per item while growing, whereas a map keyed by three strings uses 65 to 130. Unlike a map, it shrinks. The
// zero value is an empty set.
type Set[T any] struct {
	hashes []uint32 // 0 marks a free slot; collisions use linear probing
	items  []*T
	n      int
	salt   uint32 // changes on resize, so that items left after an in-order removal do not cluster
}

// shortHash returns the nonzero 32-bit hash that a set stores. It uses the high bits, because the
// low bits select the shard.
func shortHash(hash uint64) uint32 { return uint32(hash>>32) | 1 }

// homeSlot returns the slot where probing for h starts. It scales the salted 32-bit hash to the table size.
func (s *Set[T]) homeSlot(h uint32) int {
	return int(uint64(h*s.salt) * uint64(len(s.hashes)) >> 32)
}

func (s *Set[T]) next(i int) int {
	i++
	if i == len(s.hashes) {
		return 0
	}
	return i
}

// findSlot returns the slot of the item that has the hash and for which match is true, or -1.
func (s *Set[T]) findSlot(hash uint64, match func(*T) bool) int {
	if s.n == 0 {
		return -1
	}
	h := shortHash(hash)
	for i := s.homeSlot(h); s.hashes[i] != 0; i = s.next(i) {
		if s.hashes[i] == h && match(s.items[i]) {
			return i
		}
	}
	return -1
}

// Find returns the item that has the hash and for which match is true, or nil.
func (s *Set[T]) Find(hash uint64, match func(*T) bool) *T {
	if i := s.findSlot(hash, match); i >= 0 {
		return s.items[i]
	}
	return nil
}

// Add inserts item, whose key must not be in the set.
func (s *Set[T]) Add(hash uint64, item *T) {
	s.n++
	if s.n*5 > len(s.hashes)*4 { // more than 80% full
		s.resize()
	}
	s.put(shortHash(hash), item)
}

func (s *Set[T]) put(h uint32, item *T) {
	i := s.homeSlot(h)
	for s.hashes[i] != 0 {
		i = s.next(i)
	}
	s.hashes[i], s.items[i] = h, item
}

// Remove deletes item if it is present.
func (s *Set[T]) Remove(hash uint64, item *T) {
	free := s.findSlot(hash, func(x *T) bool { return x == item })
	if free < 0 {
		return
	}
	// Shift later items back into the gap, so that it does not cut their probe sequences short. An item can
	// move only if the gap is not before its home slot.
	for i := s.next(free); s.hashes[i] != 0; i = s.next(i) {
		if s.probeDistance(s.homeSlot(s.hashes[i]), i) >= s.probeDistance(free, i) {
			s.hashes[free], s.items[free] = s.hashes[i], s.items[i]
			free = i
		}
	}
	s.hashes[free], s.items[free] = 0, nil
	s.n--
	if s.n*5+minSlots < len(s.hashes) { // less than about 20% full
		s.resize()
	}
}

// probeDistance returns the number of steps between two slots, wrapping around.
func (s *Set[T]) probeDistance(from, to int) int {
	if to < from {
		to += len(s.hashes)
	}
	return to - from
}

// minSlots keeps a small set from resizing on every change.
const minSlots = 8

func (s *Set[T]) resize() {
	hashes, items := s.hashes, s.items
	size := s.n*7/4 + minSlots
	s.hashes, s.items = make([]uint32, size), make([]*T, size)
	s.salt = rand.Uint32() | 1 //nolint:gosec // the hashes already have a secret seed
	for i, h := range hashes {
		if h != 0 {
			s.put(h, items[i])
		}
	}
}

// Len returns the number of items.
func (s *Set[T]) Len() int { return s.n }

// All iterates over the items in unspecified order. The set must not change meanwhile.
func (s *Set[T]) All(yield func(*T) bool) {
	for _, item := range s.items {
		if item != nil && !yield(item) {
			return
		}
	}
}
