package lease

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClockOmitsPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clock
		start := Now()
		for i, step := range []struct {
			gap, listened int64 // in ms
			paused        bool
		}{
			{5000, 5000, false}, // the clock was not running
			{250, 5250, false},
			{1000, 5750, false},
			{1001, 6250, true},
			{3_600_000, 6750, true},
			{250, 7000, true},
		} {
			time.Sleep(time.Duration(step.gap) * time.Millisecond)
			for _, when := range []string{"before", "after"} {
				if got := c.Since(start); got.Milliseconds() != step.listened || c.WasPaused() != step.paused {
					t.Errorf("%s tick %d: got %v and paused %v, want %d ms and %v", when, i, got, c.WasPaused(), step.listened, step.paused)
				}
				c.tick(Now())
			}
		}
		if got := c.Since(Now() - 60_000); got != 250*time.Millisecond {
			t.Errorf("since a time within a pause: got %v, want 250ms", got)
		}
		go c.Run(t.Context()) //nolint:errcheck // always nil
		time.Sleep(time.Hour)
		if got := c.Since(start); got != time.Hour+7*time.Second || c.WasPaused() {
			t.Errorf("after an hour without pauses: got %v and paused %v, want 1h0m7s and false", got, c.WasPaused())
		}
	})
}

func TestTimestampsConvertBothWays(t *testing.T) {
	for _, want := range []int64{0, Now(), Now() - 86_400_000} {
		if got := At(Time(want)); got != want {
			t.Errorf("At(Time(%d)) = %d", want, got)
		}
	}
}
