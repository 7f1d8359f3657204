package service

// Cache is the type to use for a field that holds an *otter.Cache. The interface saves build time:
// Go recompiles the methods of a generic type in every package that can reach it through fields,
// and otter has hundreds of methods.
type Cache[K comparable, V any] interface {
	GetIfPresent(key K) (V, bool)
	Set(key K, value V) (V, bool)
	Invalidate(key K) (V, bool)
	StopAllGoroutines() bool
}
