package sleep_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

func TestEveryKeepsItsPeriodAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second+time.Millisecond)
		defer cancel()
		calls := 0
		sleep.Every(ctx, time.Second, func() {
			calls++
			time.Sleep(time.Second / 2)
		})
		if calls != 10 {
			t.Errorf("calls = %d, want 10", calls)
		}
	})
}
