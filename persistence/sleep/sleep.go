// Package sleep provides a sleep that a context can cancel. It is in the lowest layer so that every
// other layer can import it.
package sleep

import (
	"context"
	"time"
)

// For waits until d has elapsed or ctx is done. It reports whether ctx is still active.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
