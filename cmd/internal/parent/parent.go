// Package parent detects that the parent process has exited.
package parent

import (
	"context"
	"time"
)

const pollInterval = 200 * time.Millisecond

// Watch calls onExit in a goroutine when the parent process exits, unless ctx is canceled first.
// Call it early: on Unix, an orphan cannot tell the process that adopted it from its parent.
func Watch(ctx context.Context, onExit func()) error {
	p, err := open()
	if err != nil {
		return err
	}
	go func() {
		defer p.release()
		for !p.hasExited() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pollInterval):
			}
		}
		onExit()
	}()
	return nil
}
