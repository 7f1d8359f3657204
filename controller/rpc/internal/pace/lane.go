package pace

import (
	"runtime"
	"time"
)

// maxLaneDelay limits the wait in a Lane, so that low-priority work never starves.
const maxLaneDelay = 100 * time.Millisecond

// Lane gives goroutines a low priority, which the Go scheduler lacks. They wait in the Lane instead
// of the scheduler's queue, and enter that queue a few at a time. Other goroutines therefore queue
// behind only a few of them.
type Lane struct {
	slots chan struct{}
}

// NewLane returns an empty Lane.
func NewLane() *Lane { return &Lane{slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))} }

// Yield lets other goroutines run first, for at most about maxLaneDelay.
func (l *Lane) Yield() {
	select {
	case l.slots <- struct{}{}:
	default:
		timeout := time.NewTimer(maxLaneDelay)
		defer timeout.Stop()
		select {
		case l.slots <- struct{}{}:
		case <-timeout.C:
			return
		}
	}
	runtime.Gosched()
	<-l.slots
}
