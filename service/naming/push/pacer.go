package push

import (
	"runtime"
	"sync"
)

// sendsPerYield is how many sends a Pacer starts before it yields the processor.
const sendsPerYield = 16

// Pacer starts the sends of a fan-out a few at a time. If thousands started together, each would
// need a stack and a buffer, and gRPC would flush the first only after the last had run. Each send
// has its own goroutine, so a blocked send does not delay the others. The zero value is ready to
// use.
type Pacer struct {
	running sync.WaitGroup

	mu    sync.Mutex // guards the following fields
	queue []func()
	busy  bool
}

// Go queues send to run in its own goroutine. It does not block.
func (p *Pacer) Go(send func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(p.queue, send)
	if !p.busy {
		p.busy = true
		p.running.Go(p.dispatch)
	}
}

// Wait waits until all sends have returned.
func (p *Pacer) Wait() { p.running.Wait() }

func (p *Pacer) dispatch() {
	for sends := p.takeAll(); sends != nil; sends = p.takeAll() {
		for i, send := range sends {
			p.running.Go(send)
			if i%sendsPerYield == 0 {
				runtime.Gosched()
			}
		}
	}
}

func (p *Pacer) takeAll() (sends []func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sends = p.queue
	p.queue = nil
	p.busy = sends != nil // dispatch exits if there are no sends
	return sends
}
