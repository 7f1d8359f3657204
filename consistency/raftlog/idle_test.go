package raftlog

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleReplicationSleepsUntilAnAppend(t *testing.T) {
	const limit = time.Second
	for name, c := range map[string]struct {
		before, during uint64 // the appends before and 100 ms into the wait; 0 for none
		want           time.Duration
	}{
		"no append":                 {before: 7, want: limit},
		"an append in progress":     {before: 8, want: 0},
		"an append during the wait": {before: 7, during: 8, want: 100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var w appendWatch
				w.begin(c.before)
				if c.during != 0 {
					time.AfterFunc(100*time.Millisecond, func() { w.begin(c.during) })
				}
				start := time.Now()
				w.await(7, limit, nil)
				if got := time.Since(start); got != c.want {
					t.Errorf("slept for %v, want %v", got, c.want)
				}
			})
		})
	}
}
