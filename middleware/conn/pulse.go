package conn

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// tickInterval is how often a Pulse records that the process is running.
	tickInterval = 250 * time.Millisecond
	// pauseThreshold is the gap between ticks that indicates a pause. It equals the shortest client
	// timeout.
	pauseThreshold = time.Second
	// staleRequestWindow is how long after a pause the server may still be reading requests that
	// arrived during it.
	staleRequestWindow = 10 * time.Second
)

// Pulse is a pause detector. It notices that the process was recently paused, for example by
// SIGSTOP, a virtual machine migration or overload. Requests that arrive during a pause are read
// afterward, although their clients may have failed over to another server long before.
type Pulse struct {
	start      time.Time
	lastTick   atomic.Int64 // last tick, in ns since start; 0 while Run is not running
	staleUntil atomic.Int64 // end of staleRequestWindow, in ns since start
}

// NewPulse returns a Pulse, which detects pauses only while Run is running.
func NewPulse() *Pulse { return &Pulse{start: time.Now()} }

// Run watches for pauses until ctx is canceled.
func (p *Pulse) Run(ctx context.Context) error {
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	for {
		p.recordTick(time.Since(p.start))
		select {
		case <-ctx.Done():
			p.lastTick.Store(0)
			return nil
		case <-tick.C:
		}
	}
}

func (p *Pulse) recordTick(now time.Duration) {
	if p.isOverdue(now) {
		p.staleUntil.Store(int64(now + staleRequestWindow))
	}
	p.lastTick.Store(int64(max(now, 1)))
}

func (p *Pulse) isOverdue(now time.Duration) bool {
	last := time.Duration(p.lastTick.Load())
	return last > 0 && now-last > pauseThreshold
}

// Skipped reports whether the process was paused within the last ten seconds. It is accurate even
// before the first tick after a pause.
func (p *Pulse) Skipped() bool {
	now := time.Since(p.start)
	return int64(now) < p.staleUntil.Load() || p.isOverdue(now)
}
