package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// requestFunc sends the next request on one connection and checks the response.
type requestFunc func() error

// runParallel runs work concurrently for 0 to n-1. The first error cancels the others and is
// returned.
func runParallel(ctx context.Context, n int, work func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			if err := work(ctx, i); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// closedLoop sends requests back to back on each connection, and returns the number completed.
func closedLoop(ctx context.Context, senders []requestFunc, length time.Duration) (int, error) {
	var n atomic.Int64
	end := time.Now().Add(length)
	err := runParallel(ctx, len(senders), func(ctx context.Context, i int) error {
		for ctx.Err() == nil && time.Now().Before(end) {
			if err := senders[i](); err != nil {
				return err
			}
			n.Add(1)
		}
		return nil
	})
	return int(n.Load()), err
}

// openLoop sends rate requests per second on whichever connections are free, and returns each
// latency in milliseconds. Latency is measured from when a request was due, so a stall counts
// against every request that it delays (no coordinated omission).
func openLoop(ctx context.Context, senders []requestFunc, rate float64, length time.Duration) ([]float64, error) {
	took := make([]float64, max(1, int(rate*length.Seconds())))
	var taken atomic.Int64
	start := time.Now()
	err := runParallel(ctx, len(senders), func(ctx context.Context, i int) error {
		for k := int(taken.Add(1)) - 1; k < len(took) && ctx.Err() == nil; k = int(taken.Add(1)) - 1 {
			due := start.Add(length * time.Duration(k) / time.Duration(len(took)))
			time.Sleep(time.Until(due))
			if err := senders[i](); err != nil {
				return err
			}
			took[k] = milliseconds(time.Since(due))
		}
		return nil
	})
	return took, err
}

// quantile sorts values in place and returns the given quantile, or zero if values is empty.
func quantile[T cmp.Ordered](values []T, share float64) T {
	var zero T
	if len(values) == 0 {
		return zero
	}
	slices.Sort(values)
	return values[min(len(values)-1, int(share*float64(len(values))))]
}
