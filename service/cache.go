package service

// Cache is the type for a field that holds an *otter.Cache. Go compiles the methods of a generic
// type again in every package that can reach it through fields, and otter has hundreds.
type Cache[K comparable, V any] interface {
	GetIfPresent(key K) (V, bool)
	Set(key K, value V) (V, bool)
	Invalidate(key K) (V, bool)
	StopAllGoroutines() bool
}
