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
func (o *sortedSet[T]) seek(reached func(T) bool) (run, at int) {
	run = sort.Search(len(o.runs)-1, func(i int) bool { return reached(o.runs[i][len(o.runs[i])-1]) })
	items := o.runs[run]
	return run, sort.Search(len(items), func(i int) bool { return reached(items[i]) })
}

// add inserts item, which must not be in the set.
func (o *sortedSet[T]) add(item T) {
	if len(o.runs) == 0 {
		o.runs = [][]T{{item}}
		return
	}
	run, at := o.seek(func(x T) bool { return o.compare(x, item) >= 0 })
	items := slices.Insert(o.runs[run], at, item)
	if o.runs[run] = items; len(items) >= maxRunLength {
		o.runs = slices.Replace(o.runs, run, run+1, slices.Clone(items[:maxRunLength/2]), slices.Clone(items[maxRunLength/2:]))
	}
}

// remove deletes item, which must be in the set.
func (o *sortedSet[T]) remove(item T) {
	run, at := o.seek(func(x T) bool { return o.compare(x, item) >= 0 })
	switch items := slices.Delete(o.runs[run], at, at+1); {
	case len(items) == 0:
		o.runs = slices.Delete(o.runs, run, run+1)
	case len(items) < cap(items)/4:
		o.runs[run] = slices.Clone(items)
	default:
		o.runs[run] = items
	}
}

// set adds or removes item if its membership has changed.
func (o *sortedSet[T]) set(item T, wasMember, isMember bool) {
	switch {
	case isMember && !wasMember:
		o.add(item)
	case wasMember && !isMember:
		o.remove(item)
	}
}

// all yields the items in order.
func (o *sortedSet[T]) all(yield func(T) bool) { o.walk(0, 0, yield) }

// from yields the items in order, starting at the first for which reached is true.
func (o *sortedSet[T]) from(reached func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		if len(o.runs) > 0 {
			run, at := o.seek(reached)
			o.walk(run, at, yield)
		}
	}
}

func (o *sortedSet[T]) walk(run, at int, yield func(T) bool) {
	for _, items := range o.runs[run:] {
		for _, item := range items[at:] {
			if !yield(item) {
				return
			}
		}
		at = 0
	}
}
