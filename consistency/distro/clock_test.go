package distro_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
)

func TestClockFollowsTheFastestNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a, b distro.Clock
		a.See(a.At(0, time.Now().Add(time.Hour)))
		for range 1000 {
			time.Sleep(1234 * time.Microsecond)
			b.See(a.Next(0))
			a.See(b.Next(0))
		}
		if got := time.Until(b.Now()); got > time.Hour || got < time.Hour-100*time.Millisecond {
			t.Errorf("the clock is %v ahead, want almost 1h", got)
		}
		for range 16 {
			before := b.Now()
			time.Sleep(time.Hour)
			if !b.Now().After(before) {
				t.Errorf("the clock went from %v to %v, want a later time", before, b.Now())
			}
		}
		if got := time.Until(b.Now()); got != 0 {
			t.Errorf("16 hours after the last sign of the fast node, the clock is %v ahead, want 0", got)
		}
	})
}
