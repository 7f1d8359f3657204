package sleep_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

func TestLoopsShareTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now() // fake time starts at a whole second
		for _, step := range []struct{ work, interval, want time.Duration }{
			{0, time.Second, time.Second},
			{300 * time.Millisecond, time.Second, 2 * time.Second},
			{300 * time.Millisecond, 250 * time.Millisecond, 2500 * time.Millisecond},
			{499 * time.Millisecond, time.Second, 4 * time.Second}, // the tick at 3 s is almost due
		} {
			sleep.For(t.Context(), step.work)
			if !sleep.UntilTick(t.Context(), step.interval) || time.Since(start) != step.want {
				t.Errorf("tick at %v, want %v", time.Since(start), step.want)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if sleep.UntilTick(ctx, time.Hour) {
			t.Error("UntilTick reported a canceled context as active")
		}
	})
}
