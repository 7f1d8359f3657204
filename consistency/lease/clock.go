// Package lease measures the time for which a node has not heard from a client or a peer.
//
// A timestamp is a number of milliseconds on the monotonic clock. It equals Unix time until the
// system clock is set, which does not affect it. Timestamps are valid only within one process, so
// nodes exchange ages instead. A [Clock] turns a timestamp into listening time: the elapsed time
// without the pauses of the process.
package lease

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// epoch is the start of the process, at a whole millisecond.
var epoch = func() time.Time { //nolint:gochecknoglobals // immutable
	now := time.Now()
	return now.Add(-time.Duration(now.Nanosecond()) % time.Millisecond) // Truncate would drop the monotonic reading
}()

// Now returns the current timestamp.
func Now() int64 { return (epoch.UnixNano() + int64(time.Since(epoch))) / int64(time.Millisecond) }

// At returns the timestamp of t, which must derive from time.Now or [Time]. The zero time yields 0.
func At(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return (epoch.UnixNano() + int64(t.Sub(epoch))) / int64(time.Millisecond)
}

// Time is the inverse of [At]. Use the result only for comparisons and durations.
func Time(timestamp int64) time.Time {
	if timestamp == 0 {
		return time.Time{}
	}
	return epoch.Add(time.Duration(timestamp-epoch.UnixMilli()) * time.Millisecond)
}

// UnixMilli converts a timestamp to the system clock as it is set now, for display. It preserves 0.
func UnixMilli(timestamp int64) int64 {
	if timestamp == 0 {
		return 0
	}
	now := time.Now()
	// Round(0) strips the monotonic reading, so step is how far the system clock has been set since the epoch.
	step := now.Round(0).Sub(epoch) - now.Sub(epoch)
	return timestamp + step.Round(time.Second).Milliseconds()
}

const (
	tickMillis = 250
	// countedMillis is the part of a gap between two ticks that counts as listening time.
	countedMillis = 2 * tickMillis
	// noticedMillis is the shortest client timeout. After a longer gap, clients may have failed over.
	noticedMillis = 1000
	// backlogMillis is how long after a pause the server may still be reading what arrived during it.
	backlogMillis = 10_000
	maxPauses     = 1024 // older pauses count as listening time
)

// Clock records the pauses of the process, as caused by SIGSTOP, a virtual machine migration or a
// lack of CPU. A Clock that is nil or not running sees no pauses.
type Clock struct {
	lastTick     atomic.Int64 // 0 while Run is not running
	backlogUntil atomic.Int64
	pauses       atomic.Pointer[[]pause] // oldest first; elements are never modified
}

type pause struct{ from, to int64 }

type stallKey struct{}

// WithStalls returns a context with which [Clock.Run] calls wait before each tick. Simulations use
// it to pause one node, because timers are never late under fake time.
func WithStalls(ctx context.Context, wait func()) context.Context {
	return context.WithValue(ctx, stallKey{}, wait)
}

// Run watches for pauses until ctx is canceled.
func (c *Clock) Run(ctx context.Context) error {
	for {
		if wait, ok := ctx.Value(stallKey{}).(func()); ok {
			wait()
		}
		c.tick(Now())
		select {
		case <-ctx.Done():
			c.lastTick.Store(0)
			return nil
		case <-sleep.Tick(tickMillis * time.Millisecond):
		}
	}
}

func (c *Clock) tick(now int64) {
	gap := c.gap(now)
	if gap > noticedMillis {
		c.backlogUntil.Store(now + backlogMillis)
	}
	if all := c.recorded(); gap > countedMillis {
		kept := all[max(len(all)+1-maxPauses, 0):] // drop the oldest pause if the list is full
		lastTick := now - gap
		c.pauses.Store(new(append(kept, pause{from: lastTick + countedMillis, to: now})))
	}
	c.lastTick.Store(now)
}

// gap returns the time since the last tick, which reveals a pause before the next tick records it.
func (c *Clock) gap(now int64) int64 {
	if last := c.lastTick.Load(); last != 0 {
		return now - last
	}
	return 0
}

func (c *Clock) recorded() []pause {
	if all := c.pauses.Load(); all != nil {
		return *all
	}
	return nil
}

// Since returns the listening time since a timestamp.
func (c *Clock) Since(timestamp int64) time.Duration {
	end := Now()
	if c == nil {
		return time.Duration(end-timestamp) * time.Millisecond
	}
	end -= max(c.gap(end)-countedMillis, 0) // exclude a pause that no tick has recorded yet
	listened := end - timestamp
	for _, p := range slices.Backward(c.recorded()) {
		if p.to <= timestamp {
			break
		}
		overlap := min(p.to, end) - max(p.from, timestamp)
		listened -= max(overlap, 0)
	}
	return time.Duration(max(listened, 0)) * time.Millisecond
}

// WasPaused reports whether a pause of more than a second ended within the last ten seconds. The
// server may then be reading requests whose clients have long since failed over.
func (c *Clock) WasPaused() bool {
	now := Now()
	return c != nil && (c.gap(now) > noticedMillis || now < c.backlogUntil.Load())
}

// LastPause returns the timestamp at which the latest pause ended, or 0 if there has been none.
func (c *Clock) LastPause() int64 {
	if c == nil {
		return 0
	}
	now := Now()
	if c.gap(now) > countedMillis {
		return now
	}
	if all := c.recorded(); len(all) > 0 {
		return all[len(all)-1].to
	}
	return 0
}
