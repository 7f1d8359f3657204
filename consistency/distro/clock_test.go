package distro_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// An earlier release sends tombstones without a subject. A node that may have missed the successor
// waits for it, but only for a limited time.
func TestTombstoneWithoutSubjectIsDeferred(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 2)
		home, peer := l.nodes[0], l.nodes[1].store
		home.put("old", "v", addr(0), false)
		peer.waitForCount(1)
		peer.stale.Store(true)
		home.syncer.Removed("old", distro.Version{Rev: home.syncer.Clock().Next(0)})
		for _, step := range []struct {
			after time.Duration
			want  int
		}{{4 * time.Second, 1}, {7 * time.Second, 0}} {
			faketime.Pass(step.after)
			if len(peer.snapshot()) != step.want {
				t.Errorf("after a further %v: got %v, want %d records", step.after, peer.snapshot(), step.want)
			}
		}
	})
}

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
