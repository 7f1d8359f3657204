// Package slowlog logs requests that took long.
package slowlog

import (
	"log/slog"
	"sync"
	"time"
)

// perSecond limits the records: on an overloaded server every request is slow.
const perSecond = 10

// Log is a slow log. The nil Log finds nothing slow.
type Log struct {
	threshold time.Duration
	log       *slog.Logger

	mu      sync.Mutex // guards the following fields
	second  time.Time  // when the present one began
	written int        // in that second
	skipped int        // since the last record
}

// New returns a log of requests that take threshold or longer, nil if that is 0.
func New(threshold time.Duration, log *slog.Logger) *Log {
	if threshold == 0 {
		return nil
	}
	return &Log{threshold: threshold, log: log}
}

// Slow reports whether a request that took so long is to be added.
func (l *Log) Slow(took time.Duration) bool { return l != nil && took >= l.threshold }

// Add writes a record with these keys and values, or counts it for the next one.
func (l *Log) Add(args ...any) {
	if skipped, ok := l.admit(); ok {
		l.log.Warn("slow request", append(args, "skipped", skipped)...)
	}
}

func (l *Log) admit() (skipped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.second) >= time.Second {
		l.second, l.written = now, 0
	}
	if l.written == perSecond {
		l.skipped++
		return 0, false
	}
	l.written++
	skipped, l.skipped = l.skipped, 0
	return skipped, true
}
