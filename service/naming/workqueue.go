package naming

import "sync"

// workQueue is an unbounded queue with a single consumer, which waits on wake.
type workQueue[T any] struct {
	mu    sync.Mutex // guards items
	items []T
	wake  chan struct{}
}

func newWorkQueue[T any]() *workQueue[T] { return &workQueue[T]{wake: make(chan struct{}, 1)} }

func (q *workQueue[T]) add(more ...T) {
	q.mu.Lock()
	q.items = append(q.items, more...)
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *workQueue[T]) takeAll() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	out := q.items
	q.items = nil
	return out
}
