// Package slowlog logs slow requests.
package slowlog

import (
	"log/slog"
	"sync"
	"time"
)

// maxRecordsPerSecond rate-limits the log, because every request is slow on an overloaded server.
const maxRecordsPerSecond = 10

// Log is a rate-limited log of slow requests. A nil Log treats no request as slow.
type Log struct {
	threshold time.Duration
	log       *slog.Logger

	mu          sync.Mutex // guards the following fields
	windowStart time.Time  // start of the current one-second window
	written     int        // records written in the current window
	skipped     int        // records dropped since the last one written
}

// New returns a Log for requests that take at least threshold. It returns nil if threshold is 0.
func New(threshold time.Duration, log *slog.Logger) *Log {
	if threshold == 0 {
		return nil
	}
	return &Log{threshold: threshold, log: log}
}

// Slow reports whether a request with the given duration should be logged.
func (l *Log) Slow(took time.Duration) bool { return l != nil && took >= l.threshold }

// Add logs a slow request with the given key-value pairs. Above the rate limit it drops the record,
// and the next record reports the number dropped.
func (l *Log) Add(args ...any) {
	if skipped, ok := l.admit(); ok {
		l.log.Warn("slow request", append(args, "skipped", skipped)...)
	}
}

func (l *Log) admit() (skipped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.windowStart) >= time.Second {
		l.windowStart, l.written = now, 0
	}
	if l.written == maxRecordsPerSecond {
		l.skipped++
		return 0, false
	}
	l.written++
	skipped, l.skipped = l.skipped, 0
	return skipped, true
}
