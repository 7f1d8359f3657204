package main

import (
	"sync"
	"time"
)

// smallFrame is the size in bytes below which a frame does not wait for the link, as with fair queuing.
const smallFrame = 500

// link simulates a network with limited bandwidth, by delaying the clients that read from it.
type link struct {
	bitsPerSecond int
	removed       <-chan struct{} // closing it removes the limit

	mu     sync.Mutex
	freeAt time.Time // when all frames so far have arrived
}

// receive blocks until a frame of the given size has arrived. A nil link is unlimited.
func (l *link) receive(size int) {
	if l == nil {
		return
	}
	l.mu.Lock()
	now := time.Now()
	wait := max(l.freeAt.Sub(now), 0) + time.Duration(size)*8*time.Second/time.Duration(l.bitsPerSecond)
	l.freeAt = now.Add(wait)
	l.mu.Unlock()
	if size >= smallFrame {
		select {
		case <-time.After(wait):
		case <-l.removed:
		}
	}
}
