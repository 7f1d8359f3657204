// Package sleep provides a sleep that a context can cancel. It is in the lowest layer so that every
// other layer can import it.
package sleep

import (
	"context"
	"time"
)

// For waits until d has elapsed or ctx is done. It reports whether ctx is still active.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Every calls fn once per interval until ctx is done. The first call is after one interval. As with a
// [time.Ticker], the calls that fall due while fn runs are merged into one.
func Every(ctx context.Context, interval time.Duration, fn func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			fn()
		}
	}
}

// Tick returns a channel that receives once, when the clock next reaches a multiple of interval.
// Frequent background loops call it in each iteration instead of using a ticker, so that they share
// wakeups: on an idle server, waking up costs more than their work does.
//
// A tick that is almost due is skipped, so that a timer that fires slightly early does not tick twice.
func Tick(interval time.Duration) <-chan time.Time {
	now := time.Now()
	next := now.Add(interval / 100).Truncate(interval).Add(interval)
	return time.After(next.Sub(now))
}

// UntilTick is like [For], but waits for the next [Tick].
func UntilTick(ctx context.Context, interval time.Duration) bool {
	select {
	case <-Tick(interval):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
