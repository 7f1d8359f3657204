package main

import (
	"fmt"
	"slices"
)

// fanOutStats collects notification latencies over several fan-out rounds.
type fanOutStats struct {
	name                  string
	n                     int
	first, mid, p99, last []float64
	rounds, lost          int
}

// add records one round's latencies in milliseconds. Receivers without a latency count as lost.
func (f *fanOutStats) add(times []float64) {
	f.rounds++
	f.lost += f.n - len(times)
	if len(times) == 0 {
		return
	}
	slices.Sort(times)
	f.first = append(f.first, times[0])
	f.mid = append(f.mid, quantile(times, 0.5))
	f.p99 = append(f.p99, quantile(times, 0.99))
	f.last = append(f.last, times[len(times)-1])
}

// String summarizes the rounds, using the median of each statistic.
func (f *fanOutStats) String() string {
	return fmt.Sprintf("%s: n=%d rounds=%d  first %.1f  p50 %.1f  p99 %.1f  last %.1f ms (worst round %.1f)  lost %d",
		f.name, f.n, f.rounds, quantile(f.first, 0.5), quantile(f.mid, 0.5), quantile(f.p99, 0.5), quantile(f.last, 0.5), quantile(f.last, 1), f.lost)
}

// reportFanOut prints a fan-out row. goal is the maximum latency of the last receiver, in
// milliseconds.
func (b *bench) reportFanOut(from, to string, f *fanOutStats, goal float64) {
	b.row(from, to, quantile(f.first, 0.5), atMost(quantile(f.last, 0.5), goal), quantile(f.last, 1), f.lost)
}
