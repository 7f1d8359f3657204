package sleep_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

func TestFor(t *testing.T) {
	for _, tc := range []struct {
		name                  string
		timeout, sleep, waits time.Duration
		isActive              bool
	}{
		{"active context", time.Hour, time.Minute, time.Minute, true},
		{"context ends during the sleep", time.Second, time.Minute, time.Second, false},
		{"context has already ended", 0, 0, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
			defer cancel()
			start := time.Now()
			isActive := sleep.For(ctx, tc.sleep)
			if waited := time.Since(start); isActive != tc.isActive || waited != tc.waits {
				t.Errorf("%s: got %t after %v, want %t after %v", tc.name, isActive, waited, tc.isActive, tc.waits)
			}
		})
	}
}
