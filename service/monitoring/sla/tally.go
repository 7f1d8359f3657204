package sla

import (
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// MaxDays is the retention of availability records in days.
const MaxDays = 90

// Seconds is a duration or a Unix time, in seconds. It has only 32 bits, because every instance
// stores such values.
type Seconds = uint32

const (
	minute Seconds = 60
	hour           = 60 * minute
	day            = 24 * hour
)

func toUint32[T int | int64](n T) uint32 { return uint32(n) }

func toMillis(at Seconds) int64 { return int64(at) * 1000 }

// Timing holds the count, mean and maximum of latency samples.
type Timing struct {
	Count int64   `json:"count"`
	Mean  float32 `json:"meanMillis"`
	Max   float32 `json:"maxMillis"`
}

func (t *Timing) add(o Timing) {
	if o.Count > 0 {
		t.Count += o.Count
		t.Mean += (o.Mean - t.Mean) * (float32(o.Count) / float32(t.Count))
		t.Max = max(t.Max, o.Max)
	}
}

// Tally holds a service's availability counters for a period.
type Tally struct {
	Observed Seconds `json:"observedSeconds"`
	Down     Seconds `json:"downSeconds"`
	Outages  uint32  `json:"outages"`
	Drops    uint32  `json:"drops"`                 // healthy instances that became unhealthy or left
	Detect   Timing  `json:"timeToDetect,omitzero"` // time to detect failed instances
	Notify   Timing  `json:"timeToNotify,omitzero"` // time to notify subscribers of changes
}

func (t *Tally) add(o Tally) {
	t.Observed += o.Observed
	t.Down += o.Down
	t.Outages += o.Outages
	t.Drops += o.Drops
	t.Detect.add(o.Detect)
	t.Notify.add(o.Notify)
}

// merge combines t with another node's tally for the same day. All available nodes observe the same
// instances, so it uses the maximum of each counter. Each node times only its own detections and
// pushes, so it adds the timings.
func (t *Tally) merge(o Tally) {
	t.Observed, t.Down = max(t.Observed, o.Observed), max(t.Down, o.Down)
	t.Outages, t.Drops = max(t.Outages, o.Outages), max(t.Drops, o.Drops)
	t.Detect.add(o.Detect)
	t.Notify.add(o.Notify)
}

// calendar holds a tally for each UTC day. It is run-length encoded, so consecutive identical days
// use no extra space.
type calendar []dayRange

type dayRange struct {
	Tally

	First, Last uint32 // days since the Unix epoch, inclusive
}

// tallyFor returns the tally for date, adding it if needed.
func (c *calendar) tallyFor(date uint32) *Tally {
	all, n := *c, len(*c)
	if n > 0 && all[n-1].Last > date {
		return c.earlierTally(date)
	}
	if n > 0 && all[n-1].Last == date {
		return &all[n-1].Tally
	}
	if n > 1 && all[n-2].Tally == all[n-1].Tally && all[n-2].Last+1 == all[n-1].First {
		all[n-2].Last, all = all[n-1].Last, all[:n-1]
	}
	*c = append(all, dayRange{First: date, Last: date})
	return &(*c)[len(all)].Tally
}

// clock holds a node's current time and the periods that the node did not observe.
type clock struct {
	Now  Seconds
	Gaps [][2]Seconds // start and end of each unobserved period, in order
}

const maxGaps = 1000

// skipTo advances the clock and records the elapsed time as unobserved.
func (c *clock) skipTo(to Seconds) {
	if c.inGap() {
		c.Gaps[len(c.Gaps)-1][1] = to
	} else {
		c.Gaps = append(lastN(c.Gaps, maxGaps-1), [2]Seconds{c.Now, to})
	}
	c.Now = to
}

// inGap reports whether the most recent second was unobserved.
func (c *clock) inGap() bool { return len(c.Gaps) > 0 && c.Gaps[len(c.Gaps)-1][1] == c.Now }

// observed returns the seconds between from and to that are not in a gap.
func (c *clock) observed(from, to Seconds) Seconds {
	if from >= to {
		return 0
	}
	n := to - from
	for _, gap := range slices.Backward(c.Gaps) {
		if gap[1] <= from {
			break
		}
		if gap[0] < to {
			n -= min(gap[1], to) - max(gap[0], from)
		}
	}
	return n
}

// forEachDay calls fn with the number of observed seconds on each day from start until now. It
// skips days without observed seconds and days older than MaxDays.
func (c *clock) forEachDay(start Seconds, fn func(date uint32, observed Seconds)) {
	for date := max(start/day, c.firstDay(MaxDays)); date <= c.Now/day; date++ {
		if n := c.observed(max(start, date*day), min(c.Now, (date+1)*day)); n > 0 {
			fn(date, n)
		}
	}
}

// firstDay returns the first day of a window of the given length that ends today.
func (c *clock) firstDay(days int) uint32 { return toUint32(max(int(c.Now/day)+1-days, 0)) }

func lastN[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

// Timings collects latency samples from health checks and pushes. The zero value is ready to use,
// and its methods may be called with any lock held.
type Timings struct {
	mu      sync.Mutex // guards the following field
	pending map[naming.Key]*Tally
}

// Detected records how long it took to mark a failed instance as unhealthy.
func (t *Timings) Detected(k naming.Key, took time.Duration) {
	t.add(k, Tally{Detect: singleTiming(took)})
}

// Notified records the time from a change until a subscriber acknowledged it.
func (t *Timings) Notified(k naming.Key, took time.Duration) {
	t.add(k, Tally{Notify: singleTiming(took)})
}

func singleTiming(took time.Duration) Timing {
	ms := float32(took.Seconds() * 1000)
	return Timing{1, ms, ms}
}

func (t *Timings) add(k naming.Key, more Tally) {
	t.mu.Lock()
	defer t.mu.Unlock()
	sum := t.pending[k]
	if sum == nil {
		if t.pending == nil {
			t.pending = map[naming.Key]*Tally{}
		}
		sum = new(Tally)
		t.pending[k] = sum
	}
	sum.add(more)
}

func (t *Timings) drain() (all map[naming.Key]*Tally) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all, t.pending = t.pending, nil
	return all
}
