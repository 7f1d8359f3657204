package main

import (
	"fmt"
	"os"
	"time"
)

// patience is the timeout that detects a hang. It is not a latency requirement.
const patience = 2 * time.Minute

// timed reports whether latency limits are enforced. "make timed" enables them, and needs an idle
// machine.
var timed = os.Getenv("TIMED") != ""

// within returns the timeout for an operation that an idle machine completes within limit.
func within(limit time.Duration) time.Duration {
	if timed {
		return limit
	}
	return patience
}

// eventually retries try until it succeeds or limit has passed. It returns the elapsed time and the
// last error.
func eventually(limit time.Duration, try func() error) (time.Duration, error) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if err := try(); err == nil || time.Since(began) > limit {
			return time.Since(began), err
		}
	}
}

// receive returns the next value from c that satisfies the predicate, or an error after limit.
func receive[T any](limit time.Duration, c <-chan T, fits func(T) bool) (last T, err error) {
	for timeout := time.After(limit); ; {
		select {
		case last = <-c:
			if fits(last) {
				return last, nil
			}
		case <-timeout:
			return last, fmt.Errorf("not told within %v; last told: %.300s", limit, fmt.Sprintf("%+v", last))
		}
	}
}
