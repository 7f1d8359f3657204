package naming

import "sync"

// workQueue is an unbounded queue with a single consumer, which waits on wake.
type workQueue[T any] struct {
	mu   sync.Mutex // guards items
	due  []T
	wake chan struct{}
}

func newWorkQueue[T any]() *workQueue[T] { return &workQueue[T]{wake: make(chan struct{}, 1)} }

func (p *workQueue[T]) add(more ...T) {
	p.mu.Lock()
	p.due = append(p.due, more...)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *workQueue[T]) take() []T {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := p.due
	p.due = nil
	return out
}
