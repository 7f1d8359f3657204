package push

import (
	"sync"
	"sync/atomic"
	"time"
)

// Stats counts pushes to SDKs. It is safe for concurrent use.
type Stats struct {
	total, empty, failed, acked, bytes atomic.Int64
	cost, maxCost, maxCostSinceReset   atomic.Int64 // in nanoseconds

	mu             sync.Mutex // guards the following fields
	atReset        Counts
	recentFailures [recentMinutes]minuteFailures // ring buffer with one slot per minute
}

// recentMinutes is how many minutes a failure counts as recent.
const recentMinutes = 5

// minuteFailures is the number of failures in one Unix minute.
type minuteFailures struct{ minute, count int64 }

// Counts is a snapshot of Stats.
type Counts struct {
	Total   int64         // messages sent, not counting retransmissions
	Empty   int64         // messages without instances
	Failed  int64         // messages that could not be sent or were never acknowledged
	Acked   int64         // acknowledged messages
	Cost    time.Duration // total time from send to acknowledgment
	MaxCost time.Duration // longest time from send to acknowledgment
}

// AvgCostMillis returns the mean acknowledgment latency in milliseconds, or -1 if nothing was
// acknowledged.
func (c Counts) AvgCostMillis() float64 {
	if c.Acked == 0 {
		return -1
	}
	return float64(c.Cost.Milliseconds()) / float64(c.Acked)
}

// MaxCostMillis returns the highest acknowledgment latency in milliseconds, or -1 if nothing was
// acknowledged.
func (c Counts) MaxCostMillis() float64 {
	if c.Acked == 0 {
		return -1
	}
	return float64(c.MaxCost.Milliseconds())
}

// Sent counts a sent message. empty is true if it lists no instances.
func (s *Stats) Sent(empty bool) {
	s.total.Add(1)
	if empty {
		s.empty.Add(1)
	}
}

// Wrote counts the bytes of a message or its retransmission, after compression.
func (s *Stats) Wrote(size int) { s.bytes.Add(int64(size)) }

// Bytes returns the bytes that were written since startup.
func (s *Stats) Bytes() int64 { return s.bytes.Load() }

// Failed counts a message that was not delivered.
func (s *Stats) Failed() {
	s.failed.Add(1)
	minute := time.Now().Unix() / 60
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &s.recentFailures[minute%recentMinutes]
	if f.minute != minute {
		*f = minuteFailures{minute: minute}
	}
	f.count++
}

// FailedLately returns the number of undelivered messages in the last five minutes.
func (s *Stats) FailedLately() (n int64) {
	minute := time.Now().Unix() / 60
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.recentFailures {
		if minute-f.minute < recentMinutes {
			n += f.count
		}
	}
	return n
}

// Acked counts an acknowledged message with its latency.
func (s *Stats) Acked(cost time.Duration) {
	s.acked.Add(1)
	s.cost.Add(int64(cost))
	raise(&s.maxCost, int64(cost))
	raise(&s.maxCostSinceReset, int64(cost))
}

func raise(maximum *atomic.Int64, n int64) {
	for old := maximum.Load(); n > old && !maximum.CompareAndSwap(old, n); {
		old = maximum.Load()
	}
}

// Read returns the counts since the last reset, and then clears them if reset is true.
func (s *Stats) Read(reset bool) Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, then, longest := s.Ever(), s.atReset, s.maxCostSinceReset.Load()
	if reset {
		s.atReset, longest = now, s.maxCostSinceReset.Swap(0)
	}
	return Counts{now.Total - then.Total, now.Empty - then.Empty, now.Failed - then.Failed, now.Acked - then.Acked, now.Cost - then.Cost, time.Duration(longest)}
}

// Ever returns the counts since startup. A reset does not affect them, because metric counters must
// not decrease.
func (s *Stats) Ever() Counts {
	return Counts{s.total.Load(), s.empty.Load(), s.failed.Load(), s.acked.Load(), time.Duration(s.cost.Load()), time.Duration(s.maxCost.Load())}
}
