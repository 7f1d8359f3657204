package httpstop

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitIsLimited(t *testing.T) {
	const drain = 10 * time.Second
	for name, c := range map[string]struct {
		completedPerPoll int64
		want             time.Duration
	}{
		"no request completes": {0, stallTimeout},
		"endless progress":     {1, drain},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), drain-pollInterval/2)
				defer cancel()
				began, remaining := time.Now(), int64(1_000_000)
				Quiesce(ctx, nil, func() {}, func() int64 {
					remaining -= c.completedPerPoll
					return remaining
				})
				if got := time.Since(began); got != c.want {
					t.Errorf("Quiesce returned after %v, want %v", got, c.want)
				}
			})
		})
	}
}
