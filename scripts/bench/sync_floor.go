package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
)

// syncFloorGoal limits the p99 latency of a publish on three nodes, as a multiple of the sync floor.
const syncFloorGoal = 3

// measureSyncFloor returns the p99 latency in milliseconds of a bare loop that appends records of 1 KB to
// a file at the given rate. Like a server, it shares one sync among the records that are due.
func measureSyncFloor(ctx context.Context, rate float64, length time.Duration) (p99 float64, err error) {
	f, err := os.CreateTemp("", "pharos-bench-floor-")
	if err != nil {
		return 0, fmt.Errorf("sync floor: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	took := make([]float64, max(1, int(rate*length.Seconds())))
	start := time.Now()
	due := func(i int) time.Time { return start.Add(length * time.Duration(i) / time.Duration(len(took))) }
	for next := 0; next < len(took) && pause(ctx, time.Until(due(next))); {
		end := next + 1
		for end < len(took) && time.Since(due(end)) >= 0 {
			end++
		}
		_, err := f.WriteString(strings.Repeat(kilobyte(), end-next))
		if err := errors.Join(err, f.Sync()); err != nil {
			return 0, fmt.Errorf("sync floor: %w", err)
		}
		for ; next < end; next++ {
			took[next] = milliseconds(time.Since(due(next)))
		}
	}
	return quantile(took, 0.99), ctx.Err()
}

// floorRatio divides Pharos's p99 latency by the p99 latency from measureSyncFloor.
func (t *results) floorRatio() float64 {
	return t.median(kindPharos, latency) / t.median(kindPharos, syncFloor)
}
