package naming

import (
	"iter"
	"slices"
	"sort"
)

// maxRunLength is the length at which a run of a runSet is split.
const maxRunLength = 128

// sortedSet is the type of a field that holds a runSet. Like service.Cache, the interface keeps the
// packages that import this one from compiling the generic code again.
type sortedSet[T any] interface {
	add(item T)
	remove(item T)
	set(item T, wasMember, isMember bool)
	all(yield func(T) bool)
	from(reached func(T) bool) iter.Seq[T]
}

// newSortedSet returns an empty set. compare must be a total order, and must not change for items
// in the set.
func newSortedSet[T any](compare func(a, b T) int) sortedSet[T] { return &runSet[T]{compare: compare} }

// runSet is a sorted set stored in short slices, called runs. It has almost no overhead per item,
// which matters with a million items.
type runSet[T any] struct {
	compare func(a, b T) int
	runs    [][]T // no run is empty
}

// seek returns the position of the first item for which the predicate reached is true, or the end
// of the last run. The set must not be empty.
func (s *runSet[T]) seek(reached func(T) bool) (run, at int) {
	run = sort.Search(len(s.runs)-1, func(i int) bool { return reached(s.runs[i][len(s.runs[i])-1]) })
	items := s.runs[run]
	return run, sort.Search(len(items), func(i int) bool { return reached(items[i]) })
}

// add inserts item, which must not be in the set.
func (s *runSet[T]) add(item T) {
	if len(s.runs) == 0 {
		s.runs = [][]T{{item}}
		return
	}
	run, at := s.seek(func(x T) bool { return s.compare(x, item) >= 0 })
	items := slices.Insert(s.runs[run], at, item)
	s.runs[run] = items
	if len(items) >= maxRunLength {
		s.runs = slices.Replace(s.runs, run, run+1, slices.Clone(items[:maxRunLength/2]), slices.Clone(items[maxRunLength/2:]))
	}
}

// remove deletes item, which must be in the set.
func (s *runSet[T]) remove(item T) {
	run, at := s.seek(func(x T) bool { return s.compare(x, item) >= 0 })
	switch items := slices.Delete(s.runs[run], at, at+1); {
	case len(items) == 0:
		s.runs = slices.Delete(s.runs, run, run+1)
	case len(items) < cap(items)/4:
		s.runs[run] = slices.Clone(items)
	default:
		s.runs[run] = items
	}
}

// set adds or removes item if its membership has changed.
func (s *runSet[T]) set(item T, wasMember, isMember bool) {
	switch {
	case isMember && !wasMember:
		s.add(item)
	case wasMember && !isMember:
		s.remove(item)
	}
}

// all yields the items in order.
func (s *runSet[T]) all(yield func(T) bool) { s.walk(0, 0, yield) }

// from yields the items in order, starting at the first for which reached is true.
func (s *runSet[T]) from(reached func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		if len(s.runs) > 0 {
			run, at := s.seek(reached)
			s.walk(run, at, yield)
		}
	}
}

func (s *runSet[T]) walk(run, at int, yield func(T) bool) {
	for _, items := range s.runs[run:] {
		for _, item := range items[at:] {
			if !yield(item) {
				return
			}
		}
		at = 0
	}
}
