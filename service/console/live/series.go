// Package live provides the console's view of a running server: the overview, search, the
// dependency graph, metrics of the last day, and change events.
package live

import (
	"slices"
	"sync"
	"time"
)

// Sampling intervals and series lengths. Fine samples cover the last hour, and coarse samples cover
// the last day. Forty series use about 0.7 MB.
const (
	Fine         = 5 * time.Second
	Coarse       = time.Minute
	fineLength   = int(time.Hour / Fine)
	coarseLength = int(24 * time.Hour / Coarse)
)

// Series stores this node's metric time series for the last day.
type Series struct {
	mu     sync.Mutex // guards the following fields
	fine   seriesBuffer
	coarse seriesBuffer
	sum    map[string]float64 // sums of the current minute's samples
	counts map[string]int
	minute int64
}

// seriesBuffer holds the most recent values of all series at one resolution.
type seriesBuffer struct {
	step    time.Duration
	length  int
	times   []int64 // sample times in Unix ms
	values  map[string][]float64
	present map[string][]bool
}

// NewSeries returns an empty Series.
func NewSeries() *Series {
	return &Series{
		fine: newSeriesBuffer(Fine, fineLength), coarse: newSeriesBuffer(Coarse, coarseLength), sum: map[string]float64{}, counts: map[string]int{},
	}
}

func newSeriesBuffer(step time.Duration, length int) seriesBuffer {
	return seriesBuffer{step: step, length: length, values: map[string][]float64{}, present: map[string][]bool{}}
}

// add appends a sample, and discards the oldest one if the buffer is full.
func (b *seriesBuffer) add(at time.Time, values map[string]float64) {
	b.times = keepLast(append(b.times, at.UnixMilli()), b.length)
	for name := range values {
		if b.values[name] == nil { // a new series has no earlier values
			b.values[name], b.present[name] = make([]float64, len(b.times)-1, len(b.times)), make([]bool, len(b.times)-1, len(b.times))
		}
	}
	for name := range b.values {
		v, ok := values[name]
		b.values[name] = keepLast(append(b.values[name], v), b.length)
		b.present[name] = keepLast(append(b.present[name], ok), b.length)
	}
}

// keepLast truncates s in place to its last n elements.
func keepLast[T any](s []T, n int) []T {
	if len(s) > n {
		return slices.Delete(s, 0, len(s)-n)
	}
	return s
}

// Add records a sample. Call it once every Fine interval.
func (s *Series) Add(at time.Time, values map[string]float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fine.add(at, values)
	if m := at.Unix() / int64(Coarse/time.Second); m != s.minute {
		s.flushMinute(time.Unix(s.minute*int64(Coarse/time.Second), 0))
		s.minute = m
	}
	for name, v := range values {
		s.sum[name] += v
		s.counts[name]++
	}
}

// flushMinute appends the means of the finished minute to the coarse series. The caller must hold
// s.mu.
func (s *Series) flushMinute(at time.Time) {
	if len(s.counts) > 0 {
		means := make(map[string]float64, len(s.counts))
		for name, n := range s.counts {
			means[name] = s.sum[name] / float64(n)
		}
		s.coarse.add(at, means)
	}
	clear(s.sum)
	clear(s.counts)
}

// Window is a time range of a Series. Each series has one value for each time in T, which is nil if
// the sample is missing.
type Window struct {
	Step   int64                 `json:"step"` // sampling interval, in milliseconds
	T      []int64               `json:"t"`    // sample times, in Unix ms
	Values map[string][]*float64 `json:"series"`
}

// Since returns the named series for the most recent span, or all series if names is empty. Spans
// of up to an hour have the fine resolution.
func (s *Series) Since(span time.Duration, names []string) Window {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.fine
	if span > time.Hour {
		r = &s.coarse
	}
	from := len(r.times) - min(len(r.times), int(span/r.step))
	w := Window{Step: r.step.Milliseconds(), T: slices.Clone(r.times[from:]), Values: map[string][]*float64{}}
	if w.T == nil {
		w.T = []int64{}
	}
	for name, values := range r.values {
		if len(names) > 0 && !slices.Contains(names, name) {
			continue
		}
		out := make([]*float64, 0, len(values)-from)
		for i := from; i < len(values); i++ {
			if r.present[name][i] {
				v := values[i]
				out = append(out, &v)
			} else {
				out = append(out, nil)
			}
		}
		w.Values[name] = out
	}
	return w
}
