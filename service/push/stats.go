package push

import (
	"sync"
	"time"
)

// Stats counts pushes to SDKs. It is safe for concurrent use.
type Stats struct {
	mu             sync.Mutex // guards the following fields
	sinceReset     Counts     // counts since the last reset
	total          Counts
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
	c := Counts{Total: 1}
	if empty {
		c.Empty = 1
	}
	s.add(c)
}

// Failed counts a message that was not delivered.
func (s *Stats) Failed() {
	s.add(Counts{Failed: 1})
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
	s.add(Counts{Acked: 1, Cost: cost, MaxCost: cost})
}

func (s *Stats) add(d Counts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range []*Counts{&s.sinceReset, &s.total} {
		c.Total += d.Total
		c.Empty += d.Empty
		c.Failed += d.Failed
		c.Acked += d.Acked
		c.Cost += d.Cost
		c.MaxCost = max(c.MaxCost, d.MaxCost)
	}
}

// Read returns the counts since the last reset, and then clears them if reset is true.
func (s *Stats) Read(reset bool) Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.sinceReset
	if reset {
		s.sinceReset = Counts{}
	}
	return c
}

// Ever returns the counts since startup. A reset does not affect them, because metric counters must
// not decrease.
func (s *Stats) Ever() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}
