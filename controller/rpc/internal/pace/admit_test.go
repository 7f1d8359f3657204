package pace

import (
	"testing"
	"time"
)

func TestAdmission(t *testing.T) {
	for _, c := range []struct {
		name  string
		waits []time.Duration // scheduling delays; the last one repeats
		looks int
	}{
		{"an idle server", []time.Duration{0}, 1},
		{"one that catches up", []time.Duration{30 * time.Millisecond, 10 * time.Millisecond, time.Millisecond}, 3},
		{"one that stays busy", []time.Duration{20 * time.Millisecond}, 5},
	} {
		var a Admission
		looks := 0
		for range acceptBatchSize {
			a.await(func() time.Duration {
				looks++
				return c.waits[min(looks, len(c.waits))-1]
			})
		}
		if looks != c.looks {
			t.Errorf("%s queued up %d times, want %d", c.name, looks, c.looks)
		}
	}
}
