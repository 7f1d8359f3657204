package naming

import (
	"iter"
	"slices"
	"sort"
)

// maxRunLength is the length at which a run of a sortedSet is split.
const maxRunLength = 128

// sortedSet is a sorted set stored in short slices, called runs. It has almost no overhead per
// item, which matters with a million items. compare must be a total order, and must not change for
// items in the set.
type sortedSet[T any] struct {
	compare func(a, b T) int
	runs    [][]T // no run is empty
}

// seek returns the position of the first item for which the predicate reached is true, or the end
// of the last run. The set must not be empty.
func (s *sortedSet[T]) seek(reached func(T) bool) (run, at int) {
	run = sort.Search(len(s.runs)-1, func(i int) bool { return reached(s.runs[i][len(s.runs[i])-1]) })
	items := s.runs[run]
	return run, sort.Search(len(items), func(i int) bool { return reached(items[i]) })
}

// add inserts item, which must not be in the set.
func (s *sortedSet[T]) add(item T) {
	if len(s.runs) == 0 {
		s.runs = [][]T{{item}}
		return
	}
	run, at := s.seek(func(x T) bool { return s.compare(x, item) >= 0 })
	items := slices.Insert(s.runs[run], at, item)
	if s.runs[run] = items; len(items) >= maxRunLength {
		s.runs = slices.Replace(s.runs, run, run+1, slices.Clone(items[:maxRunLength/2]), slices.Clone(items[maxRunLength/2:]))
	}
}

// remove deletes item, which must be in the set.
func (s *sortedSet[T]) remove(item T) {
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
func (s *sortedSet[T]) set(item T, wasMember, isMember bool) {
	switch {
	case isMember && !wasMember:
		s.add(item)
	case wasMember && !isMember:
		s.remove(item)
	}
}

// all yields the items in order.
func (s *sortedSet[T]) all(yield func(T) bool) { s.walk(0, 0, yield) }

// from yields the items in order, starting at the first for which reached is true.
func (s *sortedSet[T]) from(reached func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		if len(s.runs) > 0 {
			run, at := s.seek(reached)
			s.walk(run, at, yield)
		}
	}
}

func (s *sortedSet[T]) walk(run, at int, yield func(T) bool) {
	for _, items := range s.runs[run:] {
		for _, item := range items[at:] {
			if !yield(item) {
				return
			}
		}
		at = 0
	}
}
