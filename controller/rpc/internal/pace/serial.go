package pace

import (
	"context"
	"sync"
	"time"
)

// Serial runs requests one at a time, and drops requests whose callers have given up. The zero
// value is ready for use.
type Serial struct {
	once    sync.Once
	running chan struct{} // holds a token between Enter and Leave
}

// Enter waits until no other request runs. It returns false if ctx ends or timeout elapses first.
// Otherwise the caller must call Leave.
func (s *Serial) Enter(ctx context.Context, timeout time.Duration) bool {
	s.once.Do(func() { s.running = make(chan struct{}, 1) })
	if ctx.Err() != nil {
		return false
	}
	select {
	case s.running <- struct{}{}:
		return true
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	return false
}

// Leave lets the next request run.
func (s *Serial) Leave() { <-s.running }
