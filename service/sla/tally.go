package sla

import (
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// MaxDays is for how many days the record is kept.
const MaxDays = 90

// Seconds is a length of time, or a moment in Unix time. It is narrow because each instance
// has some.
type Seconds = uint32

const (
	minute Seconds = 60
	hour           = 60 * minute
	day            = 24 * hour
)

func narrow[T int | int64](n T) uint32 { return uint32(n) }

func millis(at Seconds) int64 { return int64(at) * 1000 }

// Timing sums up delays.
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

// Tally is what happened to a service in some time.
type Tally struct {
	Observed Seconds `json:"observedSeconds"`
	Down     Seconds `json:"downSeconds"`
	Outages  uint32  `json:"outages"`
	Drops    uint32  `json:"drops"` // healthy instances that became unhealthy or left
	Detect   Timing  `json:"timeToDetect,omitzero"`
	Notify   Timing  `json:"timeToNotify,omitzero"`
}

func (t *Tally) add(o Tally) {
	t.Observed += o.Observed
	t.Down += o.Down
	t.Outages += o.Outages
	t.Drops += o.Drops
	t.Detect.add(o.Detect)
	t.Notify.add(o.Notify)
}

// merge adds another node's tally of the same day. All nodes see the same instances, unless
// they are away, but each times only its own detections and pushes.
func (t *Tally) merge(o Tally) {
	t.Observed, t.Down = max(t.Observed, o.Observed), max(t.Down, o.Down)
	t.Outages, t.Drops = max(t.Outages, o.Outages), max(t.Drops, o.Drops)
	t.Detect.add(o.Detect)
	t.Notify.add(o.Notify)
}

// calendar has a tally for each UTC day. It is run-length encoded, so quiet days take no space.
type calendar []run

type run struct {
	Tally

	First, Last uint32 // days since 1970
}

// at returns the tally of a day, which must not be before the last one.
func (c *calendar) at(date uint32) *Tally {
	all, n := *c, len(*c)
	if n > 0 && all[n-1].Last >= date {
		return &all[n-1].Tally
	}
	if n > 1 && all[n-2].Tally == all[n-1].Tally && all[n-2].Last+1 == all[n-1].First {
		all[n-2].Last, all = all[n-1].Last, all[:n-1]
	}
	*c = append(all, run{First: date, Last: date})
	return &(*c)[len(all)].Tally
}

// clock is the time of a node, and which parts of it the node has not observed.
type clock struct {
	Now  Seconds
	Gaps [][2]Seconds // from, to; in order
}

const maxGaps = 1000

// skip moves on to a later time without observing.
func (c *clock) skip(to Seconds) {
	if c.blind() {
		c.Gaps[len(c.Gaps)-1][1] = to
	} else {
		c.Gaps = append(last(c.Gaps, maxGaps-1), [2]Seconds{c.Now, to})
	}
	c.Now = to
}

// blind reports whether the last second was skipped.
func (c *clock) blind() bool { return len(c.Gaps) > 0 && c.Gaps[len(c.Gaps)-1][1] == c.Now }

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

// eachDay calls fn with the time that was observed on each day since a moment.
func (c *clock) eachDay(from Seconds, fn func(date uint32, observed Seconds)) {
	for date := max(from/day, c.firstDay(MaxDays)); date <= c.Now/day; date++ {
		if n := c.observed(max(from, date*day), min(c.Now, (date+1)*day)); n > 0 {
			fn(date, n)
		}
	}
}

// firstDay returns the first of some days that end with today.
func (c *clock) firstDay(days int) uint32 { return c.Now/day + 1 - narrow(days) }

func last[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

// Timings collects delays from the parts that cause them. The zero value is ready, and its
// methods may be called with any lock held.
type Timings struct {
	mu    sync.Mutex // guards the following field
	fresh map[naming.Key]*Tally
}

// Detected records how long it took to mark a failed instance as unhealthy.
func (t *Timings) Detected(k naming.Key, took time.Duration) { t.add(k, Tally{Detect: once(took)}) }

// Notified records how long after a change a subscriber acknowledged it.
func (t *Timings) Notified(k naming.Key, took time.Duration) { t.add(k, Tally{Notify: once(took)}) }

func once(took time.Duration) Timing {
	ms := float32(took.Seconds() * 1000)
	return Timing{1, ms, ms}
}

func (t *Timings) add(k naming.Key, more Tally) {
	t.mu.Lock()
	defer t.mu.Unlock()
	sum := t.fresh[k]
	if sum == nil {
		if t.fresh == nil {
			t.fresh = map[naming.Key]*Tally{}
		}
		sum = new(Tally)
		t.fresh[k] = sum
	}
	sum.add(more)
}

func (t *Timings) take() (all map[naming.Key]*Tally) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all, t.fresh = t.fresh, nil
	return all
}
