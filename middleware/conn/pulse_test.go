package conn

import (
	"testing"
	"testing/synctest"
	"time"
)

// A late tick is detected as a pause.
func TestPulse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPulse()
		at := time.Duration(0)
		step := func(d time.Duration, beat, want bool) {
			t.Helper()
			time.Sleep(d)
			at += d
			if got := p.Skipped(); got != want {
				t.Errorf("at %v: %v", at, got)
			}
			if beat {
				p.recordTick(time.Since(p.start))
			}
		}
		step(0, false, false)
		step(5*time.Second, true, false) // There was no earlier tick.
		step(tickInterval, true, false)
		step(pauseThreshold, true, false)
		step(pauseThreshold+time.Millisecond, false, true) // Skipped is true even before the late tick.
		step(0, true, true)
		step(staleRequestWindow-time.Millisecond, false, true)
	})
}

// A running Pulse reports no false pauses over several hours.
func TestPulseReportsNoFalsePauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPulse()
		done := make(chan error, 1)
		go func() { done <- p.Run(t.Context()) }()
		for range 10_000 {
			time.Sleep(997 * time.Millisecond)
			if p.Skipped() {
				t.Fatal("it stood still")
			}
		}
	})
}
