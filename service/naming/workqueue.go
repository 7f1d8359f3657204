package naming

import "sync"

// workQueue is an unbounded queue with a single consumer, which waits on wake.
type workQueue[T any] struct {
	mu    sync.Mutex // guards items
	items []T
	wake  chan struct{}
}

func newWorkQueue[T any]() *workQueue[T] { return &workQueue[T]{wake: make(chan struct{}, 1)} }

func (p *workQueue[T]) add(more ...T) {
	p.mu.Lock()
	p.items = append(p.items, more...)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *workQueue[T]) takeAll() []T {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := p.items
	p.items = nil
	return out
}
