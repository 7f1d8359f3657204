package conn

import (
	"testing"
	"testing/synctest"
	"time"
)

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
