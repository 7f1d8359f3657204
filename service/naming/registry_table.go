package naming

import (
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/service/internal/hashset"
)

const numShards = 64

type shard[T any] struct {
	sync.RWMutex // guards the set
	hashset.Set[T]

	_ [40]byte // padding against false sharing
}

// sharded is a hash set that is safe for concurrent use.
type sharded[T any] [numShards]shard[T]

// find returns the item that has the hash and for which match is true, or nil.
func (ss *sharded[T]) find(hash uint64, match func(*T) bool) *T {
	s := &ss[hash%numShards]
	s.RLock()
	item := s.Find(hash, match)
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
	item := s.Find(hash, match)
	if item == nil {
		item = create()
		s.Add(hash, item)
	}
	return item
}

func (ss *sharded[T]) remove(hash uint64, item *T) {
	s := &ss[hash%numShards]
	s.Lock()
	defer s.Unlock()
	s.Remove(hash, item)
}

// each calls fn with every item. No lock is held during the call.
func (ss *sharded[T]) each(fn func(*T)) {
	var items []*T
	for i := range ss {
		s := &ss[i]
		s.RLock()
		items = slices.AppendSeq(slices.Grow(items[:0], s.Len()), s.All)
		s.RUnlock()
		for _, item := range items {
			fn(item)
		}
	}
}

func (ss *sharded[T]) count() (n int) {
	for i := range ss {
		ss[i].RLock()
		n += ss[i].Len()
		ss[i].RUnlock()
	}
	return n
}
