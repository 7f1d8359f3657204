package persistence

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestHoldStartsAndEnds(t *testing.T) {
	t.Parallel()
	missing := func(count int, accounts bool) *census {
		n := &census{map[ConfigKey]rowVersion{}, map[ConfigKey]rowVersion{}, 1, accounts}
		for i := range 2 * holdThreshold {
			side := n.stored
			if i < count {
				side = n.vanished
			}
			side[ConfigKey{DataID: strconv.Itoa(i)}] = rowVersion{}
		}
		return n
	}
	synctest.Test(t, func(t *testing.T) {
		var h holdState
		for _, step := range []struct {
			name    string
			after   time.Duration
			census  *census
			holding bool
		}{
			{"a few deletions", 0, missing(holdThreshold-1, true), false},
			{"many deletions", 0, missing(holdThreshold, true), true},
			{"configs are back", time.Minute, missing(1, true), true},
			{"accounts are still missing", time.Minute, missing(1, true), true},
			{"accounts are back", time.Second, missing(1, false), true},
			{"settled", holdSettleTime, missing(1, false), false},
			{"time limit", time.Hour, missing(holdThreshold, false), false},
		} {
			time.Sleep(step.after)
			if got := !h.update(step.census, 1, time.Hour) && h.isActive(); got != step.holding {
				t.Errorf("%s: holding = %v", step.name, got)
			}
		}
	})
}
