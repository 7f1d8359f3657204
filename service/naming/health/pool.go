package health

import "sync"

// pool runs functions with limited concurrency. Its queue needs no bound, because each check is
// queued at most once.
type pool struct {
	limit int
	tasks sync.WaitGroup

	mu           sync.Mutex // guards the following fields
	runningCount int
	queue        []func()
}

func newPool(limit int) *pool { return &pool{limit: limit} }

// submit runs fn as soon as a worker is free. It does not block.
func (p *pool) submit(fn func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.runningCount == p.limit {
		p.queue = append(p.queue, fn)
		return
	}
	p.runningCount++
	p.tasks.Go(func() { p.run(fn) })
}

// run runs fn and then drains the queue.
func (p *pool) run(fn func()) {
	for fn != nil {
		fn()
		fn = p.next()
	}
}

func (p *pool) next() func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		p.runningCount--
		p.queue = nil
		return nil
	}
	fn := p.queue[0]
	p.queue[0] = nil
	p.queue = p.queue[1:]
	return fn
}

// wait blocks until all submitted functions have returned.
func (p *pool) wait() { p.tasks.Wait() }
