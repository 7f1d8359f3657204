package main

import (
	"fmt"
	"os"
	"time"
)

// patience ends the wait for what never comes. It judges no speed.
const patience = 2 * time.Minute

// timed says whether durations are judged: make timed asks for that, on an idle machine.
var timed = os.Getenv("TIMED") != ""

// within returns how long to wait for what an idle machine does within limit.
func within(limit time.Duration) time.Duration {
	if timed {
		return limit
	}
	return patience
}

// eventually calls try until it returns nil, and says how long that took. After limit it
// returns the last error.
func eventually(limit time.Duration, try func() error) (time.Duration, error) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if err := try(); err == nil || time.Since(began) > limit {
			return time.Since(began), err
		}
	}
}

// receive returns the next value of a channel that fits.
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
